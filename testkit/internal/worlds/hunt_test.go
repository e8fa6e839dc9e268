package worlds_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/swimactor/wire"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// TestHunt has scenarios that press on one part each. They pass; package mutants breaks the code and wants them to fail.
// A scenario that another test runs doesn't belong here, because mutants can hunt with that test.
func TestHunt(t *testing.T) {
	await.Long(t)
	t.Run("mixed", func(t *testing.T) { testkit.Run(t, mixedHunt()) })
	t.Run("transfers", func(t *testing.T) { testkit.Run(t, transfersHunt()) })
	t.Run("installs", func(t *testing.T) { testkit.Run(t, installsHunt()) })
	t.Run("answers", func(t *testing.T) { testkit.Run(t, answersHunt()) })
	t.Run("classes", func(t *testing.T) { testkit.Run(t, classesHunt()) })
	t.Run("watches", func(t *testing.T) { testkit.Run(t, watchesHunt()) })
	t.Run("members", func(t *testing.T) { testkit.Run(t, membersHunt()) })
	t.Run("bootstrap", func(t *testing.T) { testkit.Run(t, bootstrapHunt()) })
	t.Run("lostdisks", func(t *testing.T) { testkit.Run(t, lostDisksHunt()) })
	t.Run("removed", func(t *testing.T) { testkit.Run(t, removedHunt()) })
	t.Run("demotions", func(t *testing.T) { testkit.Run(t, demotionsHunt()) })
	t.Run("forger", func(t *testing.T) { testkit.Run(t, forgerHunt()) })
	t.Run("liar", func(t *testing.T) { testkit.Run(t, liarHunt()) })
	t.Run("elections", func(t *testing.T) { testkit.Run(t, electionsHunt()) })
	t.Run("durable", func(t *testing.T) { testkit.Run(t, durableHunt()) })
	t.Run("timeouts", func(t *testing.T) { testkit.Run(t, timeoutsHunt()) })
	t.Run("workflows", func(t *testing.T) { testkit.Run(t, workflowWorlds(0, 0)) })
	t.Run("composed", func(t *testing.T) { testkit.Run(t, workflowWorlds(1, 0)) })
	t.Run("endings", func(t *testing.T) { testkit.Run(t, workflowWorlds(1e-9, 0)) }) // none is composed
	t.Run("rewinds", func(t *testing.T) { testkit.Run(t, testkit.Scenario{Vary: varyVoyages, Parallel: true}) })
	t.Run("sales", func(t *testing.T) { testkit.Run(t, testkit.Scenario{Vary: varySales, Parallel: true}) })
	t.Run("deployments", func(t *testing.T) { testkit.Run(t, deploymentWorlds(0)) })
	t.Run("coordination", func(t *testing.T) { testkit.Run(t, testkit.Scenario{Vary: varyCoordination}) })
	t.Run("outages", func(t *testing.T) { testkit.Run(t, outagesHunt()) })
}

var lossy = testkit.NetModel{
	Latency: testkit.Dist{Min: 200 * time.Microsecond, Tail: 300 * time.Microsecond, Max: 30 * time.Millisecond},
	Loss:    0.01, Dup: 0.005, Reorder: 0.01,
}

func afterwards(w *testkit.World) {
	w.Eventually("all members see each other", 60*time.Second, testkit.AllSeeEachOther)
	w.Eventually("all replicas agree", 20*time.Second, testkit.SameIndexes)
}

// mixedHunt has all faults and all kinds of load at once.
func mixedHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 5, For: 30 * time.Second, Chaos: testkit.Mixed, Net: lossy,
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.SnapshotThreshold = 40 },
		Setup: func(w *testkit.World) {
			w.Load(4, 10, 20)
			w.Sessions(4, 20)
			w.Traffic(20)
			w.Linearizable(testkit.KVModel)
			w.Eventually("writes go through again", 20*time.Second, testkit.Progress(20))
			afterwards(w)
		},
	}
}

