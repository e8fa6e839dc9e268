//go:build long

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// coordinated is a cluster that has formed, for scripts with leases and locks.
type coordinated struct {
	*testkit.World
	t         *testing.T
	ctx       context.Context
	leader    *testkit.Node
	followers []*testkit.Node
}

func playCoordinated(t *testing.T, s testkit.Scenario, script func(coordinated)) {
	t.Helper()
	play(t, s, func(w *testkit.World) {
		leader := formed(w)
		script(coordinated{World: w, t: t, ctx: t.Context(), leader: leader, followers: w.NodesWithout(leader)})
	})
}

func coordinationOf(n *testkit.Node) *coord.Client { return n.Running().Coordination() }

func (s coordinated) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("seed %d at %v: %v (%v)", s.Seed(), s.Now(), err, s.Failure())
	}
}

func (s coordinated) fails(err, want error) {
	s.t.Helper()
	if !errors.Is(err, want) {
		s.t.Fatalf("seed %d at %v: error %v, want %v", s.Seed(), s.Now(), err, want)
	}
}

func (s coordinated) lease(n *testkit.Node, ttl time.Duration) *coord.Lease {
	s.t.Helper()
	lease, err := coordinationOf(n).Lease(s.ctx, ttl, "test")
	s.must(err)
	return lease
}

func (s coordinated) exists(lease uint64) bool { return s.View().Table().Lease(lease) != nil }

func (s coordinated) queue(lock string) []*metadata.Claim {
	return slices.Collect(s.View().Table().Claims(lock))
}

// propose applies a command of the metadata without the API.
func (s coordinated) propose(message *consensus.Propose) *consensus.Proposed {
	s.t.Helper()
	proposed, err := consensus.Reply[*consensus.Proposed](s.leader.Ask(metaActor, message, 5*time.Second))
	s.must(err)
	return proposed
}

// follow collects the changes that a watch returns as text, and its error.
func (s coordinated) follow(n *testkit.Node, prefix string, after uint64) (updates *[]string, ended *error) {
	updates, ended = new([]string), new(error)
	n.Go("watch", func(ctx context.Context, n *node.Node) error {
		for update, err := range n.Coordination().Watch(ctx, prefix, after) {
			var changes []string
			for _, c := range update.Changes {
				changes = append(changes, fmt.Sprintf("%s=%.8s/%v", c.Key, c.Value, c.Deleted))
			}
			if *ended = err; err == nil {
				*updates = append(*updates, strings.Join(changes, " "))
			}
		}
		return nil
	})
	return updates, ended
}

func TestScenarioTransactionsAndLeasesReachWatchers(t *testing.T) {
	// The last node only observes the metadata.
	playCoordinated(t, testkit.Scenario{Limits: node.Limits{MetadataReplicas: 3}}, func(s coordinated) {
		observer := s.AddNode()
		observer.Restart()
		s.RunFor(10 * time.Second)
		s.Require("the node observes", observer.Status().GetRole() == consensus.RoleObserver, "%v", observer.Status())
		c := coordinationOf(observer)
		revision, err := c.Put(s.ctx, "app/a", []byte("1"))
		s.must(err)
		entries, listed, err := c.List(s.ctx, "app/")
		s.must(err)
		s.Require("the list has the key", len(entries) == 1 && entries[0].Revision == revision, "%v", entries)
		updates, _ := s.follow(observer, "app/", listed)

		_, err = c.Txn(s.ctx, coord.Txn{If: []coord.Condition{coord.Exists("app/a"), coord.Missing("app/a")}, Then: []coord.Op{coord.Delete("app/a")}})
		var condition *coord.ConditionError
		s.Require("the second condition is false", errors.As(err, &condition) && condition.Index == 1, "%v", err)
		result, err := c.Txn(s.ctx, coord.Txn{
			If:   []coord.Condition{coord.HasRevision("app/a", revision), coord.HasValue("app/a", []byte("1"))},
			Then: []coord.Op{coord.DeletePrefix("app/"), coord.Put("app/b", []byte("2")), coord.Put("other", nil)},
		})
		s.must(err)
		s.Require("one key is deleted", result.Deleted == 1, "%v", result)
		_, err = c.Get(s.ctx, "app/a")
		s.fails(err, coord.ErrNotFound)

		lease := s.lease(observer, time.Second)
		_, err = lease.Put(s.ctx, "app/worker", []byte("3"))
		s.must(err)
		s.RunFor(5 * time.Second)
		s.must(lease.Context().Err())
		s.must(lease.Close(s.ctx))
		_, err = lease.Put(s.ctx, "app/late", nil)
		s.fails(err, coord.ErrLeaseEnded)
		s.RunFor(time.Second)
		want := []string{"app/a=/true app/b=2/false", "app/worker=3/false", "app/worker=/true"}
		s.Require("the watch has each revision", slices.Equal(*updates, want), "%q", *updates)
	})
}

