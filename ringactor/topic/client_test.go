package topic_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// operator manages topics through node 1 of a simulated cluster, whose replicas store nothing.
type operator struct {
	*testkit.World
	t        *testing.T
	declared bool   // nodes that start now declare the topics
	slow     uint64 // the node whose replicas don't catch up
	// told, if set, sees each message of a replica.
	told func(r topic.Replica, message any)
	// received does the same with the actor's context.
	received func(actor.Context, topic.Replica)
}

func operate(t *testing.T, declared bool, script func(o *operator)) {
	var o *operator
	kind := ringactor.Topics("*", func(r topic.Replica) *actor.Props {
		return actor.PropsFromFunc(func(ctx actor.Context) { o.replicate(ctx, r) })
	}, func(context.Context, topic.Host) ([]topic.Key, error) { return nil, nil })
	testkit.Run(t, testkit.Scenario{
		Nodes: 3, For: time.Second,
		KindsOf: func(int) []ringactor.Kind {
			if declared || o != nil && o.declared {
				return []ringactor.Kind{kind}
			}
			return nil
		},
		Setup: func(w *testkit.World) {
			o = &operator{World: w, t: t}
			w.AwaitLeader(time.Minute)
			w.RunFor(10 * time.Second)
			script(o)
			o.declared = false
		},
	})
}

type checkFollowers struct{}

func (o *operator) replicate(ctx actor.Context, r topic.Replica) {
	if o.received != nil {
		o.received(ctx, r)
	}
	if o.told != nil {
		o.told(r, ctx.Message())
	}
	switch ctx.Message().(type) {
	case *topic.Open:
		r.Opened(topic.ID(r.Host().Node), topic.Position{})
		ctx.Send(ctx.Self(), &checkFollowers{})
	case *topic.Resign:
		r.Resigned()
	case *topic.Drop:
		r.Dropped()
	case *checkFollowers:
		for _, peer := range r.Peers() {
			if peer.Node == o.slow {
				r.CatchingUp(peer, 30, 90)
			} else if o.Node(int(peer.Node)).Up() {
				_ = r.CaughtUp(peer) // stale unless this replica leads
			}
		}
		actors.EnvOf(ctx).After(time.Second, ctx.Self(), &checkFollowers{})
	}
}

// do runs a task to its end.
func (o *operator) do(what string, task func(context.Context, *topic.Client)) {
	err := errors.New("the task has not ended")
	o.Node(1).Go(what, func(ctx context.Context, n *node.Node) error {
		task(ctx, n.Topics())
		err = nil
		return nil
	})
	o.Await(what, 3*time.Minute, func(testkit.View) error { return err })
}

func (o *operator) expect(want, got error) {
	o.t.Helper()
	if !errors.Is(got, want) {
		o.t.Errorf("got error %v, want %v", got, want)
	}
}

// until watches the last partition of the topic "t".
func (o *operator) until(ctx context.Context, c *topic.Client, reached func(topic.Partition) bool) (p topic.Partition) {
	o.t.Helper()
	for topics, err := range c.Watch(ctx, "t") {
		if err != nil {
			o.t.Errorf("the partition stays %+v: %v", p, err)
		}
		if len(topics) == 0 {
			continue
		}
		if p = topics[0].Partitions[len(topics[0].Partitions)-1]; reached(p) {
			break
		}
	}
	return p
}

func settledOn(nodes ...uint64) func(topic.Partition) bool {
	return func(p topic.Partition) bool {
		return p.State == topic.Online && p.Move == nil && slices.Equal(slices.Sorted(slices.Values(p.InSync)), nodes)
	}
}

