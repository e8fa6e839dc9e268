package coordinator

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// acquire is the request to queue a claim, and to wait for its grant.
type acquire struct {
	write
	claim coordapi.ClaimID
	wait  time.Duration
}

// lockWaits has the calls that wait for a lock. A grant wakes only the calls of its claim, and
// those that observe the lock.
type lockWaits struct {
	*coordinator
	byTicket  map[uint64][]*call
	observers map[string][]*call // by the name of the lock
}

func newLockWaits(a *coordinator) lockWaits {
	return lockWaits{coordinator: a, byTicket: map[uint64][]*call{}, observers: map[string][]*call{}}
}

// enlist adds a call to the list with a key, and returns the function that removes it.
func enlist[K comparable](lists map[K][]*call, key K, c *call) (withdraw func()) {
	lists[key] = append(lists[key], c)
	return func() {
		if lists[key] = slices.DeleteFunc(lists[key], func(other *call) bool { return other == c }); len(lists[key]) == 0 {
			delete(lists, key)
		}
	}
}

// takeList removes the list with a key, so that withdrawing its calls costs nothing.
func takeList[K comparable](lists map[K][]*call, key K) []*call {
	calls := lists[key]
	delete(lists, key)
	return calls
}

func (w *lockWaits) acquire(ctx actor.Context, c *call, r acquire) {
	w.requests.write(ctx, c, r.write, func(m *consensus.Proposed) {
		queued, err := consensus.Reply[*metadata.ClaimQueued](m, nil)
		// The answer of the leader and the events of this node's replica overtake each other.
		switch claim := w.state.Claim(r.claim.Lock, queued.GetTicket()); {
		case err != nil:
			w.fail(ctx, c, coordapi.Errorf(coordapi.ErrUnknownOutcome, "%v", err))
		case queued.GetToken() != 0 || r.wait <= 0 || m.GetIndex() < w.gap:
			w.reply(ctx, c, queued.GetToken())
		case w.stateIndex > m.GetIndex() && claim == nil:
			w.removed(ctx, c, r.claim.Lease)
		case w.stateIndex > m.GetIndex() && claim.GetToken() != 0:
			w.reply(ctx, c, claim.GetToken())
		default:
			w.await(ctx, c, r.wait, func() { w.reply(ctx, c, uint64(0)) }, enlist(w.byTicket, queued.GetTicket(), c))
			w.notices.request(ctx, r.claim.Lock, queued.GetTicket())
		}
	})
}

func (w *lockWaits) granted(ctx actor.Context, ticket, token uint64) {
	for _, c := range takeList(w.byTicket, ticket) {
		w.reply(ctx, c, token)
	}
}

func (w *lockWaits) removed(ctx actor.Context, c *call, lease uint64) {
	if w.state.Lease(lease) == nil {
		w.fail(ctx, c, coordapi.Errorf(coordapi.ErrLeaseEnded, "lease %d has ended while it waited for the lock", lease))
		return
	}
	w.fail(ctx, c, coordapi.Errorf(coordapi.ErrClaimReleased, "the claim of lease %d was released while it waited", lease))
}

func (w *lockWaits) observe(ctx actor.Context, c *call, r coordapi.LockRequest) {
	read(ctx, &w.requests, c, &metadata.GetLock{Name: r.Name}, func(view *metadata.LockView, index uint64) {
		var token uint64
		if len(view.GetClaims()) > 0 {
			token = view.GetClaims()[0].GetToken()
		}
		switch {
		case token != r.Token || r.Wait <= 0 || index < w.gap:
			w.reply(ctx, c, view)
		case w.stateIndex > index && w.firstToken(r.Name) != token:
			w.observeAgain(ctx, c)
		default:
			w.await(ctx, c, r.Wait, func() { w.reply(ctx, c, view) }, enlist(w.observers, r.Name, c))
		}
	})
}

// observeAgain answers with a new read, because the event may be older than the call.
func (w *lockWaits) observeAgain(ctx actor.Context, c *call) {
	c.stopWaiting()
	c.deadline = w.env.Boot() + callTimeout
	w.observe(ctx, c, coordapi.LockRequest{Name: c.request.(coordapi.LockRequest).Name})
}

func (w *lockWaits) firstToken(lock string) uint64 {
	for claim := range w.state.Claims(lock) {
		return claim.GetToken()
	}
	return 0
}

func (w *lockWaits) onApplied(ctx actor.Context, changes metadata.Changes) {
	for _, claim := range changes.Removed {
		for _, c := range takeList(w.byTicket, claim.GetTicket()) {
			w.removed(ctx, c, claim.GetLease())
		}
		w.wakeObservers(ctx, claim.GetLock())
	}
	for _, claim := range changes.Granted {
		w.granted(ctx, claim.GetTicket(), claim.GetToken())
		w.wakeObservers(ctx, claim.GetLock())
	}
}

func (w *lockWaits) wakeObservers(ctx actor.Context, lock string) {
	if len(w.observers[lock]) == 0 {
		return
	}
	token := w.firstToken(lock)
	for _, c := range takeList(w.observers, lock) {
		if c.request.(coordapi.LockRequest).Token == token {
			w.observers[lock] = append(w.observers[lock], c)
		} else {
			w.observeAgain(ctx, c)
		}
	}
}