// transfersHunt lets nodes fall so far behind that they need snapshots, and ends many of the transfers early. Each node sends, receives and saves one
// snapshot at a time, in small pieces.
func transfersHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 5, For: 20 * time.Second, Net: lossy,
		Turns: testkit.TurnModel{Slow: testkit.Dist{Min: 100 * time.Microsecond, Tail: 2 * time.Millisecond, Max: 100 * time.Millisecond}},
		Chaos: testkit.Plan{
			Crash: 3 * time.Second, Snapshot: 3 * time.Second, Demote: 12 * time.Second, OnEvent: 0.001,
			Down: testkit.Dist{Min: 2 * time.Second, Tail: time.Second, Max: 6 * time.Second},
		},
		Limits: node.Limits{
			Snapshots: snapshots.Config{ChunkBytes: 4 << 10, WindowChunks: 1, MaxSaves: 1, MaxSends: 1, MaxReceives: 1, RetryAfter: 500 * time.Millisecond},
			Raft:      func(c *raftactor.Config) { c.SnapshotTrailing = 2 },
		},
		Workload:  testkit.Workload{Clients: 6, Keys: 5, Rate: 20, Sessions: 2, Groups: 2, Sums: 1, Bursts: true},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.SnapshotThreshold = 20 },
		Vary: func(r *rand.Rand, s *testkit.Scenario) { // the default is longer than the cluster has for catching up
			s.Limits.Snapshots.StallTimeout = time.Duration(r.IntN(2)) * 2 * time.Second
		},
		Setup: afterwards,
	}
}

// installsHunt reads through a follower while it installs a snapshot that has the last write: a read must wait until the state machine has it.
func installsHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 3, For: time.Second, Disk: testkit.DiskModel{SyncLatency: testkit.Dist{Min: time.Millisecond, Tail: 2 * time.Millisecond, Max: 20 * time.Millisecond}},
		Limits:    node.Limits{Raft: func(c *raftactor.Config) { c.SnapshotTrailing = 1 }},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.SnapshotThreshold = 1000 },
		Setup: func(w *testkit.World) {
			w.Linearizable(testkit.KVModel)
			leader := stage.Formed(w)
			behind := w.NodesWithout(leader)[0]
			reading, reads := false, 0
			w.On(testkit.Match{Message: (*raftactor.Step)(nil), Node: behind.ID()}, func(e testkit.Event) {
				isSnapshot := func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgSnap }
				if reading || !slices.ContainsFunc(e.Message.(*raftactor.Step).GetMessages(), isSnapshot) {
					return
				}
				reading = true
				for i := range 50 { // each by another client, because a client waits for its answer
					reads++
					client := w.Client(100 + reads)
					w.After(time.Duration(i)*100*time.Microsecond, func() { client.Get(behind, "k", nil) })
				}
			})
			for round := range 4 {
				behind.Crash(testkit.KeepPageCache)
				for i := range 3 {
					w.PutEventually(1, leader, "k", fmt.Sprint(round, i), 10*time.Second)
					_, err := leader.Ask(metaActor, &consensus.TakeSnapshot{}, 5*time.Second)
					w.Require("a snapshot is taken", err == nil, "%v", err)
				}
				reading = false
				behind.Restart()
				w.Await("the follower has caught up", 20*time.Second, testkit.SameIndexes)
				w.Sometimes("a snapshot was installed under reads", reading)
			}
		},
	}
}

// answersHunt ends the leader right after a write came to it, before a majority can have it.
func answersHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 5, For: 20 * time.Second, Net: lossy,
		Setup: func(w *testkit.World) {
			w.Load(4, 5, 50)
			w.Linearizable(testkit.KVModel)
			r := w.Rand("answers")
			calm := time.Duration(0) // until then nobody ends
			w.On(testkit.Match{Message: (*consensus.Propose)(nil), Actor: actors.RaftName(actors.GroupMeta)}, func(e testkit.Event) {
				leader, _ := w.Leader()
				if w.Now() < calm || leader == nil || leader.ID() != e.Node || r.IntN(5) > 0 {
					return
				}
				calm = w.Now() + 2*time.Second
				w.At(w.Now()+100*time.Microsecond, func() { leader.Crash(testkit.KeepPageCache) })
				w.At(w.Now()+time.Second, leader.Restart)
			})
			w.Eventually("writes go through again", 20*time.Second, testkit.Progress(20))
			afterwards(w)
		},
	}
}

// classesHunt breaks and renews connections under much traffic.
func classesHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 3, For: 40 * time.Second, Net: lossy,
		Chaos: testkit.Plan{Cut: time.Second, Flap: 10 * time.Second, Pause: 5 * time.Second, Crash: 8 * time.Second},
		Setup: func(w *testkit.World) {
			w.Traffic(200)
			// Longer than a connection without a sign of life lasts, and shorter than a member takes to be given up.
			w.At(5*time.Second, func() { w.Net().Cut(1, 2) })
			w.At(17*time.Second, func() { w.Net().EndCut(1, 2) })
			afterwards(w)
		},
	}
}