func TestScenarioBadRequestsForCoordinationChangeNothing(t *testing.T) {
	playCoordinated(t, testkit.Scenario{}, func(s coordinated) {
		c, lease := coordinationOf(s.leader), s.lease(s.leader, time.Minute)
		s.RunFor(time.Second)
		before := s.View().Applied(s.leader, actors.GroupMeta)
		for _, op := range []coord.Op{{}, coord.Put("\xff", nil), coord.Put("cluster$blocked/1", nil), coord.DeletePrefix("")} {
			_, err := c.Txn(s.ctx, coord.Txn{Then: []coord.Op{coord.Put("fine", nil), op}})
			s.fails(err, coord.ErrInvalid)
		}
		for _, ttl := range []time.Duration{-time.Second, time.Second - time.Millisecond, 24*time.Hour + time.Millisecond, 1<<32*time.Millisecond + time.Minute} {
			_, err := c.Lease(s.ctx, ttl, "")
			s.fails(err, coord.ErrInvalid)
		}
		for _, limit := range []int{-1, 0, 1001} {
			_, err := lease.Acquire(s.ctx, "pool", limit)
			s.fails(err, coord.ErrInvalid)
		}
		_, _, err := c.List(s.ctx, "\xff")
		s.fails(err, coord.ErrInvalid)
		_, err = lease.Lock(s.ctx, "")
		s.fails(err, coord.ErrInvalid)
		_, ended := s.follow(s.leader, "", 1<<40)
		s.RunFor(time.Second)
		s.fails(*ended, coord.ErrHistoryLost)
		s.Require("nothing is logged", s.View().Applied(s.leader, actors.GroupMeta) == before, "")
	})
}

func TestScenarioPunctualKeepAlivesAreNotLogged(t *testing.T) {
	playCoordinated(t, testkit.Scenario{}, func(s coordinated) {
		var leases []*coord.Lease
		for _, n := range s.Nodes() {
			leases = append(leases, s.lease(n, 3*time.Second))
		}
		for _, next := range s.followers { // also after a change of leader
			s.RunFor(time.Second)
			before := s.View().Applied(s.leader, actors.GroupMeta)
			s.RunFor(10 * time.Second)
			after := s.View().Applied(s.leader, actors.GroupMeta)
			s.Require("the log stays as it is", after == before, "it grew from %d to %d", before, after)
			lead(s.World, next)
		}
		for _, lease := range leases {
			s.must(lease.Context().Err())
		}
	})
}

// Each leader has a tenth of the time to live.
func TestScenarioChangesOfLeaderNeitherKeepNorShortenALease(t *testing.T) {
	playCoordinated(t, testkit.Scenario{}, func(s coordinated) {
		const ttl = 10 * time.Second
		alive := s.lease(s.leader, ttl)
		began := s.Now()
		dead, err := consensus.Reply[*metadata.LeaseGranted](s.propose(consensus.NewPropose(&metadata.GrantLease{TtlMs: uint32(ttl.Milliseconds())})), nil)
		s.must(err)
		s.Invariant("it lasts its time", func(v testkit.View) error {
			if v.Now() < began+ttl && !s.exists(dead.GetId()) {
				return errors.New("the lease has ended")
			}
			return nil
		})
		for i := 0; s.exists(dead.GetId()) && s.Failure() == nil; i++ {
			s.Require("the dead lease ends", s.Now() < began+3*ttl, "not after %d changes", i)
			lead(s.World, s.Node(1+i%3))
			s.RunFor(ttl / 10)
		}
		s.must(alive.Context().Err())
	})
}

