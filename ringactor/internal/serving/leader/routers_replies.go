package leader

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// askers remembers which routers wait for which deferred requests. A router asks again within seconds,
// so one that hasn't for two renewals has stopped waiting.
type askers struct{ recent, older map[string][]*router }

func (a *askers) add(token string, r *router) {
	if a.recent == nil {
		a.recent = map[string][]*router{}
	}
	if !slices.Contains(a.recent[token], r) {
		a.recent[token] = append(a.recent[token], r)
	}
}

func (a *askers) age() { a.older, a.recent = a.recent, nil }

// noteDeferred is called when a router is told that a request is deferred. It returns the request's
// token if that has been answered since the evaluation, so that the router is told of that, too.
func (rs *routers) noteDeferred(r *request, reply *protocol.Reply) (replied []string) {
	token := protocol.TokenIn(reply.GetMessage())
	if token == "" {
		return nil
	}
	rs.askers.add(token, r.router)
	if replies.ByToken(rs.replica.State().Tx(), r.Key, token) == nil {
		return []string{token}
	}
	return nil
}

// tellAskers tells the routers that wait for these requests to ask for their answers. They don't wait
// at the server, because an open request would stall its router's stream.
func (rs *routers) tellAskers(ctx actor.Context, tokens []string) {
	if len(tokens) == 0 {
		return
	}
	byRouter := map[*router][]string{}
	for _, token := range tokens {
		for _, r := range slices.Concat(rs.askers.recent[token], rs.askers.older[token]) {
			byRouter[r] = append(byRouter[r], token)
		}
		delete(rs.askers.recent, token)
		delete(rs.askers.older, token)
	}
	for _, r := range inOrder(rs.byNode) {
		if replied := slices.Compact(byRouter[r]); len(replied) > 0 {
			actors.Send(actors.Default, ctx, r.pid, &protocol.Replies{Group: rs.name, Replied: replied})
		}
	}
}
