package admin

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// maxRateWait leaves a request most of its client's timeout.
const maxRateWait = 8 * time.Second

// withinRate delays a request for records until its user's earlier bytes are paid, and charges the bytes of its JSON.
func (s *Server) withinRate(next http.Handler, user string, right recordRight) http.Handler {
	tokens, flow := s.cfg.Tokens, access.Flow{User: user, Consumes: right.need == operation.ConsumeTopic}
	if right == (recordRight{}) || tokens.Rate(flow) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		wait := tokens.Charge(flow, 0)
		if wait > maxRateWait || live.Sleep(r.Context(), nil, wait) != nil {
			w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(wait.Seconds()))))
			s.refuse(w, r, client.CodeBusy, fmt.Sprintf("%s has used up its rate of %d bytes a second: try again", user, tokens.Rate(flow)))
			return
		}
		if refusal := s.stillAllowed(r); refusal != nil {
			s.fail(w, r, refusal)
			return
		}
		charge := func(bytes int) { tokens.Charge(flow, uint64(bytes)) }
		if flow.Consumes {
			w = chargedWriter{w, charge}
		} else {
			r = r.WithContext(r.Context())
			r.Body = chargedBody{r.Body, charge}
		}
		next.ServeHTTP(w, r)
	})
}

type chargedBody struct {
	io.ReadCloser
	charge func(bytes int)
}

func (b chargedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.charge(n)
	return n, err
}

type chargedWriter struct {
	http.ResponseWriter
	charge func(bytes int)
}

func (w chargedWriter) Write(p []byte) (int, error) {
	w.charge(len(p))
	return w.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController reach the connection.
func (w chargedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// RateSetter returns the function with which Kafka's tools change a user's rates. It needs no server. A nil rate stays
// as it is.
func RateSetter(system *actor.ActorSystem, meta *actor.PID, clusterID func() string, tokens *access.Tokens,
) func(ctx context.Context, user string, produce, consume *uint64, onlyCheck bool) error {
	store := userStore{
		system:    system,
		meta:      meta,
		backend:   backend.New(system, meta, nil, defaultRequestTimeout),
		clusterID: clusterID,
		tokens:    tokens,
		patience:  spreadTimeout,
	}
	return func(ctx context.Context, user string, produce, consume *uint64, onlyCheck bool) error {
		edit := func(draft *users.Registry) error { return draft.SetRates(user, produce, consume) }
		if onlyCheck {
			_, _, err := store.prepare(ctx, edit)
			return err
		}
		_, err := store.change(ctx, edit)
		return err
	}
}