func TestScenarioDeposedLeaderNeitherConfirmsNorExpires(t *testing.T) {
	for name, stop := range map[string]func(coordinated){
		"paused":  func(s coordinated) { s.leader.Pause(12 * time.Second) },
		"cut off": func(s coordinated) { s.Net().Isolate(s.leader.ID()) },
	} {
		t.Run(name, func(t *testing.T) {
			playCoordinated(t, testkit.Scenario{}, func(s coordinated) {
				const ttl = 6 * time.Second
				lock, err := s.lease(s.leader, ttl).Lock(s.ctx, "lock")
				s.must(err)
				other := s.lease(s.followers[0], ttl)
				stop(s)
				next, err := other.Lock(s.ctx, "lock")
				s.must(err)
				s.fails(lock.Context().Err(), context.Canceled)
				s.fails(context.Cause(lock.Context()), coord.ErrLeaseEnded)
				s.Require("the token rises", next.Token() > lock.Token(), "%d after %d", next.Token(), lock.Token())
				s.Net().ClearFaults()
				s.RunFor(15 * time.Second)
				s.must(next.Context().Err())
				_, err = coordinationOf(s.leader).Txn(s.ctx, coord.Txn{If: []coord.Condition{lock.Held()}})
				s.fails(err, coord.ErrConditionFailed)
			})
		})
	}
}

func TestScenarioElectionIsFirstComeFirstServed(t *testing.T) {
	playCoordinated(t, testkit.Scenario{}, func(s coordinated) {
		c, lease := coordinationOf(s.leader), s.lease(s.leader, 5*time.Second)
		var seen []string
		s.followers[0].Go("observe", func(ctx context.Context, n *node.Node) error {
			for leader, err := range n.Coordination().Observe(ctx, "chair") {
				if err != nil {
					return err
				}
				seen = append(seen, string(leader.Value))
			}
			return nil
		})
		s.RunFor(time.Second)
		_, err := c.Leader(s.ctx, "chair")
		s.fails(err, coord.ErrNotFound)
		first, err := lease.Campaign(s.ctx, "chair", []byte("first"))
		s.must(err)
		_, err = lease.TryLock(s.ctx, "chair")
		s.fails(err, coord.ErrLocked)
		_, err = lease.Acquire(s.ctx, "chair", 2)
		s.fails(err, coord.ErrInvalid)

		var giveUp context.CancelFunc
		for i, name := range []string{"second", "impatient", "third"} {
			own := s.lease(s.Node(i+1), 5*time.Second)
			s.Node(i+1).Go(name, func(ctx context.Context, _ *node.Node) error {
				waiting, cancel := context.WithCancel(ctx)
				defer cancel()
				if name == "impatient" {
					giveUp = cancel
				}
				lock, err := own.Campaign(waiting, "chair", []byte(name))
				if errors.Is(err, context.Canceled) {
					return nil
				}
				return errors.Join(err, testkit.Sleep(ctx, time.Second), lock.Unlock(ctx))
			})
			s.RunFor(time.Second)
		}
		giveUp()
		s.RunFor(45 * time.Second) // longer than one request waits
		s.Require("the impatient one has left", len(s.queue("chair")) == 3, "%v", s.queue("chair"))
		leader, err := c.Leader(s.ctx, "chair")
		s.must(err)
		s.Require("the first one leads", leader.Token == first.Token() && leader.Lease == lease.ID(), "%v", leader)
		s.must(first.Unlock(s.ctx))
		s.fails(first.Context().Err(), context.Canceled)
		s.RunFor(3 * time.Second)
		s.Require("each leads in turn", slices.Equal(seen, []string{"", "first", "second", "third", ""}), "%q", seen)
	})
}

