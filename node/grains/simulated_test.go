//go:build long

package grains_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	hello "github.com/asynkron/protoactor-go/protobuf/protoc-gen-go-grain/test/reenter"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/grains"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// lab has three workers, and a client from which the tests call.
type lab struct {
	*testkit.World
	app     *grains.App
	client  *testkit.Node
	cluster *cluster.Cluster // that of the client
	got     map[string][]int64
	calls   map[string]int
	selves  map[string]*actor.PID
}

// listener is a grain that doesn't block, because no actor of a simulation may.
type listener struct {
	greeter
	lab *lab
}

func (l listener) SayHello(
	r *hello.SayHelloRequest, respond func(*hello.SayHelloResponse), onError func(error), ctx cluster.GrainContext,
) error {
	l.lab.calls[r.GetName()]++
	l.lab.selves[ctx.Identity()] = ctx.Self()
	porter := hello.GetHelloGrainClient(ctx.Cluster(), "porter of "+ctx.Identity())
	future, err := porter.DoworkFuture(&hello.DoworkRequest{Name: r.GetName()})
	switch r.GetName() {
	case "silent":
		return nil
	case "subscribe":
		self := &cluster.SubscriberIdentity{Identity: &cluster.SubscriberIdentity_Pid{Pid: ctx.Self()}}
		future, err = ctx.Cluster().RequestFuture("news", cluster.TopicActorKind, &cluster.SubscribeRequest{Subscriber: self})
	}
	if err != nil {
		return err
	}
	ctx.ReenterAfter(future, func(answer any, err error) {
		if err != nil {
			onError(err)
			return
		}
		work, _ := answer.(*hello.DoworkResponse)
		respond(&hello.SayHelloResponse{Message: work.GetMessage()})
	})
	return nil
}

func (l listener) ReceiveDefault(ctx cluster.GrainContext) {
	l.lab.selves[ctx.Identity()] = ctx.Self()
	l.lab.note(ctx.Identity(), ctx)
}

func (l *lab) note(who string, ctx actor.Context) {
	if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
		l.got[who] = append(l.got[who], m.GetValue())
	}
}

func play(t *testing.T, script func(*lab), options ...ringactor.KindOption) {
	t.Helper()
	l := &lab{}
	app := grains.New(cluster.WithKinds(hello.NewHelloKind(func() hello.Hello { return listener{lab: l} }, 0)))
	testkit.Run(t, testkit.Scenario{
		Nodes: 4,
		For:   time.Millisecond,
		KindsOf: func(id int) []ringactor.Kind {
			if id == 4 {
				return nil
			}
			return app.Kinds(options...)
		},
		Configure: func(id int, cfg *node.Config) {
			cfg.Peers = cfg.Peers[:3]
			cfg.Raft.Profile = ""
			if id == 4 {
				cfg.Role = config.RoleClient
			}
		},
		Setup: func(w *testkit.World) {
			w.RunFor(15 * time.Second)
			*l = lab{World: w, app: app, client: w.Node(4), cluster: app.Cluster(w.Node(4))}
			l.got, l.calls, l.selves = map[string][]int64{}, map[string]int{}, map[string]*actor.PID{}
			script(l)
		},
	})
}

func (l *lab) sayHello(key, name string, options ...cluster.GrainCallOption) (string, error) {
	reply, err := hello.GetHelloGrainClient(l.cluster, key).SayHello(&hello.SayHelloRequest{Name: name}, options...)
	return reply.GetMessage(), err
}

// duringARollingRestart calls step again and again on the client, and returns how often.
func (l *lab) duringARollingRestart(step func(number int64)) (count int64) {
	isOver, hasEnded := false, false
	l.client.Go("caller", func(ctx context.Context, _ *node.Node) error {
		for ; !isOver && testkit.Sleep(ctx, 20*time.Millisecond) == nil; count++ {
			step(count)
		}
		hasEnded = true
		return nil
	})
	for _, n := range l.Nodes()[:3] {
		n.Leave(30 * time.Second)
		l.RunUntil(func() bool { return !n.Up() }, 30*time.Second)
		n.Restart()
		l.RunFor(12 * time.Second)
	}
	isOver = true
	l.RunUntil(func() bool { return hasEnded }, time.Minute)
	l.RunFor(time.Second)
	l.Require("the caller makes progress", count > 500, "%d calls", count)
	return count
}

