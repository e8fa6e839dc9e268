package admin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/api/strictjson"
	"github.com/hupe1980/rivven-cluster/node/internal/health/diagnose"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxBody fits the largest configuration value, even if JSON escapes every byte of it.
const maxBody = 6*metadata.MaxConfigValue + 4<<10

func writeJSON(w http.ResponseWriter, status int, body any, escapeHTML bool) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(escapeHTML)
	if err := e.Encode(body); err != nil {
		return fmt.Errorf("encoding the answer: %w", err)
	}
	setJSONHeaders(w.Header())
	w.Header().Set("Content-Length", strconv.Itoa(b.Len()))
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // the client may have closed the connection
	return nil
}

func setJSONHeaders(h http.Header) {
	h.Set("Content-Type", "application/json")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
}

func (s *Server) fail(w http.ResponseWriter, r *http.Request, e *client.Error) {
	s.failWith(w, r, e, e)
}

// failCensored is fail for an error of a handler, whose text a team may not see.
func (s *Server) failCensored(w http.ResponseWriter, r *http.Request, e *client.Error) {
	if e.Code == client.CodeForbidden {
		s.cfg.Tokens.NoteForbidden(cmp.Or(teamOf(r).Name, scopeOf(r).principal.Name), s.routeOf(r))
	}
	s.failWith(w, r, e, teamOf(r).censor(e))
}

// failWith logs the cause of a failure, and answers with e.
func (s *Server) failWith(w http.ResponseWriter, r *http.Request, cause, e *client.Error) {
	if cause.Code == client.CodeInternal || cause != e {
		level := zap.ErrorLevel
		if cause.Code != client.CodeInternal {
			level = zap.DebugLevel // during an outage, each request of a team would add a line
		}
		s.log.Log(level, "request failed",
			zap.String("method", r.Method), zap.String("path", r.URL.Path), zap.String("message", cause.Message))
	}
	if failure, ok := r.Context().Value(failureKey{}).(*client.Code); ok {
		*failure = e.Code
	}
	w.Header().Del("ETag")
	w.Header().Set(relay.CodeHeader, string(e.Code))
	if err := writeJSON(w, e.Code.HTTPStatus(), e, true); err != nil {
		s.log.Error("answer failed", zap.Error(err))
	}
}

// decodeUpTo reads a JSON request body. It refuses what the JSON package would drop or change silently.
func decodeUpTo(w http.ResponseWriter, r *http.Request, most int64, out any) error {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		return &client.Error{Code: client.CodeMediaType, Message: fmt.Sprintf("content type is %.100q, want application/json", r.Header.Get("Content-Type"))}
	}
	body, err := readBody(w, r, most, "")
	if err != nil {
		return err
	}
	if err = strictjson.Decode("body", body, out); errors.Is(err, strictjson.ErrTooManyValues) {
		return &client.Error{Code: client.CodeTooLarge, Message: err.Error()}
	} else if err != nil {
		return invalid("%v", err)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return &client.Error{Code: client.CodeInvalid, Message: fmt.Sprintf(format, args...)}
}

// explain converts the error of a handler, and adds what the node knows about its cause.
func (s *Server) explain(route route, err error) *client.Error {
	e := *backend.APIError(err)
	isRead := strings.HasPrefix(route.Route, "GET ") || route.Route == api.ReadRecords().Spec.Route
	// Clients take the timeout of a write for an unknown outcome, but this one is known to have had no effect.
	if e.Code == client.CodeTimeout && !isRead && errors.Is(err, partition.ErrUnavailable) {
		e.Code = client.CodeUnavailable
	}
	lacksPart := errors.Is(err, actors.ErrDeadLetter) || errors.Is(err, partition.ErrUnavailable)
	if lacksPart && s.cfg.Health.Local != nil && s.cfg.Self.ClusterID() == "" {
		if local := s.cfg.Health.Local(); !local.Stopping {
			e.Code = client.CodeUnavailable
			e.Message = fmt.Sprintf(`the cluster hasn't formed yet, or node %d hasn't joined it: %s; "rivven-node status" says what it waits for`,
				s.cfg.Self.ID, diagnose.JoinStep(local.Waits))
			return &e
		}
	}
	return s.addQuorumLoss(&e)
}

// addQuorumLoss adds the missing voters to an error if the metadata group did not answer because it has lost its quorum.
func (s *Server) addQuorumLoss(e *client.Error) *client.Error {
	switch e.Code {
	case client.CodeNotLeader, client.CodeUnavailable, client.CodeTimeout, client.CodeUnknownOutcome:
	default:
		return e
	}
	if s.cfg.Health.LostQuorum == nil {
		return e
	}
	why := s.cfg.Health.LostQuorum()
	if why == "" {
		return e
	}
	explained := *e
	explained.Message += ": " + why
	return &explained
}