// watchesHunt lets connections end under watches, and nothing else: a restart of a node would end the watches that were lost.
func watchesHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 3, For: 40 * time.Second, Net: lossy,
		Setup: func(w *testkit.World) {
			w.Traffic(50)
			// As long as a connection without a sign of life lasts: the next attempt, which comes at once, finds the link restored.
			for i := range 3 {
				at := time.Duration(2+12*i) * time.Second
				from, to := 1+i, 1+(i+1)%3
				w.At(at, func() { w.Net().Cut(from, to) })
				w.At(at+10*time.Second+100*time.Microsecond, func() { w.Net().EndCut(from, to) })
			}
			afterwards(w)
		},
	}
}

// membersHunt cuts members off for less time than it takes to be declared dead, and lets one of them stay away for longer.
func membersHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 5, For: 145 * time.Second, Net: lossy,
		Setup: func(w *testkit.World) {
			r := w.Rand("members")
			for i := range 4 {
				away := 1 + r.IntN(5)
				at := 10*time.Second + time.Duration(i)*20*time.Second
				w.At(at, func() { w.Net().Isolate(away) })
				w.At(at+1500*time.Millisecond+time.Duration(r.Int64N(int64(2*time.Second))), w.Net().ClearFaults)
			}
			gone := w.Node(1 + r.IntN(5))
			w.At(20*time.Second, func() { gone.Crash(testkit.LoseUnsynced) })
			w.At(65*time.Second, func() { gone.Restart() })
			// Who slept while a member died wakes up with old words about it.
			for i := range 3 {
				at := 76*time.Second + time.Duration(i)*22*time.Second
				dies, sleeps := w.Node(1+i), w.Node(3+i)
				w.At(at, func() { sleeps.Pause(12 * time.Second) })
				w.At(at+200*time.Millisecond, func() { dies.Crash(testkit.LoseUnsynced) })
				w.At(at+18*time.Second, func() { dies.Restart() })
			}
			afterwards(w)
		},
	}
}

// bootstrapHunt starts the nodes apart from each other: one cluster must come of it, and some disks are lost on the way.
func bootstrapHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 5, For: 25 * time.Second, Net: lossy,
		Setup: func(w *testkit.World) {
			r := w.Rand("founding")
			for at := time.Duration(0); at < 6*time.Second; at += 200*time.Millisecond + time.Duration(r.Int64N(int64(2*time.Second))) {
				var left, right []int
				for id := 1; id <= 5; id++ {
					if r.IntN(2) == 0 {
						left = append(left, id)
					} else {
						right = append(right, id)
					}
				}
				w.At(at, func() { w.Net().ClearFaults(); w.Net().Partition(left, right) })
			}
			lost := 0
			w.On(testkit.Match{Kind: "turn", Actor: actors.NameBootstrap}, func(e testkit.Event) {
				if e.From != 0 && lost < 2 && r.IntN(60) == 0 {
					lost++
					w.At(w.Now(), func() { w.Node(e.Node).Wipe(); w.Node(e.Node).Restart() })
				}
			})
			w.At(8*time.Second, w.Net().ClearFaults)
			afterwards(w)
		},
	}
}

// lostDisksHunt cuts links between nodes that are connected but have not formed a cluster yet, and pauses some. Two of them lose their disks. The others reach each other
// again before the connections to these two time out.
func lostDisksHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 5, For: 25 * time.Second, Net: lossy,
		Setup: func(w *testkit.World) {
			noLostInitialVoters(w)
			r := w.Rand("lost disks")
			upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
			soonOrLate := func(d time.Duration) time.Duration { return upTo([]time.Duration{time.Second, d}[r.IntN(2)]) }
			at := upTo(300 * time.Millisecond)
			for a := 1; a <= 5; a++ {
				for b := 1; b < a; b++ {
					if r.IntN(2) == 0 {
						during := soonOrLate(10 * time.Second)
						w.At(at+upTo(200*time.Millisecond), func() { w.Net().CutFor(a, b, during); w.Net().CutFor(b, a, during) })
					}
				}
			}
			for i, k := range r.Perm(5) {
				n := w.Node(k + 1)
				switch {
				case i < 2:
					wiped := at + 200*time.Millisecond + upTo(2*time.Second)
					w.At(wiped, n.Wipe)
					w.At(wiped+soonOrLate(20*time.Second), n.Restart)
				case r.IntN(3) == 0:
					paused := upTo(12 * time.Second)
					w.At(at+upTo(400*time.Millisecond), func() { n.Pause(paused) })
				}
			}
			afterwards(w)
		},
	}
}

