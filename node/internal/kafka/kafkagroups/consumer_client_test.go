package kafkagroups_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// mockKind lets one function receive what is sent to any key of a kind.
func mockKind(system *actor.ActorSystem, kind string, receive actor.ReceiveFunc) {
	mock := system.Root.Spawn(actor.PropsFromFunc(receive))
	process, _ := system.ProcessRegistry.Get(mock)
	system.ProcessRegistry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) {
		return process, pid.Address == actors.KindAddressPrefix+kind
	})
}

// librdkafka gives a heartbeat up after one interval, which may be a second.
func TestConsumerHeartbeatDoesNotWaitForASilentTracker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := live.NewSystem().ActorSystem
		renewals := make(chan string, 1)
		mockKind(system, kafkagroups.KeeperName, func(ctx actor.Context) {
			if renew, ok := called[*groupspb.Renew](ctx); ok {
				renewals <- renew.Member
			}
		})
		mockKind(system, kafkagroups.KindName, func(ctx actor.Context) {
			if heartbeat, ok := called[*groupspb.ConsumerHeartbeat](ctx); ok {
				ctx.Respond(&groupspb.Answer{Generation: heartbeat.Caller.Generation})
			}
		})

		began := time.Now()
		heartbeat := &groupspb.ConsumerHeartbeat{Caller: &groupspb.Caller{Member: "ann", Generation: 7}}
		answer, err := kafkagroups.NewClient(system).ConsumerHeartbeat(t.Context(), "readers", heartbeat, nil)
		if err != nil || answer.Generation != 7 {
			t.Fatalf("the answer is %v, with the error %v", answer, err)
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the heartbeat has waited for %v of virtual time", waited)
		}
		if member := <-renewals; member != "ann" {
			t.Errorf("the tracker was asked to renew the session of %q", member)
		}
		<-time.After(time.Minute) // the renewal gives up
	})
}

// called returns the content of the present message, if that is a call with an M.
func called[M proto.Message](ctx actor.Context) (message M, ok bool) {
	if call, isCall := ctx.Message().(*ringactor.Call); isCall {
		message, ok = call.Message.(M)
	}
	return message, ok
}
