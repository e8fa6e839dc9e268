package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// Whichever of the two is told of a command first, the other one must still do its part.
func TestRecorderAndCoordinatorShareOneHistory(t *testing.T) {
	w := world.New(world.Config{Seed: 1})
	t.Cleanup(w.Close)
	system := w.NewHost("n1:1").Boot()
	meta := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*consensus.Subscribe); ok {
			ctx.Respond(&consensus.Subscribed{Self: &consensus.Peer{Replica: 1}})
			ctx.Respond(&consensus.LeaderChanged{Leader: &consensus.Peer{Replica: 2}})
		}
	}))
	history := events.NewHistory(system.Env(), system.Metrics())
	recorder := system.Root.Spawn(events.Props(history, events.Config{NodeID: 1, Meta: meta}))
	coordinator := system.Root.Spawn(Props(Config{Meta: meta, ClusterID: "c", History: history.Config}))
	var woken []string
	watcher := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*answer); ok {
			changes, _ := m.value.(coordapi.Changes[coord.Update])
			for _, update := range changes.Updates {
				woken = append(woken, fmt.Sprint(update.Changes[0].Key, "@", update.Revision))
			}
		}
	}))
	w.RunFor(time.Millisecond)
	before := history.Events.Last()

	machine := metadata.New()
	for i, order := range [][]*actor.PID{{recorder, coordinator}, {coordinator, recorder}} {
		system.Root.RequestWithCustomSender(coordinator, &call{request: coordapi.ChangesRequest{After: uint64(i), Wait: coordapi.MaxWait}}, watcher)
		entry := consensus.Entry{Index: uint64(i + 1), Command: &metadata.SetConfig{Key: "k"}}
		result, err := machine.Apply(entry)
		for _, to := range order {
			w.RunFor(time.Millisecond)
			system.Root.Send(to, &consensus.Applied{Entry: entry, Result: result, Err: err, State: machine.(consensus.Viewer).View()})
		}
		w.RunFor(time.Millisecond)
	}
	if got := fmt.Sprint(woken); got != "[k@1 k@2]" {
		t.Errorf("the watches got %s", got)
	}
	if revisions := history.Config.Read(0, 9).Values; len(revisions) != 2 {
		t.Errorf("the history has %v", revisions)
	}
	if recorded := history.Events.Read(before, 9).Values; len(recorded) != 2 {
		t.Errorf("the events are %v", recorded)
	}
}
