package raftactor

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// readers is a cluster whose leader has just confirmed many reads, one after the other.
type readers struct {
	*world
	lead   *node
	period time.Duration
	asked  map[int]int // heartbeats for reads, by receiver
	last   []int       // the receivers of those for the last read
}

func newReaders(t *testing.T, seed uint64, voters int) *readers {
	t.Helper()
	w := cluster(t, seed, voters, patient)
	r := &readers{world: w, lead: w.leader(), period: 10 * time.Millisecond, asked: map[int]int{}}
	w.filter = func(_, to int, m proto.Message) bool {
		step, _ := m.(*wire.Step)
		if slices.ContainsFunc(step.GetMessages(), func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgHeartbeat && readPosition(m) > 0 }) {
			r.asked[to]++
			r.last = append(r.last, to)
		}
		return true
	}
	for range 100 {
		r.read(t)
	}
	clear(r.asked)
	return r
}

// read returns how long a read took.
func (r *readers) read(t *testing.T) time.Duration {
	t.Helper()
	began := r.Now()
	r.last = nil
	if _, err := consensus.Reply[*consensus.ReadIndexed](r.lead.await(&consensus.ReadIndex{}), nil); err != nil {
		t.Fatal(err)
	}
	return r.Now() - began
}

// needed reads until only one follower is asked, and returns it.
func (r *readers) needed(t *testing.T) *node {
	t.Helper()
	for range 100 {
		if r.read(t); len(r.last) == 1 {
			return r.nodes[slices.IndexFunc(r.nodes, func(n *node) bool { return n.id == r.last[0] })]
		}
	}
	t.Fatal("each read goes to all followers")
	return nil
}

func (r *readers) heartbeats() (sum int) {
	for _, n := range r.asked {
		sum += n
	}
	return sum
}

func TestBusyLeaderConfirmsReadsWithAQuorum(t *testing.T) {
	const reads = 300
	for _, voters := range []int{3, 4, 5} {
		r := newReaders(t, 1, voters)
		for range reads {
			if took := r.read(t); took >= r.period/2 {
				t.Fatalf("%d voters: a read took %v", voters, took)
			}
		}
		if sent, least := r.heartbeats(), reads*(voters/2); sent < least || sent > least*5/4 {
			t.Errorf("%d voters: %d heartbeats for %d reads", voters, sent, reads)
		}
	}
}

func TestRareReadsGoToAllFollowers(t *testing.T) {
	r := newReaders(t, 2, 3)
	r.run(3 * r.period)
	for i := range 20 {
		if r.read(t); len(r.last) != 2 {
			t.Fatalf("read %d went to %v", i, r.last)
		}
		r.run(r.period / 2)
	}
}

func TestOneReadWaitsWhenAFollowerOfTheQuorumFails(t *testing.T) {
	for seed := range uint64(5) {
		r := newReaders(t, 10+seed, 3)
		r.isolate(r.needed(t))
		slow := 0
		for range 100 {
			took := r.read(t)
			if took > 2*r.period+4*netLatency {
				t.Fatalf("seed %d: a read took %v", seed, took)
			}
			if took > r.period/2 {
				slow++
			}
		}
		if slow > 1 {
			t.Errorf("seed %d: %d reads have waited", seed, slow)
		}
	}
}