func TestGeneratedClientSurvivesARollingRestart(t *testing.T) {
	play(t, func(l *lab) {
		l.duringARollingRestart(func(number int64) {
			key, name := fmt.Sprint("room-", number%24), fmt.Sprint("guest-", number)
			got, err := l.sayHello(key, name)
			l.Require("each call gets its answer", err == nil && got == "porter of "+key+" greets "+name, "%q, %v", got, err)
			l.Require("a grain gets a request once", l.calls[name] == 1, "%d times", l.calls[name])
		})
	})
}

// Several of protoactor's examples have their grains on one node, and call them from another.
func TestFirstCallWaitsForAKindOnOneNode(t *testing.T) {
	app := grains.New(cluster.WithKinds(hello.NewHelloKind(func() hello.Hello { return greeter{} }, 0)))
	testkit.Run(t, testkit.Scenario{
		For: time.Millisecond,
		KindsOf: func(id int) []ringactor.Kind {
			if id != 2 {
				return nil
			}
			return app.Kinds()
		},
		Setup: func(w *testkit.World) {
			reply, err := hello.GetHelloGrainClient(app.Cluster(w.Node(1)), "porter").Dowork(&hello.DoworkRequest{Name: "you"})
			w.Require("the first call is answered", reply.GetMessage() == "porter greets you", "%v, %v", reply, err)
		},
	})
}

func TestOnlyAttemptsWithoutAnEffectAreRepeated(t *testing.T) {
	play(t, func(l *lab) {
		_, err := l.sayHello("a", "silent", cluster.WithTimeout(time.Second), cluster.WithRetryCount(5))
		isOnce := errors.Is(err, ringactor.ErrUnknownOutcome) && l.calls["silent"] == 1
		l.Require("an unknown outcome isn't repeated", isOnce, "%d calls: %v", l.calls["silent"], err)

		l.client.Go("blocker", func(context.Context, *node.Node) error { // it fills the grain's limit of open requests
			_, _ = l.sayHello("b", "silent", cluster.WithTimeout(2*time.Second))
			return nil
		})
		l.RunFor(100 * time.Millisecond)
		retries := 0
		count := cluster.WithRetryAction(func(attempts int) int {
			retries++
			return attempts + 1
		})
		_, err = l.sayHello("b", "early", cluster.WithRetryCount(4), count)
		l.Require("the options limit the attempts", errors.Is(err, ringactor.ErrBusy) && retries == 3, "%d: %v", retries, err)
		_, err = l.sayHello("b", "patient", cluster.WithRetryCount(20), cluster.WithTimeout(time.Minute))
		l.Require("a refusal is repeated", err == nil && l.calls["patient"] == 1, "%v", err)
	}, ringactor.MailboxLimit(1))
}

func TestFutureFailsWithTheReason(t *testing.T) {
	play(t, func(l *lab) {
		future, err := l.cluster.RequestFuture("a", "Missing", wrapperspb.Bool(true))
		l.Require("a request is sent", err == nil, "%v", err)
		l.RunFor(time.Second)
		answer, err := future.Result()
		l.Require("a future fails with the reason", answer == nil && errors.Is(err, ringactor.ErrNotFound), "%v, %v", answer, err)
		_, err = l.cluster.Request("a", "Hello", "no protobuf")
		l.Require("a request needs a protobuf message", errors.Is(err, ringactor.ErrInvalid), "%v", err)
	})
}

func (l *lab) publish(number int64) {
	_, err := l.cluster.Publisher().Publish(context.Background(), "news", wrapperspb.Int64(number))
	l.Require("a message is published", err == nil, "%v", err)
}

func (l *lab) subscribeActor(on *testkit.Node, name string) *actor.PID {
	pid, errSpawn := on.Spawn(actor.PropsFromFunc(func(ctx actor.Context) { l.note(name, ctx) }), name)
	_, err := l.app.Cluster(on).SubscribeByPid("news", pid)
	l.Require("an actor subscribes", errSpawn == nil && err == nil, "%v, %v", errSpawn, err)
	return pid
}

