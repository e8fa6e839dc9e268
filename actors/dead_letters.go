package actors

import (
	"reflect"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"
)

// The runtime has many harmless dead letters, such as the timers of actors that have stopped and the answers to asks
// that have timed out. They would bury the app's own, so they never reach the system's event stream.

// sortDeadLetters gives the system a process for dead letters that publishes on a private stream. From there the
// app's dead letters go on to the system's stream, whose subscribers log and answer them as before.
func sortDeadLetters(as *actor.ActorSystem) {
	private := &actor.ActorSystem{
		ProcessRegistry: as.ProcessRegistry,
		Extensions:      as.Extensions,
		Config:          as.Config,
		EventStream:     eventstream.NewEventStream(),
	}
	process := actor.NewDeadLetter(private)
	private.EventStream = eventstream.NewEventStream() // without the subscribers that NewDeadLetter has added
	private.EventStream.Subscribe(func(event any) {
		if letter, ok := event.(*actor.DeadLetterEvent); ok && isOfRuntime(letter) {
			endQuietly(as, letter)
		} else {
			as.EventStream.Publish(event)
		}
	})
	as.DeadLetter = process
}

// endQuietly does what protoactor's subscribers would do, except for logging.
func endQuietly(as *actor.ActorSystem, letter *actor.DeadLetterEvent) {
	if letter.Sender != nil {
		as.Root.Send(letter.Sender, &actor.DeadLetterResponse{})
		return
	}
	switch m := letter.Message.(type) {
	case *actor.Watch:
		watcher, _ := as.ProcessRegistry.Get(m.Watcher)
		watcher.SendSystemMessage(m.Watcher, &actor.Terminated{Who: letter.PID, Why: actor.TerminatedReason_NotFound})
	case interface{ Undelivered(*actor.ActorSystem) }: // it carries a message of the app
		m.Undelivered(as)
	}
}

// isOfRuntime reports whether the runtime has sent a dead letter, or was meant to get it.
func isOfRuntime(letter *actor.DeadLetterEvent) bool {
	id := letter.PID.GetId()
	if Reserved(id) {
		return true
	}
	switch m := letter.Message.(type) {
	case *actor.Watch:
		return Reserved(m.GetWatcher().GetId())
	case *actor.Unwatch:
		return Reserved(m.GetWatcher().GetId())
	case *actor.Terminated:
		return Reserved(m.GetWho().GetId())
	case *actor.Stop, *actor.PoisonPill: // an ordinary actor has stopped before its server told it to
		return strings.HasPrefix(id, "actors$")
	case *actor.DeadLetterResponse:
		return true
	}
	return hasRuntimeType(letter.Message)
}

var (
	// modulePath ends with a slash.
	modulePath = strings.TrimSuffix(reflect.TypeFor[System]().PkgPath(), "actors")
	// appFolders contain apps, although they are in this module.
	appFolders = []string{"node/examples/", "node/e2e", "testkit"}
)

func hasRuntimeType(message any) bool {
	t := reflect.TypeOf(message)
	if t == nil {
		return false
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Name() == "continuation" && t.PkgPath() == reflect.TypeFor[actor.PID]().PkgPath() { // of an Ask
		return true
	}
	path, isOurs := strings.CutPrefix(t.PkgPath(), modulePath)
	isApp := slices.ContainsFunc(appFolders, func(folder string) bool { return strings.HasPrefix(path, folder) })
	return isOurs && !isApp && !strings.HasSuffix(path, "_test")
}
