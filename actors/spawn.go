package actors

import (
	"log/slog"
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// Named gives an actor a fixed id, whatever its parent is, so that other nodes find it. protoactor itself would name a child parent/child. Named includes [Gated].
func Named(id string) actor.PropsOption {
	return actor.WithSpawnFunc(func(as *actor.ActorSystem, _ string, props *actor.Props, parent actor.SpawnerContext) (*actor.PID, error) {
		return spawn(as, id, props, parent)
	})
}

// Gated gives an actor and all its descendants a mailbox that keeps messages that arrive while the actor is being spawned.
func Gated() actor.PropsOption { return actor.WithSpawnFunc(spawn) }

// spawn calls protoactor's own spawner. The next middleware would replace the parent, and so lose the guardian.
func spawn(as *actor.ActorSystem, id string, props *actor.Props, parent actor.SpawnerContext) (*actor.PID, error) {
	// DefaultSpawner would find out only after it has run the producer.
	if _, taken := as.ProcessRegistry.GetLocal(id); taken {
		return as.NewLocalPID(id), actor.ErrNameExists
	}
	return actor.DefaultSpawner(as, id, inherit(as, props), parent)
}

// inherit returns a copy of props with a gated mailbox, and with the middleware that does the same for children.
func inherit(as *actor.ActorSystem, props *actor.Props) *actor.Props {
	s, ok := From(as)
	if !ok {
		s = &System{}
	}
	opts := []actor.PropsOption{
		actor.WithMailbox(gated(s.mailboxFor(props))),
		actor.WithSpawnMiddleware(s.middleware),
	}
	if d := s.dispatcherFor(props); d != nil {
		opts = append(opts, actor.WithDispatcher(d))
	}
	return props.Clone(opts...)
}

func (s *System) middleware(next actor.SpawnFunc) actor.SpawnFunc {
	return func(as *actor.ActorSystem, id string, props *actor.Props, parent actor.SpawnerContext) (*actor.PID, error) {
		if hasSpawner(props) {
			return next(as, id, inherit(as, props), parent)
		}
		return spawn(as, id, props, parent)
	}
}

func (s *System) mailboxFor(props *actor.Props) actor.MailboxProducer {
	if s.mailbox != nil {
		return s.mailbox
	}
	if own := mailboxOf(props); own != nil {
		return own
	}
	if s.defaultMailbox != nil {
		return s.defaultMailbox
	}
	return actor.Unbounded()
}

func (s *System) dispatcherFor(props *actor.Props) actor.Dispatcher {
	if s.dispatcher == nil && !hasDispatcher(props) {
		return s.defaultDispatcher
	}
	return s.dispatcher
}

// protoactor has no accessors for the fields that the following functions read. Its version is pinned, and a test fails where the fields don't exist.
func mailboxOf(props *actor.Props) actor.MailboxProducer {
	field := reflect.ValueOf(props).Elem().FieldByName("mailboxProducer")
	return *(*actor.MailboxProducer)(unsafe.Pointer(field.UnsafeAddr()))
}

func hasDispatcher(props *actor.Props) bool {
	return !reflect.ValueOf(props).Elem().FieldByName("dispatcher").IsNil()
}

func hasSpawner(props *actor.Props) bool {
	return !reflect.ValueOf(props).Elem().FieldByName("spawner").IsNil()
}

// mailboxOfProcess returns an actor's mailbox, which is a gate for a gated actor.
func mailboxOfProcess(process *actor.ActorProcess) actor.Mailbox {
	field := reflect.ValueOf(process).Elem().FieldByName("mailbox")
	return *(*actor.Mailbox)(unsafe.Pointer(field.UnsafeAddr()))
}

// SetProtoactorLogger replaces the logger that protoactor itself writes to, and that actors get from their context. No
// actor of the system may log at the same time.
func SetProtoactorLogger(as *actor.ActorSystem, log *slog.Logger) {
	if as.Logger() != log {
		field := reflect.ValueOf(as).Elem().FieldByName("logger")
		*(**slog.Logger)(unsafe.Pointer(field.UnsafeAddr())) = log
	}
}

// forgetStopped makes the PID of a stopped actor drop the process that it has cached, as the next message to it would.
// A parent keeps the PIDs of its former children in the spare part of a slice, and with them all their memory.
func forgetStopped(pid *actor.PID) {
	if pid == nil {
		return
	}
	field := reflect.ValueOf(pid).Elem().FieldByName("p")
	cache := (*atomic.Pointer[actor.Process])(unsafe.Pointer(field.UnsafeAddr()))
	if process := cache.Load(); process != nil {
		if _, isLocal := (*process).(*actor.ActorProcess); isLocal {
			cache.Store(nil)
		}
	}
}
