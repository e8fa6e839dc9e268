package autoscale

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A kind gets a home, one node that leads all its partitions, only if its transactions send at least leastHops
	// messages a second between partitions, and at least one such message for every turnsPerHop turns.
	leastHops   = 10
	turnsPerHop = 4

	// A node can become a kind's home if its CPU use, and its load after taking all the kind's leaderships, are both
	// below homeLoad. It stays the home while its load is below idleLoad and its CPU use below homeUse. These are
	// thousandths of the node's processors. Unlike the load, CPU use includes replication, the network and the rest of
	// the app.
	homeLoad = 400
	homeUse  = 800

	// homeAfter is how long transactions must have spanned a kind's partitions before its leaders gather on one node.
	// homeLinger is how long such transactions may pause before the leaders spread again.
	homeAfter  = 5 * time.Second
	homeLinger = 10 * time.Minute
	// homeAgainAfter is how long a kind's leaders stay spread after their home became too busy. It keeps a kind that is
	// just too busy for one node from moving back and forth.
	homeAgainAfter = 30 * time.Minute
)

// HomeChange lets one node lead all partitions of a kind. If Node is 0, the leaders are spread over the nodes again.
type HomeChange struct {
	Kind   string
	Node   uint64
	Reason string
}

// Homes decides which kinds have a home: a node that leads all their partitions, so that the messages of their
// transactions don't cross the network, and their log entries share packets and disk syncs. The zero value is ready.
type Homes struct{ kinds map[string]homeHistory }

type homeHistory struct {
	isWorthIt bool
	since     time.Duration // when isWorthIt last changed
	notBefore time.Duration
}

// Plan returns the kinds that should get or lose a home now. The partitions of each kind must be adjacent in the slice.
func (h *Homes) Plan(now time.Duration, nodes []Node, partitions []Partition) (changes []HomeChange) {
	hosts, byID := hostsOf(nodes, partitions)
	before := h.kinds
	h.kinds = map[string]homeHistory{}
	for len(partitions) > 0 {
		n := 1
		for n < len(partitions) && partitions[n].Kind == partitions[0].Kind {
			n++
		}
		k, name, home := kind(partitions[:n]), partitions[0].Kind, partitions[0].Home
		partitions = partitions[n:]
		past, known := before[name]
		if !known || past.isWorthIt != k.isWorthAHome() {
			past.isWorthIt, past.since = k.isWorthAHome(), now
		}
		switch at := byID[home]; {
		case home == 0:
			// A kind only gets a home as the first change of a plan, because each change outdates the measured loads.
			if past.isWorthIt && now >= max(past.since+homeAfter, past.notBefore) && len(changes) == 0 {
				changes = k.moveIn(hosts)
			}
		case at == nil || !k.fits(at):
			changes = append(changes, HomeChange{name, 0, "its home can no longer lead all partitions"})
		case at.load(0) >= idleLoad || at.use() >= homeUse:
			changes, past.notBefore = append(changes, HomeChange{name, 0, "its home is busy"}), now+homeAgainAfter
		case !past.isWorthIt && now >= past.since+homeLinger:
			changes = append(changes, HomeChange{name, 0, "few transactions span its partitions"})
		}
		h.kinds[name] = past
	}
	return changes
}

func (h *host) use() uint32 { return h.ProcessorUse / h.Processors }

// kind is all partitions of one kind.
type kind []Partition

func (k kind) isWorthAHome() bool {
	var hops, turns uint64
	for i := range k {
		hops, turns = hops+uint64(k[i].Hops), turns+uint64(k[i].Turns)
	}
	return hops >= leastHops && hops*turnsPerHop >= turns
}

func (k kind) fits(h *host) bool {
	return !slices.ContainsFunc(k, func(p Partition) bool { return !h.mayLead(&p) || !slices.Contains(p.Replicas, h.ID) })
}

// moveIn chooses the node that would have the lowest load as the kind's home, if any has room.
func (k kind) moveIn(hosts []*host) (best []HomeChange) {
	if slices.ContainsFunc(k, func(p Partition) bool { return !p.Quiet }) {
		return nil
	}
	lowest := homeLoad
	for _, h := range hosts {
		more := 0
		for i := range k {
			if cmp.Or(k[i].Preferred, k[i].Leader) != h.ID {
				more += int(k[i].Busy)
			}
		}
		if h.load(more) < lowest && h.use() < homeLoad && k.fits(h) {
			best, lowest = []HomeChange{{k[0].Kind, h.ID, "many transactions span its partitions"}}, h.load(more)
		}
	}
	return best
}
