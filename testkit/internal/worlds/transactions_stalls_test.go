package worlds_test

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// stallLength is longer than the life of a ticket, and than the five seconds after which a locked key asks for its decision.
const stallLength = 7 * time.Second

// chainStalls pauses the node in the middle of a chain just after it has passed a prepare on. When the node wakes,
// it finds both the decision and the question of the key before. So that key gets the decision twice, and by the
// second time another transaction may have locked it.
type chainStalls struct {
	world        *testkit.World
	left         int
	next, latest time.Duration      // between which times the next one may begin
	inTurn       int                // the node whose actor is running
	chains       map[int]chainSoFar // by operation
}

// chainSoFar is the way of an operation's latest attempt.
type chainSoFar struct {
	first purseKey
	nodes []int
}

// varyStalls gives each kind a single replica on a node of its own in about a third of the worlds, which have no
// other faults. In the others a new leader soon takes over from the stalled node.
func (m *market) varyStalls(r *rand.Rand, s *testkit.Scenario) {
	if r.IntN(3) > 0 || len(m.accounts) < 3 {
		m.stalls.left = r.IntN(2)
		return
	}
	m.stalls.left, m.period = 2, 22*time.Second
	m.stalls.next = time.Duration(2000+r.IntN(2000)) * time.Millisecond
	s.Nodes, s.For, s.Chaos, s.Workload, s.Kinds = len(m.kinds), m.period, testkit.Plan{}, testkit.Workload{}, nil
	s.Limits.MetadataReplicas = 0
	s.KindsOf = func(id int) []ringactor.Kind {
		return []ringactor.Kind{m.kinds[id-1].With(ringactor.Replicas(1)), m.flow.Kind, receipts.Kind}
	}
}

func (s *chainStalls) start(w *testkit.World, faultsEnd time.Duration) {
	s.world, s.latest, s.chains = w, faultsEnd-stallLength, map[int]chainSoFar{}
	w.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) { s.inTurn = e.Node })
}

// noteStep is called by the handler of each step.
func (s *chainStalls) noteStep(c purseChange) {
	chain, known := s.chains[c.Operation]
	if !known || chain.first == c.purseKey {
		chain = chainSoFar{first: c.purseKey}
	}
	chain.nodes = slices.Compact(append(chain.nodes, s.inTurn))
	s.chains[c.Operation] = chain
	w := s.world
	if c.Operation <= 0 || len(chain.nodes) < 3 || s.left == 0 || w.Now() < s.next || w.Now() > s.latest {
		return
	}
	s.left, s.next = s.left-1, w.Now()+stallLength+2*time.Second
	middle := w.Node(chain.nodes[len(chain.nodes)-2])
	w.After(0, func() { middle.Pause(stallLength) })
	w.Sometimes("transactions: the middle of a chain stalls", true)
}
