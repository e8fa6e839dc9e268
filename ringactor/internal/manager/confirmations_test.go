package manager

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// The replica has applied the topic, but its event hasn't reached the manager.
func TestConfirmedCopyHasAllThatWasCommitted(t *testing.T) {
	w := newWorld(t, 3, Config{})
	for _, n := range w.nodes {
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(2 * time.Second)
	var answer *nodeview.TopicsAnswer[metadata.State]
	other := w.node(2)
	client := other.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if a, ok := ctx.Message().(*nodeview.TopicsAnswer[metadata.State]); ok {
			answer = a
		}
	}))

	w.dropEvents = true
	w.ask(1, &partition.CreateTopic{Name: "t", Partitions: 1, ReplicationFactor: 3}, 100*time.Millisecond)
	other.system.Root.RequestWithCustomSender(other.ring, &nodeview.ConfirmTopics{Timeout: time.Second}, client)
	w.run(10 * time.Millisecond)
	if answer == nil || answer.Err != nil || answer.State.Topic("t") == nil {
		t.Errorf("got %+v", answer)
	}
}