// noLostInitialVoters is an invariant: a cluster is formed only with disks that were in use a few seconds before. Another one may be lost, and its vote with it.
func noLostInitialVoters(w *testkit.World) {
	const limit = 5 * time.Second // that an answer counts
	lastUp, checked := make(map[actors.ID]time.Duration), make(map[string]bool)
	w.Invariant("bootstrap: no lost initial voters", func(v testkit.View) error {
		for _, n := range v.Nodes() {
			if n.Up() {
				lastUp[n.Disk().Identity().DirectoryID] = v.Now()
			}
			cluster := n.Disk().ClusterID()
			if cluster == "" || checked[cluster] {
				continue
			}
			checked[cluster] = true
			voters, err := initialVoters(n.Disk().Identity().InitialConfig)
			if err != nil {
				return fmt.Errorf("node %d: %w", n.ID(), err)
			}
			for _, voter := range voters {
				directory, _ := actors.IDFromBytes(voter.GetDirectoryId())
				if silent := v.Now() - lastUp[directory]; silent > limit {
					return fmt.Errorf("node %d formed a cluster with node %d, whose disk was last in use %v before", n.ID(), voter.GetNodeId(), silent)
				}
			}
		}
		return nil
	})
}

// forgerHunt has a member that speaks in its leader's name: it sends what the leader just sent once more, behind it, as one entry more.
func forgerHunt() testkit.Scenario {
	const forged = 1 // instance by which forgeries are told from the rest
	return testkit.Scenario{
		Nodes: 3, For: 10 * time.Second, Net: lossy,
		Setup: func(w *testkit.World) {
			w.Load(4, 10, 50)
			w.Linearizable(testkit.KVModel)
			r := w.Rand("forger")
			w.On(testkit.Match{Message: (*raftactor.Step)(nil)}, func(e testkit.Event) {
				step := e.Message.(*raftactor.Step)
				if e.From == 0 || step.GetInstance() == forged || r.IntN(20) > 0 {
					return
				}
				forger := w.Node(6 - e.Node - e.From)
				for _, m := range step.GetMessages() {
					if m.GetType() != raftpb.MsgApp || len(m.GetEntries()) == 0 {
						continue
					}
					last := m.GetEntries()[len(m.GetEntries())-1]
					forgery := &raftpb.Message{
						Type: m.Type, To: m.To, From: m.From, Term: m.Term, LogTerm: last.Term, Index: last.Index,
						Entries: []*raftpb.Entry{{Type: last.Type, Term: m.Term, Index: new(last.GetIndex() + 1), Data: last.Data}},
					}
					actors.Send(actors.Append, forger.System().Root, w.Node(e.Node).PID(e.Actor), &raftactor.Step{Instance: forged, Messages: []*raftpb.Message{forgery}})
				}
			})
			afterwards(w)
		},
	}
}

