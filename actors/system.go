package actors

import (
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
	"go.uber.org/zap"
	"go.uber.org/zap/exp/zapslog"
)

// System is a protoactor system with an environment, a logger, metrics and gated mailboxes. It is stored in the protoactor system as an extension; [From] returns it.
type System struct {
	*actor.ActorSystem
	env               Env
	log               setting[*zap.Logger]
	metrics           setting[Metrics]
	tracer            setting[Tracer]
	mailbox           actor.MailboxProducer
	defaultMailbox    setting[actor.MailboxProducer]
	dispatcher        actor.Dispatcher
	defaultDispatcher actor.Dispatcher
}

// setting is a value that a restarted node replaces while the app's actors read it.
type setting[T any] struct{ current atomic.Pointer[T] }

func (s *setting[T]) set(value T) { s.current.Store(&value) }

func (s *setting[T]) get() (value T) {
	if current := s.current.Load(); current != nil {
		return *current
	}
	return value
}

// Option configures a System.
type Option func(*System)

// WithLogger sets the logger. By default [Install] takes the actor system's own, and [NewSystem] logs nothing.
func WithLogger(log *zap.Logger) Option { return func(s *System) { s.log.set(log) } }

// WithMetrics sets the metrics; the default is [NoMetrics].
func WithMetrics(m Metrics) Option {
	return func(s *System) {
		s.metrics.set(m)
		failures(m)
	}
}

// WithTracer sets what records the traces of requests; the default is [NoTracer].
func WithTracer(t Tracer) Option { return func(s *System) { s.tracer.set(t) } }

// WithMailbox sets the mailbox of all actors, even of those whose Props name another. A simulation uses it to schedule every message.
func WithMailbox(p actor.MailboxProducer) Option { return func(s *System) { s.mailbox = p } }

// WithDefaultMailbox sets the mailbox of the actors whose Props name none.
func WithDefaultMailbox(p actor.MailboxProducer) Option {
	return func(s *System) { s.defaultMailbox.set(p) }
}

// WithDispatcher sets the dispatcher of all actors, even of those whose Props name another.
func WithDispatcher(d actor.Dispatcher) Option { return func(s *System) { s.dispatcher = d } }

// WithDefaultDispatcher sets the dispatcher of the actors whose Props name none. If it is given more than once, the first one counts.
func WithDefaultDispatcher(d actor.Dispatcher) Option {
	return func(s *System) {
		if s.defaultDispatcher == nil {
			s.defaultDispatcher = d
		}
	}
}

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (s *System) ExtensionID() extensions.ExtensionID { return extensionID }

// NewSystem creates an actor system. All its actors have a gated mailbox and the environment env, and protoactor logs to the system's logger.
func NewSystem(env Env, opts ...Option) *System {
	settings := newSettings(env, opts)
	if settings.Log() == nil {
		settings.log.set(zap.NewNop())
	}
	as := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(zapslog.NewHandler(settings.Log().Named("actor").Core(), zapslog.WithName("actor")))
	}))
	ShrinkRegistry(as)
	s := install(as, settings)
	as.Root.WithSpawnMiddleware(s.middleware)
	return s
}

// registryMaps is how many maps the registry of processes consists of. Each has 32 locks. protoactor makes 1,024 of them, which take 3 MB.
const registryMaps = 16

// ShrinkRegistry saves the memory of unnecessary maps in a protoactor system that is new: it does nothing if there are actors. Call it before other goroutines use the
// system. [NewSystem] does it.
func ShrinkRegistry(as *actor.ActorSystem) {
	registry := as.ProcessRegistry.LocalPIDs
	all, count := registry.LocalPIDs, 0
	for _, m := range all {
		count += m.Count()
	}
	ids := []string{"deadletter", "eventstream"} // what a new system has
	if len(all) <= registryMaps || count != len(ids) {
		return
	}
	processes := make([]actor.Process, len(ids))
	for i, id := range ids {
		processes[i], _ = as.ProcessRegistry.GetLocal(id)
	}
	registry.LocalPIDs = slices.Clone(all[:registryMaps])
	for i, id := range ids {
		as.ProcessRegistry.Add(processes[i], id)
	}
}

// Install adds an environment to the actor system of an application. The application's own actors don't change; only Props with [Gated] or [Named] get a gated mailbox.
// On a system that has an environment, Install keeps it and applies the options, which are valid for actors that are spawned later.
func Install(as *actor.ActorSystem, env Env, opts ...Option) *System {
	if s, ok := From(as); ok {
		for _, opt := range opts {
			opt(s)
		}
		return s
	}
	return install(as, newSettings(env, opts))
}

func newSettings(env Env, opts []Option) *System {
	s := &System{env: env}
	s.metrics.set(NoMetrics)
	s.tracer.set(NoTracer)
	for _, opt := range opts {
		opt(s)
	}
	return s
}

func install(as *actor.ActorSystem, s *System) *System {
	s.ActorSystem = as
	if s.Log() == nil {
		WithSlog(as.Logger())(s)
	}
	as.Extensions.Register(s)
	sortDeadLetters(as)
	return s
}

// From returns the System of a protoactor system, and false if it has none.
func From(as *actor.ActorSystem) (*System, bool) {
	s, ok := as.Extensions.Get(extensionID).(*System)
	return s, ok
}

// Env returns the system's environment.
func (s *System) Env() Env { return s.env }

// Log returns the system's logger. Each subsystem uses a named child of it.
func (s *System) Log() *zap.Logger { return s.log.get() }

// Metrics returns the system's metrics.
func (s *System) Metrics() Metrics { return s.metrics.get() }

// Tracer returns what records the traces of requests.
func (s *System) Tracer() Tracer { return s.tracer.get() }

// Of returns the System of an actor's context. It panics if the application has not called Install.
func Of(ctx interface{ ActorSystem() *actor.ActorSystem }) *System {
	s, ok := From(ctx.ActorSystem())
	if !ok {
		panic("actors: no environment on this actor system: call live.Install(system) before spawning")
	}
	return s
}

// EnvOf returns the environment of an actor's context. It panics as [Of] does.
func EnvOf(ctx interface{ ActorSystem() *actor.ActorSystem }) Env { return Of(ctx).env }
