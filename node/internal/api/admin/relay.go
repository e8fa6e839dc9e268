package admin

import (
	"net/http"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// relayHandlers serve the clients of ringactor.Via.
type relayHandlers struct {
	exposedHandlers
	forCallers, forAdmins http.Handler
	// Requests that wait have slots of their own, so they can't keep out the call that they wait for.
	quickSlots, waitSlots chan struct{}
}

func (s exposedHandlers) relayTable() []route {
	n, share := systemNode{s.cfg.System}, waitsPerRequest*s.cfg.MaxRequests/4
	h := relayHandlers{
		exposedHandlers: s,
		forCallers:      ringactor.HandlerForServices(n, false, s.server().allowStep, s.cfg.Kinds...),
		forAdmins:       ringactor.HandlerForServices(n, true, s.server().allowStep, s.cfg.Kinds...),
		quickSlots:      make(chan struct{}, share),
		waitSlots:       make(chan struct{}, share),
	}
	return []route{
		passes(api.RelayCalls().Spec, h.post, streamedBody),
		passes(api.RelayStates().Spec, h.post, streamedBody),
		passes(api.RelayEvents().Spec, h.post, streamedBody),
	}
}

// isRelayed reports whether a request is for one of these routes.
func isRelayed(r *http.Request, route relay.Route) bool {
	rest, ok := strings.CutPrefix(r.URL.Path, kindsPath)
	_, rest, _ = strings.Cut(rest, "/")
	return ok && rest == relay.Segment+"/"+string(route)
}

func (s relayHandlers) post(w http.ResponseWriter, r *http.Request) error {
	next, slots, what := s.forCallers, s.quickSlots, "calls of services"
	if s.server().mayUse(r, adminOnly, r.PathValue("name")) {
		next = s.forAdmins
	}
	if r.URL.Query().Has(relay.Waits) { // it must not hold up a drain
		ctx, cancel := s.streams.UntilEnd(r.Context())
		defer cancel()
		r, slots, what = r.WithContext(ctx), s.waitSlots, "waiting calls and watches of services"
	}
	if isRelayed(r, relay.States) { // their answers are large
		slots, what = s.callSlots, "calls to kinds"
	}
	return s.passTo(next, w, r, slots, what)
}