// liarHunt has a member that tells the others of another one what that never said, or no longer says: that it moved, that it is dead in a
// future which only its own word could bring, what it said first.
func liarHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 4, For: 30 * time.Second, Net: lossy,
		Setup: func(w *testkit.World) {
			victim, liar := w.Node(1), w.Node(4)
			w.Invariant("swim: members live where they say", func(v testkit.View) error {
				for _, by := range v.Nodes() {
					if m := v.Member(by, victim.NodeID()); m != nil && m.GetAddress() != victim.Address() {
						return fmt.Errorf("node %d sees node %d at %s, and it lives at %s", by.ID(), victim.ID(), m.GetAddress(), victim.Address())
					}
				}
				return nil
			})
			tell := func(u *wire.Update) {
				for i := 2; i < 4; i++ {
					w.Node(i).Deliver(liar, actors.NameSwim, stage.Gossip(u))
				}
			}
			var first, honest *wire.Record
			w.On(testkit.Match{Message: (*wire.Message)(nil)}, func(e testkit.Event) {
				self := e.Message.(*wire.Message).GetMismatch().GetRecord()
				if self.GetId() != victim.NodeID() {
					return
				}
				if first == nil {
					first = self
				}
				if honest != nil && self.GetIncarnation() > honest.GetIncarnation() { // the others don't know it yet, and hear it with another address
					moved := proto.CloneOf(self)
					moved.Address = liar.Address()
					tell(&wire.Update{State: uint32(membership.StateAlive), Record: moved})
				}
				honest = self
			})
			lie := func(change func(*wire.Update)) {
				if honest == nil {
					return
				}
				r := &wire.Record{
					Id: honest.GetId(), Directory: honest.GetDirectory(), Name: honest.GetName(), Generation: honest.GetGeneration(),
					Incarnation: honest.GetIncarnation() + 1000, Address: honest.GetAddress(), GossipAddress: honest.GetGossipAddress(),
					CertificateHash: honest.GetCertificateHash(), Signature: honest.GetSignature(),
				}
				u := &wire.Update{State: uint32(membership.StateAlive), Record: r}
				change(u)
				tell(u)
			}
			for at := 22 * time.Second; at < 30*time.Second; at += time.Second {
				ask := func() {
					victim.Deliver(liar, actors.NameSwim, &wire.Message{Body: &wire.Message_Ping{
						Ping: &wire.Ping{Seq: 1, Target: victim.NodeID(), Generation: 1}, // it answers with its record
					}})
				}
				w.At(at, ask)
				w.At(at+10*time.Millisecond, func() {
					// An accusation makes the victim say something newer.
					victim.Deliver(liar, actors.NameSwim, stage.Gossip(&wire.Update{
						State: uint32(membership.StateSuspect), Id: honest.GetId(), Generation: honest.GetGeneration(), Incarnation: honest.GetIncarnation(),
					}))
					ask()
				})
				w.At(at+500*time.Millisecond, func() {
					lie(func(u *wire.Update) { u.Record.Address = liar.Address() })
					lie(func(u *wire.Update) {
						u.State, u.Id, u.Generation, u.Incarnation, u.Record = uint32(membership.StateDead), u.Record.Id, u.Record.Generation, u.Record.Incarnation, nil
					})
					// An accusation makes the victim say something newer; what it said first comes once more.
					lie(func(u *wire.Update) {
						u.State, u.Id, u.Generation, u.Incarnation, u.Record = uint32(membership.StateSuspect), honest.Id, honest.Generation, honest.Incarnation, nil
					})
					lie(func(u *wire.Update) { u.Record = first })
				})
			}
			afterwards(w)
		},
	}
}

// electionsHunt has a topic on nodes that come and go, and somebody who sends commands for epochs that the partitions don't have.
func electionsHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 5, For: 40 * time.Second, Net: lossy,
		Chaos:     testkit.Plan{Crash: 5 * time.Second, Pause: 10 * time.Second, Partition: 15 * time.Second, Down: testkit.Dist{Min: 100 * time.Millisecond, Tail: 4 * time.Second, Max: 15 * time.Second}},
		Configure: func(_ int, cfg *node.Config) { cfg.Partitioning.FailoverGrace = 500 * time.Millisecond },
		Setup: func(w *testkit.World) {
			createTopic(w, "orders", 12)
			intrude(w)
			afterwards(w)
		},
	}
}

// removedHunt removes most of the initial voters from a Raft group of the app, deletes what they stored, and starts them again with the list of initial voters. They must
// wait until somebody adds them: together they could found the group a second time.
func removedHunt() testkit.Scenario {
	group := actors.RaftName(counterGroup)
	return testkit.Scenario{
		Nodes: 5, For: 5 * time.Second, Net: lossy, OnReady: spawnCounter,
		Setup: func(w *testkit.World) {
			stage.Formed(w)
			w.RunFor(2 * time.Second)
			stays, removed := w.Node(1), w.NodesWithout(w.Node(1))[:3]
			for _, n := range removed {
				remove := &consensus.ChangeMembership{Changes: []*consensus.Change{{Kind: consensus.ChangeRemove, Peer: n.Peer()}}}
				w.Await("the replica is removed", 20*time.Second, func(testkit.View) error {
					_, err := consensus.Reply[*consensus.MembershipChanged](stays.Ask(group, remove, 5*time.Second))
					return err
				})
				n.System().Root.Stop(n.System().NewLocalPID(group))
				w.RunFor(100 * time.Millisecond)
				hard := n.Disk().State(counterGroup).HardState
				vote := &raftpb.HardState{Term: new(hard.GetTerm()), Vote: new(hard.GetVote()), Commit: new(uint64(0))}
				_, err := n.Ask(actors.NameStore, &logstore.Write{GroupWrite: logstore.GroupWrite{Group: counterGroup, Remove: true, HardState: vote}}, time.Second)
				w.Require("its log is deleted", err == nil, "%v", err)
			}
			for _, n := range removed {
				spawnCounter(w, n)
			}
			w.RunFor(5 * time.Second)
			for _, n := range removed {
				s, err := consensus.Reply[*consensus.Status](n.Ask(group, &consensus.GetStatus{}, time.Second))
				w.Require("a removed replica stays away", err == nil && len(s.GetVoters()) == 0, "node %d is in a group again: %v, %v", n.ID(), s, err)
			}
		},
	}
}