func TestClientChangesATrackedTopic(t *testing.T) {
	operate(t, true, func(o *operator) {
		o.do("change", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1, ReplicationFactor: 2}))
			o.expect(nil, c.Reassign(ctx, "t", 0, []uint64{1, 2}))
			o.until(ctx, c, settledOn(1, 2))
			for _, leader := range []uint64{1, 2} {
				o.expect(nil, c.Elect(ctx, "t", 0, topic.Election{Node: leader}))
				p := o.until(ctx, c, func(p topic.Partition) bool { return p.Leader == leader })
				if !p.Key.PID(o.Node(int(leader)).Address()).Equal(p.PID) {
					t.Errorf("leader %d has the PID %v", leader, p.PID)
				}
			}
			o.slow = 3
			o.expect(nil, c.Reassign(ctx, "t", 0, []uint64{2, 3}))
			o.until(ctx, c, func(p topic.Partition) bool {
				return p.Move != nil && len(p.CatchingUp) == 1 && p.CatchingUp[0].Offset == 30 && p.CatchingUp[0].Goal == 90
			})
			o.expect(nil, c.CancelMove(ctx, "t", 0))
			o.until(ctx, c, settledOn(1, 2))
			o.slow = 0
			o.expect(nil, c.Update(ctx, "t", topic.Update{ReplicationFactor: 3}))
			o.until(ctx, c, settledOn(1, 2, 3))
			o.expect(nil, c.AddPartitions(ctx, "t", 3))
			o.until(ctx, c, func(p topic.Partition) bool { return p.Key.Partition == 2 && p.State == topic.Online })
			o.expect(nil, c.Delete(ctx, "t"))
			_, err := c.Describe(ctx, "t")
			o.expect(partition.ErrNotFound, err)
		})
	})
}

func TestBadRequestsChangeNothing(t *testing.T) {
	operate(t, true, func(o *operator) {
		o.do("refusals", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 2}))
			o.expect(nil, testkit.Sleep(ctx, 10*time.Second))
			before, err := c.Describe(ctx, "t")
			o.expect(nil, err)
			o.expect(partition.ErrAlreadyExists, c.Create(ctx, "t", topic.Config{Partitions: 1}))
			o.expect(partition.ErrNotEnoughNodes, c.Create(ctx, "u", topic.Config{Partitions: 1, ReplicationFactor: 4}))
			o.expect(partition.ErrInvalid, c.Create(ctx, "u", topic.Config{Partitions: -1}))
			o.expect(partition.ErrInvalid, c.Create(ctx, "u", topic.Config{Partitions: 1, MinInSync: 4}))
			o.expect(partition.ErrInvalid, c.AddPartitions(ctx, "t", 1))
			o.expect(partition.ErrNotFound, c.AddPartitions(ctx, "u", 2))
			o.expect(partition.ErrInvalid, c.Update(ctx, "t", topic.Update{MinInSync: 4, UncleanElection: new(true)}))
			o.expect(partition.ErrInvalid, c.Update(ctx, "t", topic.Update{ReplicationFactor: 1, MinInSync: 2}))
			o.expect(partition.ErrInvalid, c.Update(ctx, "t", topic.Update{MinInSync: 2, MinInSyncFollows: true}))
			o.expect(partition.ErrInvalid, c.Reassign(ctx, "t", 0, []uint64{1, 2, 9}))
			o.expect(partition.ErrInvalid, c.Reassign(ctx, "t", 0, []uint64{1, 2, 2}))
			o.expect(partition.ErrNotFound, c.CancelMove(ctx, "t", 2))
			o.expect(partition.ErrInvalid, c.Elect(ctx, "\xff", 0, topic.Election{}))
			o.expect(partition.ErrAlreadyExists, c.Track(ctx, "t", []uint64{1, 1}))
			after, more, err := c.List(ctx, topic.Page{})
			if err != nil || more || !reflect.DeepEqual(after, []topic.Description{before}) {
				t.Errorf("got %+v and error %v, want %+v", after, err, before)
			}
		})
	})
}

func TestLossMustBeAccepted(t *testing.T) {
	operate(t, true, func(o *operator) {
		o.do("place", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1, ReplicationFactor: 1}))
			o.expect(nil, c.Reassign(ctx, "t", 0, []uint64{3}))
			o.until(ctx, c, settledOn(3))
		})
		o.Node(3).Crash(testkit.LoseUnsynced)
		o.do("elect", func(ctx context.Context, c *topic.Client) {
			o.until(ctx, c, func(p topic.Partition) bool { return p.State == topic.Offline })
			o.expect(nil, c.Create(ctx, "u", topic.Config{Partitions: 1, ReplicationFactor: 3})) // while a node is away
			o.expect(partition.ErrInvalid, c.Elect(ctx, "t", 0, topic.Election{Node: 2}))
			o.expect(nil, c.Elect(ctx, "t", 0, topic.Election{Node: 2, AcceptLoss: true}))
			o.until(ctx, c, func(p topic.Partition) bool { return p.Leader == 2 })
		})
		o.Node(2).Crash(testkit.LoseUnsynced)
		o.do("no majority", func(ctx context.Context, c *topic.Client) {
			if err := c.Update(ctx, "t", topic.Update{MinInSync: 1}); !errors.Is(err, partition.ErrNoLeader) {
				o.expect(partition.ErrUnavailable, err)
			}
			_, err := c.Stale().Describe(ctx, "t")
			o.expect(nil, err)
		})
		o.Node(2).Restart()
		o.Node(3).Restart()
	})
}

