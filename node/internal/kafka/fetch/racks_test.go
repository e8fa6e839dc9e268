package fetch

import (
	"context"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// withoutLogs is a node on which each call for a log fails.
type withoutLogs struct{ system *actor.ActorSystem }

func (n withoutLogs) System() *actor.ActorSystem { return n.system }

func TestALeaderThatIsTooSlowStillNamesTheReplica(t *testing.T) {
	const replica, none = 2, -1
	system := actor.NewActorSystem()
	t.Cleanup(system.Shutdown)
	f := &fetchRequest{Handlers: &Handlers{Logs: topiclog.NewClient(withoutLogs{system})}}
	named := func(ctx context.Context) int32 {
		s := &slot{answer: &kmsg.FetchResponseTopicPartition{PreferredReadReplica: none}}
		f.sendTo(ctx, s, replica)
		return s.answer.PreferredReadReplica
	}

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if got := named(expired); got != replica {
		t.Errorf("after a timeout the consumer is sent to %d, want %d", got, replica)
	}
	if got := named(t.Context()); got != none {
		t.Errorf("after another error the consumer is sent to %d, so it doesn't get that error", got)
	}
}