// demotionsHunt demotes one voter after the other while a node is down. It looks at the voters rather than at the answer: a group that has given up its
// majority can't finish the change, and so never answers.
func demotionsHunt() testkit.Scenario {
	return testkit.Scenario{
		For: time.Second, Net: lossy, Vary: func(r *rand.Rand, s *testkit.Scenario) { s.Nodes = 3 + 2*r.IntN(2) },
		Setup: func(w *testkit.World) {
			leader := stage.Formed(w)
			others := w.NodesWithout(leader)
			others[0].Crash(testkit.KeepPageCache)
			w.RunFor(time.Second)
			var err error
			for _, n := range others[1:] {
				_, err = consensus.Reply[*consensus.MembershipChanged](leader.Ask(metaActor, &consensus.ChangeMembership{Changes: []*consensus.Change{stage.Demotion(n)}}, 5*time.Second))
				voters := len(leader.Status().GetVoters())
				w.Require("raft: a change keeps the quorum", voters > 2, "after the demotion of node %d there are %d voters, and one of them is down", n.ID(), voters)
			}
			w.Require("the last demotion is refused", errors.Is(err, consensus.ErrBusy), "%v", err)
			others[0].Restart()
			afterwards(w)
		},
	}
}

// durableHunt has durable actors whose leaders crash, pause and are cut off, while their replicas move. Disks stall, and then the groups refuse some of the proposals.
func durableHunt() testkit.Scenario {
	return testkit.Scenario{
		Nodes: 5, For: 15 * time.Second, Net: lossy,
		Chaos: testkit.Plan{
			Crash: 3 * time.Second, Pause: 2 * time.Second, Partition: 5 * time.Second, Streams: 4 * time.Second, Move: 2 * time.Second, Stall: 500 * time.Millisecond,
		},
		Limits:   node.Limits{Raft: func(c *raftactor.Config) { c.MaxPending = 2 }},
		Workload: testkit.Workload{Sums: 20, Keys: 6, Rate: 200},
	}
}

// timeoutsHunt cuts a node off for longer than its router waits, while it has requests on their way.
func timeoutsHunt() testkit.Scenario {
	return testkit.Scenario{
		For: 20 * time.Second, Net: lossy, Workload: testkit.Workload{Sums: 20, Keys: 6, Rate: 200},
		Setup: func(w *testkit.World) {
			alone := w.Node(1 + w.Rand("timeouts").IntN(3))
			w.After(8*time.Second, func() {
				for _, other := range w.NodesWithout(alone) {
					w.Net().CutFor(other.ID(), alone.ID(), 12*time.Second) // its requests still arrive
				}
			})
		},
	}
}

// outagesHunt has only those worlds of TestCoordination whose faults aim at leases.
func outagesHunt() testkit.Scenario {
	return testkit.Scenario{Vary: func(r *rand.Rand, s *testkit.Scenario) {
		varyCoordination(r, s)
		s.Workload = testkit.Workload{}
		aimAtLeases(s)
	}}
}

type initialVoter interface {
	GetNodeId() uint64
	GetDirectoryId() []byte
}

// initialVoters reads a stored initial configuration, whose Go type only the packages below node can import.
func initialVoters(stored []byte) (voters []initialVoter, _ error) {
	messageType, err := protoregistry.GlobalTypes.FindMessageByName("rivven.bootstrap.v1.Configuration")
	if err != nil {
		return nil, err
	}
	configuration := messageType.New()
	if err := proto.Unmarshal(stored, configuration.Interface()); err != nil {
		return nil, err
	}
	list := configuration.Get(messageType.Descriptor().Fields().ByName("voters")).List()
	for i := range list.Len() {
		voters = append(voters, list.Get(i).Message().Interface().(initialVoter))
	}
	return voters, nil
}
