package events_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// lab is a recorder in virtual time, with a real state machine of the metadata.
type lab struct {
	t        *testing.T
	w        *world.World
	system   *actors.System
	history  *events.History
	recorder *actor.PID
	follower *actor.PID // who has subscribed to the membership
	machine  consensus.Machine
	index    uint64
	read     uint64 // position in the history
}

func newLab(t *testing.T, replayed uint64) *lab {
	t.Helper()
	l := &lab{t: t, w: world.New(world.Config{Seed: 1}), machine: metadata.New()}
	system := l.w.NewHost("n1:1").Boot()
	l.system = system
	l.history = events.NewHistory(system.Env(), system.Metrics())
	silent := actor.PropsFromFunc(func(actor.Context) {})
	meta, err := system.Root.SpawnNamed(silent, actors.RaftName(actors.GroupMeta))
	if err != nil {
		t.Fatal(err)
	}
	swim := actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*membership.Subscribe); ok {
			l.follower = ctx.Sender()
		}
	})
	l.recorder = system.Root.Spawn(events.Props(l.history, events.Config{NodeID: 1, Meta: meta, Membership: system.Root.Spawn(swim), Replayed: replayed}))
	l.w.RunFor(time.Millisecond)
	return l
}

func (l *lab) send(messages ...any) {
	for _, m := range messages {
		switch m.(type) {
		case *membership.Snapshot, *membership.Conflict, interface{ GetMember() *membership.Member }:
			l.system.Root.Send(l.follower, m)
		default:
			l.system.Root.Send(l.recorder, m)
		}
	}
	l.w.RunFor(time.Millisecond)
}

// apply runs a command and sends its event.
func (l *lab) apply(command proto.Message) *consensus.Applied {
	l.t.Helper()
	l.index++
	entry := consensus.Entry{Index: l.index, Command: command}
	result, err := l.machine.Apply(entry)
	applied := &consensus.Applied{Entry: entry, Result: result, Err: err, State: l.machine.(consensus.Viewer).View()}
	l.send(applied)
	return applied
}