func TestTrackBeginsWithTheNamedNode(t *testing.T) {
	operate(t, false, func(o *operator) {
		o.do("create", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1}))
			o.until(ctx, c, func(p topic.Partition) bool { return len(p.Eligible) == 3 && p.InSync == nil && p.PID == nil })
			o.expect(partition.ErrInvalid, c.Track(ctx, "t", []uint64{3}))
		})
		o.declared = true
		for _, n := range o.Nodes() {
			n.Restart()
			o.RunFor(10 * time.Second)
		}
		o.do("track", func(ctx context.Context, c *topic.Client) {
			untracked, err := c.Describe(ctx, "t")
			o.expect(nil, err)
			o.expect(partition.ErrAlreadyExists, c.Create(ctx, "t", topic.Config{Partitions: 1, Adopt: untracked.ID}))
			o.expect(nil, c.Track(ctx, "t", []uint64{3}))
			if p := o.until(ctx, c, func(p topic.Partition) bool { return p.PID != nil }); p.Leader != 3 || p.Epoch < 1<<50 {
				t.Errorf("the first leader is %d in epoch %d, want node 3 in an epoch from the clock", p.Leader, p.Epoch)
			}
			o.until(ctx, c, settledOn(1, 2, 3))
		})
	})
}

func TestSlowSubscriberSkipsToTheLatestTopics(t *testing.T) {
	operate(t, false, func(o *operator) {
		var last *topic.Assignments
		var counts []int
		root := o.Node(2).System().Root
		subscriber := root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started:
				_, err := topic.Subscribe(ctx, "t*")
				o.expect(nil, err)
			case *topic.Assignments:
				last, counts = m, append(counts, len(m.Topics))
			case string:
				last.Next(ctx)
			}
		}))
		create := func(names ...string) {
			o.do(fmt.Sprint("create ", names), func(ctx context.Context, c *topic.Client) {
				for _, name := range names {
					o.expect(nil, c.Create(ctx, name, topic.Config{Partitions: 1}))
				}
			})
			o.RunFor(10 * time.Second)
		}
		create("t1", "t2", "t3")
		for _, name := range []string{"unwatched", "other"} {
			root.Send(subscriber, "next")
			create(name)
		}
		create("t4")
		if !slices.Equal(counts, []int{0, 3, 4}) {
			t.Errorf("the messages had %v topics", counts)
		}
	})
}

func TestSubscriberOfDeltasGetsOnlyTheChanges(t *testing.T) {
	operate(t, false, func(o *operator) {
		var got []string
		o.Node(2).System().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started:
				_, err := topic.SubscribeDeltas(ctx, "t")
				o.expect(nil, err)
			case *topic.Deltas:
				for _, d := range m.Topics {
					got = append(got, fmt.Sprint(len(d.Partitions), d.Deleted))
				}
				m.Next(ctx)
			}
		}))
		for _, change := range []func(context.Context, *topic.Client) error{
			func(ctx context.Context, c *topic.Client) error {
				return c.Create(ctx, "t", topic.Config{Partitions: 3})
			},
			func(ctx context.Context, c *topic.Client) error { return c.Reassign(ctx, "t", 1, []uint64{1, 2, 3}) },
			func(ctx context.Context, c *topic.Client) error { return c.Delete(ctx, "t") },
		} {
			o.do(fmt.Sprint("change after ", got), func(ctx context.Context, c *topic.Client) { o.expect(nil, change(ctx, c)) })
			o.RunFor(10 * time.Second)
		}
		if want := []string{"3 false", "1 false", "0 true"}; !slices.Equal(got, want) {
			t.Errorf("the deltas are %q, want %q", got, want)
		}
	})
}
