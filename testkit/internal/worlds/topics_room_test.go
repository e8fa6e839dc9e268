package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

const roomEventBytes = 32 << 10

// unequalDisks is a seed of TestTopics in which nodes join, drain and stop, while disks and partitions have very
// different sizes. Its writers add almost nothing, so only a move could fill a disk.
type unequalDisks struct {
	// model lends its ways to retry, and checks nothing.
	model brokerModel
	w     *testkit.World
	rand  *rand.Rand
}

// drawUnequalDisks takes over one of six seeds.
func drawUnequalDisks(r *rand.Rand, s *testkit.Scenario) {
	if r.IntN(6) > 0 {
		return
	}
	u := &unequalDisks{}
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return u.w.Node(int(h.Node)).AppDisk() })
	s.For, s.Chaos, s.Setup = time.Second, testkit.Plan{}, u.setup
	s.KindsOf = func(int) []ringactor.Kind { return []ringactor.Kind{topiclog.Topics("orders", files)} }
}

func (u *unequalDisks) setup(w *testkit.World) {
	u.w, u.rand = w, w.Rand("room")
	u.model = brokerModel{w: w, rand: u.rand}
	w.Count("unequal disks")
	w.Invariant("topics: no move fills a disk", func(v testkit.View) error {
		for p := range v.Table().Partitions() {
			if slices.ContainsFunc(p.Copies, (*metadata.Copy).GetFull) {
				return fmt.Errorf("%v", p)
			}
		}
		return nil
	})
	unfinished := errors.New("it is still running")
	w.Go("operator", func(ctx context.Context) {
		u.fill(ctx)
		for range 4 {
			u.disturb(ctx)
		}
		u.model.retryFor(ctx, 10*time.Minute, "topics: moves come to rest", func(*node.Node) error { return u.checkRest(ctx) })
		unfinished = nil
	})
	w.Eventually("topics: the audit ends", 40*time.Minute, func(testkit.View) error { return unfinished })
}

func (u *unequalDisks) append(ctx context.Context, p uint32, bytes int) {
	u.model.retry(ctx, "topics: every partition acknowledges again", func(n *node.Node) error {
		_, err := topiclog.NewClient(n).Append(ctx, "orders", p, make([]byte, bytes))
		u.w.Require("topics: no move fills a disk", !errors.Is(err, partition.ErrOverBudget), "partition %d: %v", p, err)
		return err
	})
}

// fill writes the partitions, and then gives each disk a size at which it is between 30 and 85 percent full.
func (u *unequalDisks) fill(ctx context.Context) {
	_ = testkit.Sleep(ctx, 5*time.Second)
	count := 4 + u.rand.IntN(8)
	u.model.retry(ctx, "topics: a topic can be created", func(n *node.Node) error {
		if err := n.Topics().Create(ctx, "orders", topic.Config{Partitions: count, ReplicationFactor: 3}); !errors.Is(err, partition.ErrAlreadyExists) {
			return err
		}
		return nil
	})
	for p := range uint32(count) {
		for range 1 << u.rand.IntN(6) {
			u.append(ctx, p, roomEventBytes)
		}
	}
	u.model.retry(ctx, "topics: every move ends", func(*node.Node) error { return u.checkRest(ctx) })
	for _, n := range u.w.Nodes() {
		stored := 0
		for _, name := range n.AppDisk().Names() {
			stored += len(n.AppDisk().Content(name))
		}
		percent := []int{30, 60, 76, 76, 85}[u.rand.IntN(5)]
		n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: int64(max(stored*100/percent, 20*roomEventBytes))})
	}
	_ = testkit.Sleep(ctx, 3*time.Second)
}

func (u *unequalDisks) disturb(ctx context.Context) {
	w := u.w
	n := w.Nodes()[u.rand.IntN(len(w.Nodes()))]
	length := time.Duration(1+u.rand.IntN(40)) * time.Second
	w.After(0, func() {
		switch u.rand.IntN(3) {
		case 0:
			added := w.AddNode()
			added.AppDisk().SetModel(testkit.AppDiskModel{Capacity: int64(20*roomEventBytes) << u.rand.IntN(4)})
			added.Restart()
		case 1:
			inside.OfNode(n).Drain(true)
			w.After(length, func() { inside.OfNode(n).Drain(false) })
		default:
			n.Crash(testkit.LoseUnsynced)
			w.After(length, n.Restart)
		}
	})
	for until := w.Now() + length + 5*time.Second; w.Now() < until && testkit.Sleep(ctx, 2*time.Second) == nil; {
		u.append(ctx, u.rand.Uint32N(w.View().Table().Topic("orders").Partitions), 1)
	}
}

// checkRest returns an error unless all partitions are whole, and stay where they are for longer than two reports take.
func (u *unequalDisks) checkRest(ctx context.Context) error {
	before := u.w.View().Table()
	for until := u.w.Now() + 22*time.Second; u.w.Now() < until && testkit.Sleep(ctx, 100*time.Millisecond) == nil; {
		for p := range u.w.View().Table().Partitions() {
			if p.Move != nil || len(p.Isr) != 3 || !slices.Equal(p.Replicas, before.Partition(p.Topic, p.Partition).GetReplicas()) {
				return fmt.Errorf("%v", p)
			}
		}
	}
	return nil
}
