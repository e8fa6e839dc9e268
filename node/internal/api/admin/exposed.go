package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// exposedHandlers pass requests for exposed messages and events to ringactor.Handler.
type exposedHandlers struct {
	*parts
	kinds, forOperators http.Handler
	// The app's clients get only a part of MaxRequests, so that operators are answered under load.
	callSlots, streamSlots chan struct{}
}

// systemNode is a ringactor.Node.
type systemNode struct{ system *actor.ActorSystem }

func (n systemNode) System() *actor.ActorSystem { return n.system }

const documentPath = kindsPath + "openapi.json"

func (s *Server) exposedTable() []route {
	h := exposedHandlers{
		parts:        s.parts(),
		kinds:        ringactor.HandlerWithTransactions(systemNode{s.cfg.System}, s.allowStep, s.cfg.Kinds...),
		forOperators: ringactor.HandlerForOperators(systemNode{s.cfg.System}, s.cfg.Kinds...),
		callSlots:    make(chan struct{}, max(s.cfg.MaxRequests/2, 1)),
		streamSlots:  make(chan struct{}, max(s.cfg.MaxRequests/4, 1)),
	}
	return append([]route{
		writes(api.GetAppDocument().Spec, h.getDocument),
		writes(api.GetKindDocument().Spec, h.getKindDocument),
		writes(api.WatchKind().Spec, h.getEvents),
		writes(api.WatchKey().Spec, h.getEvents),
		passes(api.CallKey().Spec, h.postMessage, streamedBody),
		passes(api.Transact().Spec, h.postMessage, jsonBody),
	}, h.relayTable()...)
}

// allowStep needs for each step of a transaction what a call would need. It adds the step to the audit record, whose path
// names none.
func (s *Server) allowStep(r *http.Request, kind, key, message string) bool {
	if detail, audited := r.Context().Value(detailKey{}).(*string); audited {
		*detail = strings.TrimPrefix(fmt.Sprintf("%s, %.70q %.260q %.100q", *detail, kind, key, message), ", ")
	}
	return s.mayUse(r, access.Call, kind)
}

// getDocument describes the kinds that the token is for.
func (s exposedHandlers) getDocument(w http.ResponseWriter, r *http.Request) error {
	kinds := slices.DeleteFunc(slices.Clone(s.cfg.Kinds), func(k ringactor.Kind) bool { return !s.server().mayUse(r, access.Describe, k.Name) })
	ringactor.HandlerWithTransactions(systemNode{s.cfg.System}, s.server().allowStep, kinds...).ServeHTTP(w, r)
	return nil
}

// getKindDocument describes one kind. The role admin also learns the messages of a workflow that isn't exposed, since it may
// send them.
func (s exposedHandlers) getKindDocument(w http.ResponseWriter, r *http.Request) error {
	name, handlerOf := r.PathValue("name"), ringactor.Handler
	if s.server().mayUse(r, adminOnly, name) {
		handlerOf = ringactor.HandlerForOperators
	}
	kinds := slices.DeleteFunc(slices.Clone(s.cfg.Kinds), func(k ringactor.Kind) bool { return k.Name != name })
	if len(kinds) == 0 {
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("the program of this node has no kind %.70q", name)}
	}
	r = r.Clone(r.Context())
	r.URL = &url.URL{Path: documentPath}
	handlerOf(systemNode{s.cfg.System}, kinds...).ServeHTTP(w, r)
	return nil
}

// waitsForReply reports whether a call may set its own time limit.
func waitsForReply(r *http.Request) bool {
	return len(r.Header["Prefer"]) > 0
}

func (s exposedHandlers) postMessage(w http.ResponseWriter, r *http.Request) error {
	if err := spareLedger(r, api.CallKey().Spec.Route); err != nil {
		return err
	}
	if waitsForReply(r) { // it must not hold up a drain, and can go on waiting at another node
		ctx, cancel := s.streams.UntilEnd(r.Context())
		defer cancel()
		r = r.WithContext(ctx)
	}
	return s.pass(w, r, s.callSlots, "calls to kinds")
}

func (s exposedHandlers) getEvents(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := s.streams.UntilEnd(r.Context())
	defer cancel()
	return s.pass(w, r.WithContext(ctx), s.streamSlots, "streams of kinds")
}

func (s exposedHandlers) pass(w http.ResponseWriter, r *http.Request, slots chan struct{}, what string) error {
	if name := r.PathValue("name"); name != "" && s.server().mayUse(r, adminOnly, name) {
		return s.passTo(s.forOperators, w, r, slots, what)
	}
	return s.passTo(s.kinds, w, r, slots, what)
}

func (s exposedHandlers) passTo(next http.Handler, w http.ResponseWriter, r *http.Request, slots chan struct{}, what string) error {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	default:
		s.server().countRefusal(client.CodeBusy)
		w.Header().Set("Retry-After", "1")
		return &client.Error{Code: client.CodeBusy, Message: fmt.Sprintf("%d %s are being served already: try again, or ask another node", cap(slots), what)}
	}
	if failure, audited := r.Context().Value(failureKey{}).(*client.Code); audited {
		w = &failureReader{ResponseWriter: w, failure: failure}
	}
	next.ServeHTTP(w, r)
	return nil
}

// failureReader finds the code of an error for the audit stream. An error's body is written at once.
type failureReader struct {
	http.ResponseWriter
	failed  bool
	failure *client.Code
}

func (f *failureReader) WriteHeader(status int) {
	f.failed = status >= http.StatusBadRequest
	f.ResponseWriter.WriteHeader(status)
}

func (f *failureReader) Write(b []byte) (int, error) {
	if f.failed {
		e := client.Error{Code: client.CodeInternal}
		_ = json.Unmarshal(b, &e) // or the code remains
		*f.failure = e.Code
	}
	return f.ResponseWriter.Write(b)
}

// Unwrap lets http.ResponseController reach the connection.
func (f *failureReader) Unwrap() http.ResponseWriter { return f.ResponseWriter }
