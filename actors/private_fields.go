package actors

import (
	"cmp"
	"fmt"
	"log/slog"
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// The version of protoactor-go in our go.mod. An app's own go.mod may select a later one.
const (
	protoactorModule  = "github.com/asynkron/protoactor-go"
	protoactorVersion = "v0.0.0-20240822202345-3c0e61ca19c9"
)

// privateField is a field of type F in protoactor's struct S, for which protoactor has no accessor.
type privateField[S, F any] struct {
	offset uintptr
	err    error // not nil if S has no such field
}

var (
	propsMailbox    = findField[actor.Props, actor.MailboxProducer]("mailboxProducer")
	propsDispatcher = findField[actor.Props, actor.Dispatcher]("dispatcher")
	propsSpawner    = findField[actor.Props, actor.SpawnFunc]("spawner")
	propsReceivers  = findField[actor.Props, []actor.ReceiverMiddleware]("receiverMiddleware")
	processMailbox  = findField[actor.ActorProcess, actor.Mailbox]("mailbox")
	pidProcess      = findField[actor.PID, *actor.Process]("p")
	systemLogger    = findField[actor.ActorSystem, *slog.Logger]("logger")

	errProtoactor = cmp.Or(propsMailbox.err, propsDispatcher.err, propsSpawner.err, propsReceivers.err, processMailbox.err, pidProcess.err, systemLogger.err)
)

// CheckProtoactor returns an error if the program was built with a version of protoactor-go that lacks
// a private field that this package reads. The error names the version to use. Starting a node or a
// remote and spawning a gated actor fail with the same error, so apps don't need to call it.
func CheckProtoactor() error { return errProtoactor }

func findField[S, F any](name string) privateField[S, F] {
	owner, want := reflect.TypeFor[S](), reflect.TypeFor[F]()
	for field := range owner.Fields() {
		if field.Name == name && field.Type == want {
			return privateField[S, F]{offset: field.Offset}
		}
	}
	return privateField[S, F]{err: fmt.Errorf(
		"this version of protoactor-go is not supported, because %v has no field %s of type %v: run \"go get %s@%s\" and build again",
		owner, name, want, protoactorModule, protoactorVersion)}
}

func (f privateField[S, F]) in(s *S) *F {
	if f.err != nil {
		panic(f.err) // the offset would point to another field
	}
	return (*F)(unsafe.Add(unsafe.Pointer(s), f.offset))
}

func mailboxOf(props *actor.Props) actor.MailboxProducer { return *propsMailbox.in(props) }

func hasDispatcher(props *actor.Props) bool { return *propsDispatcher.in(props) != nil }

func hasSpawner(props *actor.Props) bool { return *propsSpawner.in(props) != nil }

// Outermost adds a receiver middleware that runs around those that the props already have. Apps don't need it.
func Outermost(middleware actor.ReceiverMiddleware) actor.PropsOption {
	return func(props *actor.Props) {
		list := propsReceivers.in(props)
		inner := *list
		*list = []actor.ReceiverMiddleware{middleware}
		actor.WithReceiverMiddleware(inner...)(props)
	}
}

// mailboxOfProcess returns an actor's mailbox, which is a gate for a gated actor.
func mailboxOfProcess(process *actor.ActorProcess) actor.Mailbox { return *processMailbox.in(process) }

// SetProtoactorLogger replaces the logger that protoactor itself writes to, and that actors get from their context. No
// actor of the system may log at the same time.
func SetProtoactorLogger(as *actor.ActorSystem, log *slog.Logger) {
	if as.Logger() != log {
		*systemLogger.in(as) = log
	}
}

// WithProcess makes a new PID send to a process of the caller's choice, and returns that PID. Its copies and other nodes
// still look the actor up by its id. Apps don't need it.
func WithProcess(pid *actor.PID, process actor.Process) *actor.PID {
	*pidProcess.in(pid) = &process
	return pid
}

// forgetStopped makes the PID of a stopped actor drop the process that it has cached, as the next message to it would.
// A parent keeps the PIDs of its former children in the spare part of a slice, and with them all their memory.
func forgetStopped(pid *actor.PID) {
	if pid == nil {
		return
	}
	cache := (*atomic.Pointer[actor.Process])(unsafe.Pointer(pidProcess.in(pid)))
	if process := cache.Load(); process != nil {
		if _, isLocal := (*process).(*actor.ActorProcess); isLocal {
			cache.Store(nil)
		}
	}
}