func TestSubscriptionsSurviveARollingRestart(t *testing.T) {
	play(t, func(l *lab) {
		l.subscribeActor(l.client, "actor")
		_, errIdentity := l.cluster.SubscribeByClusterIdentity("news", cluster.NewClusterIdentity("by identity", "Hello"))
		_, errPID := l.sayHello("by its PID", "subscribe")
		l.Require("grains subscribe", errIdentity == nil && errPID == nil, "%v, %v", errIdentity, errPID)
		count := l.duringARollingRestart(l.publish)
		for _, who := range []string{"actor", "by identity", "by its PID"} {
			got := l.got[who]
			isWhole := int64(len(slices.Compact(slices.Clone(got)))) == count && len(got) == int(count) && slices.IsSorted(got)
			l.Require("a subscriber gets each message once, in order", isWhole, "%s has %d of %d", who, len(got), count)
		}
	})
}

func TestSubscriptionsEndWithTheirActors(t *testing.T) {
	play(t, func(l *lab) {
		left := l.subscribeActor(l.client, "unsubscribed")
		l.subscribeActor(l.Node(1), "restarted")
		_, errIdentity := l.cluster.SubscribeByClusterIdentity("news", cluster.NewClusterIdentity("by identity", "Hello"))
		_, errPID := l.sayHello("by its PID", "subscribe")
		l.publish(1)
		l.RunFor(time.Second)

		_, err := l.cluster.UnsubscribeByPid("news", left)
		l.Require("the calls succeed", errors.Join(errIdentity, errPID, err) == nil, "%v, %v, %v", errIdentity, errPID, err)
		for _, grain := range []string{"by identity", "by its PID"} {
			l.client.System().Root.Stop(l.selves[grain])
		}
		l.RunFor(time.Second)
		l.Node(1).Restart()
		l.RunFor(20 * time.Second)
		l.app.Cluster(l.Node(1))
		_, _ = l.Node(1).Spawn(actor.PropsFromFunc(func(ctx actor.Context) { l.note("its namesake", ctx) }), "restarted")
		l.publish(2)
		l.RunFor(time.Second)
		const want = "map[by identity:[1 2] by its PID:[1] restarted:[1] unsubscribed:[1]]"
		l.Require("only an identity outlives its actor", fmt.Sprint(l.got) == want, "%v", l.got)
	})
}

func TestTopologyFollowsTheMembers(t *testing.T) {
	play(t, func(l *lab) {
		var changes []string
		heard := map[int]int{}
		l.client.System().EventStream.Subscribe(func(event any) {
			if t, ok := event.(*cluster.ClusterTopology); ok {
				changes = append(changes, fmt.Sprint(len(t.GetMembers()), "+", len(t.GetJoined()), "-", len(t.GetLeft())))
			}
		})
		l.RunFor(time.Second)
		l.Node(2).Leave(time.Minute)
		l.RunFor(10 * time.Second)
		l.Node(2).Restart()
		l.RunFor(10 * time.Second)
		l.Require("each change is an event", slices.Equal(changes, []string{"3+3-0", "2+0-1", "3+1-0"}), "%v", changes)

		own := l.app.Cluster(l.Node(1))
		for _, n := range l.Nodes() {
			n.System().EventStream.Subscribe(func(event any) {
				if _, ok := event.(*wrapperspb.BoolValue); ok {
					heard[n.ID()]++
				}
			})
		}
		l.RunFor(time.Second)
		self := own.MemberList.Members().GetMemberById(own.ActorSystem.ID)
		l.Require("a node finds itself", self.HasKind("Hello") && self.Address() == l.Node(1).Address(), "%v", self)
		own.MemberList.BroadcastEvent(wrapperspb.Bool(true), false)
		l.RunFor(time.Second)
		l.Require("an event reaches the other members", fmt.Sprint(heard) == "map[2:1 3:1]", "%v", heard)
	})
}