// expect compares the events since the last call, as "type: message".
func (l *lab) expect(want ...string) {
	l.t.Helper()
	page := l.history.Events.Read(l.read, 100)
	l.read = page.Last
	var got []string
	for _, e := range page.Values {
		got = append(got, fmt.Sprintf("%s: %s", e.Type, e.Message))
	}
	if !slices.Equal(got, want) {
		l.t.Errorf("got\n  %s\nwant\n  %s", strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

func member(id uint64, state membership.State, generation uint64) *membership.Member {
	return &membership.Member{NodeId: id, Name: fmt.Sprint("node", id), State: state, Generation: generation}
}

func TestMembersAreCompared(t *testing.T) {
	l := newLab(t, 0)
	l.send(&membership.Snapshot{Members: []*membership.Member{member(1, membership.StateAlive, 1)}})
	l.expect("member_joined: node 1 (node1) is alive")
	l.send(&membership.Joined{Member: member(2, membership.StateAlive, 5)}, &membership.Suspected{Member: member(2, membership.StateSuspect, 5)},
		&membership.Recovered{Member: member(2, membership.StateAlive, 5)}, &membership.Updated{Member: member(2, membership.StateAlive, 5)})
	l.expect("member_joined: node 2 (node2) is alive", "member_suspected: node 2 (node2) does not answer and is suspected",
		"member_recovered: node 2 (node2) is alive again")
	// A subscriber that was too slow gets a snapshot instead of the events.
	l.send(&membership.Snapshot{Members: []*membership.Member{member(1, membership.StateAlive, 1), member(2, membership.StateDead, 5), member(3, membership.StateLeft, 1)}})
	l.expect("member_died: node 2 (node2) is dead", "member_left: node 3 (node3) has left")
	l.send(&membership.Joined{Member: member(2, membership.StateAlive, 6)}, &membership.Conflict{NodeId: 2, KeptAddress: "a:1", RefusedAddress: "b:1"})
	l.expect("member_joined: node 2 (node2) is alive", "member_conflict: node 2 at b:1 is refused: a:1 has the same node id")
}

func TestLeadersOfAllGroups(t *testing.T) {
	l := newLab(t, 0)
	leader := &consensus.Peer{NodeId: 2, Replica: 20}
	meta := &consensus.LeaderChanged{Group: actors.GroupMeta, Term: 3, Leader: leader}
	l.send(meta, meta)                 // a renewed subscription begins with the leader
	l.system.EventStream.Publish(meta) // the same event
	l.system.EventStream.Publish(&consensus.LeaderChanged{Group: "cart.7.3", Term: 4, Leader: leader})
	l.system.EventStream.Publish(&consensus.LeaderChanged{Group: "cart.7.3", Term: 5})
	l.system.EventStream.Publish(&remote.PeerRefusedEvent{NodeID: 4, RemoteAddress: "d:1", Reason: "its certificate has expired"})
	l.w.RunFor(time.Millisecond)
	l.expect("leader_elected: node 2 leads group meta", "leader_elected: node 2 leads cart/3", "leader_lost: cart/3 has no leader in term 5",
		"peer_refused: this node refused node 4 at d:1: its certificate has expired")
}

func TestCommandsOfTheMetadata(t *testing.T) {
	l := newLab(t, 3)
	for id := uint64(1); id <= 3; id++ { // not news: applied before the node started
		l.apply(&metadata.RegisterNode{Node: &metadata.Node{NodeId: id, Replica: id * 10, Name: "n", Address: "a:1", Weight: 1, Generation: 1, FeatureLevel: 2}})
	}
	replicas := func(ids ...uint64) *metadata.KindReplicas {
		out := &metadata.KindReplicas{}
		for _, id := range ids {
			out.Replicas = append(out.Replicas, &metadata.KindReplica{NodeId: id, Replica: id * 10})
		}
		return out
	}
	l.apply(&metadata.CreateKind{Name: "cart", Type: metadata.KindDurable, ReplicationFactor: 2, Partitions: []*metadata.KindReplicas{replicas(1, 2)}})
	kind := l.index
	l.apply(&metadata.SettleKindPartition{Kind: "cart", Id: kind, Version: 1})
	drain := true
	l.apply(&metadata.UpdateNode{NodeId: 2, Generation: 1, Drain: &drain})
	l.apply(&metadata.MoveKindPartition{Kind: "cart", Id: kind, Version: 1, Replicas: replicas(1, 3).GetReplicas(), Reason: "node drains"})
	l.apply(&metadata.MoveKindPartition{Kind: "cart", Id: kind, Version: 1}) // refused
	l.expect("kind_created: kind cart is created with 1 partition", "move_finished: cart/0 is on nodes [1 2]", "drain_started: node 2 drains: its replicas move to other nodes",
		"move_started: cart/0 moves to nodes [1 3]: node drains")

	topic := &metadata.CreateTopic{Name: "orders", Id: []byte("0123456789abcdef"), ReplicationFactor: 1, MinIsr: 1}
	batch := &metadata.Batch{}
	for p := range uint32(maxPerCommand + 4) {
		topic.Assignments = append(topic.Assignments, &metadata.Assignment{Partition: p, Replicas: []uint64{1}, Leader: 1})
		batch.Commands = append(batch.Commands, consensus.Pack(&metadata.UpdatePartitionLeader{Topic: "orders", Partition: p, LeaderEpoch: 1, PartitionEpoch: 1,
			Leader: &metadata.NodeGeneration{NodeId: 1, Generation: 1}, Isr: []uint64{1}}))
	}
	l.apply(topic)
	l.expect("topic_created: topic orders is created with 20 partitions")
	if applied := l.apply(batch); applied.Err != nil {
		t.Fatal(applied.Err)
	}
	page := l.history.Events.Read(l.read, 100)
	if l.read = page.Last; len(page.Values) != maxPerCommand+1 || page.Values[maxPerCommand].Message != "new leaders of further partitions: 4" {
		t.Errorf("%d events: %+v", len(page.Values), page.Values)
	}
	l.apply(&metadata.DeleteTopic{Name: "orders"})
	l.apply(&metadata.SetConfig{Key: "cluster$blocked/3", Value: []byte("stolen")})
	l.apply(&metadata.SetConfig{Key: "cluster$blocked/3", Delete: true})
	l.apply(&metadata.SetConfig{Key: "cluster$backup/schedule", Value: []byte("{}")})
	l.expect("topic_deleted: topic orders is deleted", "node_blocked: node 3 is blocked: stolen", "node_unblocked: node 3 may join again")
}

const maxPerCommand = 16

// A group that restarts applies its log again. A snapshot that is newer than the log leaves a gap.
func TestConfigurationChangesByRevision(t *testing.T) {
	l := newLab(t, 0)
	l.send(&consensus.Subscribed{Applied: 0})
	first := l.apply(&metadata.SetConfig{Key: "a", Value: []byte("1")})
	batch := &metadata.Batch{Commands: []*anypb.Any{consensus.Pack(&metadata.SetConfig{Key: "a", Value: []byte("2")}), consensus.Pack(&metadata.SetConfig{Key: "b", Delete: true}),
		consensus.Pack(&metadata.SetConfig{Key: "a", Delete: true})}}
	second := l.apply(batch)
	l.expect("config_changed: key a is set", "config_changed: key a is set", "config_deleted: key a is deleted")
	l.send(&consensus.Restored{Index: 1}, first, second)
	l.expect()
	page := l.history.Config.Read(0, 9)
	if got := fmt.Sprint(page.Values); got != "[[{put a [49] 1 0 }] [{put a [50] 2 0 } {delete a [] 2 0 }]]" {
		t.Error(got)
	}
	l.send(&consensus.Restored{Index: 9})
	l.expect("reset: this node was behind and received a snapshot of the metadata: changes before it are not listed")
	if page = l.history.Config.Read(2, 9); !page.Lost || page.Last != 9 {
		t.Errorf("%+v", page)
	}
}

func TestResume(t *testing.T) {
	l := newLab(t, 0)
	for range 3 {
		l.history.Record(client.Event{Type: client.EventNodeReady})
		l.w.RunFor(time.Second)
	}
	all := l.history.Events.Read(0, 9).Values
	if position, complete, err := l.history.Resume(all[1].ID); position != 2 || !complete || err != nil {
		t.Error(position, complete, err)
	}
	// The history of another node continues at the time of the event.
	other := events.NewHistory(l.system.Env(), l.system.Metrics())
	if position, complete, err := other.Resume(all[2].ID); position != 0 || complete || err != nil {
		t.Error(position, complete, err)
	}
	foreign := strings.Replace(all[1].ID, strings.Split(all[1].ID, "-")[1], "00000000", 1)
	if position, complete, err := l.history.Resume(foreign); position != 2 || complete || err != nil {
		t.Error(position, complete, err)
	}
	for _, id := range []string{"", "1", "x-y-z", "1-2-x", "-1-a-1"} {
		if _, _, err := l.history.Resume(id); err == nil {
			t.Errorf("%q is taken", id)
		}
	}
}
