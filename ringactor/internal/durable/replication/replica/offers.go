package replica

import (
	"fmt"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
)

// A leader's server knows the state after an entry before it proposes the entry. It offers that state
// to its own replica, which then needn't apply the entry, and shares the records with the server.

// maxOffers limits the precomputed states that a replica keeps. A server usually has fewer entries in flight. Beyond
// the limit, the replica applies the entries itself.
const maxOffers = 16

// offers holds the state that the server has computed for each of its entries in flight. The server adds offers and the
// machine takes them, on different goroutines.
type offers struct {
	mu     sync.Mutex
	all    [maxOffers]offer
	count  int
	verify bool
}

type offer struct {
	term, base uint64 // the entry's term, and the id of the entry that it builds on
	after      *State
}

// Offer gives the replica the precomputed state after a proposed entry, so that it needn't apply the entry. It replaces
// any earlier offer for that entry.
func (r *Replica) Offer(e *entry.Entry, after State) {
	o := &r.offers
	o.mu.Lock()
	defer o.mu.Unlock()
	if i := o.index(e); i >= 0 {
		o.all[i].after = &after
	} else if o.count < maxOffers {
		o.all[o.count] = offer{e.GetTerm(), e.GetBase(), &after}
		o.count++
	}
}

// Withdraw discards the precomputed states that the server has offered, so that the replica applies those
// entries itself.
func (r *Replica) Withdraw() {
	r.offers.mu.Lock()
	defer r.offers.mu.Unlock()
	r.offers.all, r.offers.count = [maxOffers]offer{}, 0
}

// VerifyOffers makes the replica apply each entry itself, and panic if the state given to [Replica.Offer] differs from
// the result. It is for simulations.
func (r *Replica) VerifyOffers() {
	r.offers.mu.Lock()
	defer r.offers.mu.Unlock()
	r.offers.verify = true
}

func (o *offers) index(e *entry.Entry) int {
	return slices.IndexFunc(o.all[:o.count], func(x offer) bool {
		return x.after.Last == e.GetId() && x.base == e.GetBase() && x.term == e.GetTerm()
	})
}

func (o *offers) has(e *entry.Entry) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.index(e) >= 0
}

// take returns the precomputed state after an entry, or nil. If it finds that offer, it removes it and all earlier offers.
func (o *offers) take(e *entry.Entry) (after *State, verify bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i := o.index(e); i >= 0 {
		after = o.all[i].after
		o.count = len(slices.Delete(o.all[:o.count], 0, i+1))
	}
	return after, o.verify
}

// after returns the state after an entry. It uses the state that the server has precomputed if that is still valid, and
// otherwise calls [State.Apply].
func (m *machine) after(term uint64, e *entry.Entry) (State, error) {
	offered, verify := m.replica.offers.take(e)
	if offered == nil || !offered.SameFooting(&m.state) || !m.state.fits(term, e) {
		return m.state.Apply(term, e)
	}
	if verify {
		applied, _ := m.state.Apply(term, e) // after an error, the digests differ
		if offered.Digest() != applied.Digest() || offered.TimeMs != applied.TimeMs || offered.tables.Summary() != applied.tables.Summary() {
			panic(fmt.Sprintf("the leader's server has another state after entry %x than its replica: %+v, not %+v", e.GetId(), offered.tables.Summary(), applied.tables.Summary()))
		}
	}
	return *offered, nil
}

func (m *machine) onNewFooting(s State) State {
	s.footing = m.replica.footings.Add(1)
	return s
}
