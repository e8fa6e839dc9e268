package nodeview_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// lab is a node whose membership actor is a stand-in.
type lab struct {
	*world.World
	system        *actors.System
	members       []*membership.Member
	subscriber    *actor.PID
	subscriptions int
}

func newLab(seed uint64) *lab {
	l := &lab{World: world.New(world.Config{Seed: seed}), members: []*membership.Member{member(1)}}
	l.system = l.NewHost("n1:1").Boot()
	return l
}

func member(id byte) *membership.Member {
	directory := actors.ID{id}
	return &membership.Member{NodeId: uint64(id), DirectoryId: directory[:], Address: "n:1"}
}

func (l *lab) startSource() *actor.PID {
	return l.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*membership.Subscribe); ok {
			l.subscriber = ctx.Sender()
			l.subscriptions++
			ctx.Respond(&membership.Snapshot{Members: l.members})
		}
	}, actors.Named("source")))
}

type listener struct {
	pid       *actor.PID
	view      membership.View
	addresses *nodeview.Addresses
	others    []any
}

func (l *lab) listen(follow func(actor.Context, *actor.PID)) *listener {
	got := &listener{}
	got.pid = l.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			follow(ctx, l.system.NewLocalPID("source"))
		case *nodeview.Members:
			got.view = m.View
		case *nodeview.Addresses:
			got.addresses = m
		default:
			got.others = append(got.others, m)
		}
	}))
	return got
}

func TestListenersShareOneView(t *testing.T) {
	l := newLab(1)
	a, b, replica := l.listen(nodeview.FollowMembers), l.listen(nodeview.FollowMembers), l.listen(nodeview.FollowAddresses)
	l.RunFor(time.Second)
	l.startSource()
	l.RunFor(time.Second)
	first, died := a.view, &membership.Died{Member: member(2)}
	l.system.Root.Send(l.subscriber, &membership.Joined{Member: member(2)})
	l.system.Root.Send(l.subscriber, died)
	l.RunFor(time.Second)
	if len(first) != 1 || a.view[2] != died.Member || reflect.ValueOf(a.view).Pointer() != reflect.ValueOf(b.view).Pointer() || l.subscriptions != 1 {
		t.Errorf("views %v, then %v and %v, from %d subscriptions", first, a.view, b.view, l.subscriptions)
	}
	second := actors.ReplicaID(actors.ID{2})
	if at, _ := replica.addresses.Of(second); at.Node != 2 || len(replica.others) != 1 || replica.others[0] != died {
		t.Errorf("the replica has the address %v and the messages %v", at, replica.others)
	}

	l.RunFor(30 * time.Second) // the next snapshot lacks member 2
	if _, known := replica.addresses.Of(second); known || len(a.view) != 1 {
		t.Errorf("a forgotten member is still known: %v", a.view)
	}
}

func TestViewFollowsTheNextSource(t *testing.T) {
	l := newLab(1)
	source, a := l.startSource(), l.listen(nodeview.FollowMembers)
	l.RunFor(time.Second)
	l.system.Root.Stop(source)
	l.RunFor(time.Second)
	l.members = append(l.members, member(2))
	l.startSource()
	l.RunFor(time.Second)
	if len(a.view) != 2 {
		t.Errorf("got %v, want both members", a.view)
	}
}

func TestKeeperStopsAfterItsLastListener(t *testing.T) {
	for seed := range uint64(100) { // in some orders, the second listener finds a keeper that is stopping
		l := newLab(seed)
		l.startSource()
		a := l.listen(nodeview.FollowMembers)
		l.RunFor(time.Second)
		l.system.Root.Stop(a.pid)
		b := l.listen(nodeview.FollowMembers)
		l.RunFor(3 * time.Second)
		l.system.Root.Stop(b.pid)
		l.RunFor(time.Second)
		if _, runs := l.system.ProcessRegistry.GetLocal(nodeview.Name("source")); runs || len(b.view) != 1 {
			t.Fatalf("seed %d: the keeper runs: %t, and the second listener has %v", seed, runs, b.view)
		}
	}
}
