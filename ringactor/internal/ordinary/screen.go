package ordinary

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// setAsidePause is how often a singleton that was stopped for crashing processes checks whether it may run again.
const setAsidePause = time.Minute

// admitSingleton asks the node's crash guard whether the singleton may start now. If not, it schedules another try.
func (ks *keyTable) admitSingleton(ctx actor.Context, k *key) bool {
	if ks.host.perPartition {
		// Only its start and its messages are screened. A process that is killed takes many such actors with it, and
		// trying each of them as a suspect would delay the others.
		return !ks.crashes.Paused()
	}
	var verdict crashes.Verdict
	ks.singletonRun.Close()
	ks.singletonRun, verdict = ks.crashes.Begin(crashes.Piece{Sort: crashes.Attempt, Kind: ks.id.Kind, Type: "the singleton"})
	switch verdict {
	case crashes.Wait:
		ks.tenure.getToken(ctx, crashes.AskAgain)
	case crashes.Suspected:
		ks.dropWaiting(k, "the singleton was set aside, because processes keep dying while it runs")
		ks.tenure.getToken(ctx, setAsidePause)
	}
	return verdict == crashes.Proceed
}

// admitStart asks the node's crash guard whether a key's actor may start, because it may load a state
// that crashes the process.
func (ks *keyTable) admitStart(a *activation) error {
	if ks.host.singleton && !ks.host.perPartition || !ks.crashes.ScreensTurns() {
		return nil
	}
	var verdict crashes.Verdict
	a.run, verdict = ks.crashes.Begin(crashes.Piece{Sort: crashes.Turn, Kind: ks.id.Kind, Key: a.identity.screenedKey(), Type: "the start of an actor"})
	if verdict != crashes.Proceed {
		return errors.New("processes have died while it started")
	}
	return nil
}

// admit asks the node's crash guard whether the actor may handle a message. It runs in the actor's turn. No router
// sends a message twice, but a client may.
func (a *activation) admit(m *message) *partition.Failed {
	a.run.Close() // a middleware may have kept the last message from the actor
	a.run = nil
	if !a.crashes.ScreensTurns() {
		return nil
	}
	var verdict crashes.Verdict
	a.run, verdict = a.crashes.Begin(crashes.Piece{
		Sort:    crashes.Turn,
		Kind:    a.identity.Kind,
		Key:     a.identity.screenedKey(),
		Type:    string(m.content.packed().MessageName()),
		Content: m.content.value,
	})
	switch verdict {
	case crashes.Proceed:
		return nil
	case crashes.SetAside, crashes.Suspected:
		return failed(partition.CodePanicked, "this message was set aside, because processes keep dying while they handle it")
	}
	return busy("the node is trying other work that may have ended its process")
}

// screenedKey keeps the crashes of one partition's actor from counting against the others.
func (id *Identity) screenedKey() string {
	if id.Partitions > 0 {
		return keymap.NumberedKey(id.Partition)
	}
	return id.Key
}
