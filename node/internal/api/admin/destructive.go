package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/destructive"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
)

// targetWildcards are the parts of a path that a line in the log names. Keys are not among them.
var targetWildcards = []string{"name", "partition", "index", "consumer", "group", "node"}

// remarks are what a handler adds to the line for its request.
type remarks struct {
	isHarmless bool
	detail     string
}

type remarksKey struct{}

func remarksOn(r *http.Request) *remarks {
	if m, ok := r.Context().Value(remarksKey{}).(*remarks); ok {
		return m
	}
	return &remarks{}
}

// noteHarmless says that a request to a destructive route destroys nothing, for example because it is a dry run.
func noteHarmless(r *http.Request) { remarksOn(r).isHarmless = true }

// noteDetail says what a request does, where its path doesn't tell. The text must contain no key.
func noteDetail(r *http.Request, format string, args ...any) {
	remarksOn(r).detail = fmt.Sprintf(format, args...)
}

// logged serves a route that may destroy something, and then says in the log who has asked for it.
func (s *Server) logged(in route) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		var target []string
		for _, wildcard := range targetWildcards {
			if value := r.PathValue(wildcard); value != "" {
				target = append(target, value[:min(len(value), maxTargetBytes)])
			}
		}
		line := destructive.Line{Operation: in.Route, Target: strings.Join(target, "/"), By: s.senderOf(r), Client: r.RemoteAddr}
		var noted remarks
		ctx := context.WithValue(destructive.LoggedByServer(r.Context()), remarksKey{}, &noted)
		err := in.serve(w, r.WithContext(ctx))
		if !noted.isHarmless {
			line.Detail = noted.detail
			line.Result = resultOf(err)
			line.Write(s.log)
		}
		return err
	}
}

// maxTargetBytes is more than any valid name has.
const maxTargetBytes = 512

// logPrefixDeletion logs a transaction that deletes all keys with a prefix. Other writes are an app's daily work.
func (s *Server) logPrefixDeletion(r *http.Request, err error) {
	destructive.Line{
		Operation: api.ApplyTxn().Spec.Route,
		Detail:    "delete_prefix",
		By:        s.senderOf(r),
		Client:    r.RemoteAddr,
		Result:    resultOf(err),
	}.Write(s.log)
}

func (s *Server) senderOf(r *http.Request) string {
	if s.cfg.Tokens.AreRequired() {
		principal, _ := s.identify(r, need{role: access.Admin}) // it names a token that has another role, too
		return destructive.Client(principal.Name, "")
	}
	user, _ := localUserOf(r) // the guard has admitted it
	return destructive.Client("", user.Name)
}

func resultOf(err error) string {
	if err == nil {
		return destructive.Succeeded
	}
	return string(backend.APIError(err).Code)
}