// A hand-over needs one write. It may wait for another one, with which the last holder queues again.
func TestScenarioHandOversDoNotWaitForDeferredAppends(t *testing.T) {
	const sync, hop, handOvers = time.Millisecond, 100 * time.Microsecond, 200
	steady := testkit.Scenario{Net: testkit.NetModel{Latency: testkit.Dist{Min: hop}}, Disk: testkit.DiskModel{SyncLatency: testkit.Dist{Min: sync}}}
	playCoordinated(t, steady, func(s coordinated) {
		done := 0
		for i := range 9 {
			n := s.Node(1 + i%3)
			lease := s.lease(n, time.Minute)
			n.Go("holder", func(ctx context.Context, _ *node.Node) error {
				for done < 2*handOvers {
					lock, err := lease.Lock(ctx, "lock")
					if err != nil {
						return err
					}
					done++
					if err := lock.Unlock(ctx); err != nil {
						return err
					}
				}
				return nil
			})
		}
		s.RunUntil(func() bool { return done >= handOvers }, time.Minute)
		began := s.Now()
		s.RunUntil(func() bool { return done >= 2*handOvers }, time.Minute)
		each := (s.Now() - began) / handOvers
		t.Logf("a hand-over takes %v of virtual time", each)
		s.Require("a hand-over takes at most two writes", done >= 2*handOvers && each <= 2*sync+8*hop, "%d took %v each", done, each)
	})
}

// A writer moves a mark between the first and the last page while they are read.
func TestScenarioListOfSeveralPagesHasOneRevision(t *testing.T) {
	playCoordinated(t, testkit.Scenario{}, func(s coordinated) {
		const keys = 20 * 128
		c := coordinationOf(s.followers[0])
		for i := 0; i < keys; i += 128 {
			var txn coord.Txn
			for j := range 128 {
				txn.Then = append(txn.Then, coord.Put(fmt.Sprint("k/m", i+j), nil))
			}
			_, err := c.Txn(s.ctx, txn)
			s.must(err)
		}
		marks, done := []string{"k/a", "k/z"}, false
		_, err := c.Put(s.ctx, marks[0], nil)
		s.must(err)
		s.leader.Go("writer", func(ctx context.Context, n *node.Node) (err error) {
			for i := 0; !done && err == nil; i++ {
				_, err = n.Coordination().Txn(ctx, coord.Txn{Then: []coord.Op{coord.Delete(marks[i%2]), coord.Put(marks[1-i%2], nil)}})
			}
			return err
		})
		for range 8 {
			entries, revision, err := c.List(s.ctx, "k/")
			s.must(err)
			s.Require("the list has one mark", len(entries) == keys+1, "%d keys", len(entries))
			for update, err := range c.Watch(s.ctx, "k/", revision) {
				s.must(err)
				mark := update.Changes[0].Key
				s.Require("the watch continues the list", entries[0].Key == mark || entries[keys].Key == mark, "%s is deleted next", mark)
				break
			}
		}
		done = true
	})
}

func TestScenarioWatchBeyondTheHistoryIsLost(t *testing.T) {
	playCoordinated(t, testkit.Scenario{Nodes: 1}, func(s coordinated) {
		c := coordinationOf(s.leader)
		_, revision, err := c.List(s.ctx, "")
		s.must(err)
		idle, idleEnded := s.follow(s.leader, "quiet", revision)
		value := bytes.Repeat([]byte("x"), 64<<10-128-1) // with its key, a change counts 64 KiB
		for range 16 << 20 / (64 << 10) {
			_, err := c.Put(s.ctx, "k", value)
			s.must(err)
		}
		all, allEnded := s.follow(s.leader, "k", revision)
		s.RunFor(time.Second)
		s.Require("the history has 16 MiB", len(*all) == 256, "%d changes, %v", len(*all), *allEnded)
		_, err = c.Put(s.ctx, "k", nil)
		s.must(err)
		_, ended := s.follow(s.leader, "k", revision)
		_, err = c.Put(s.ctx, "quiet", nil)
		s.RunFor(time.Second)
		s.fails(*ended, coord.ErrHistoryLost)
		s.must(errors.Join(err, *idleEnded))
		s.Require("other keys don't end a watch", len(*idle) == 1, "%q", *idle)
	})
}
