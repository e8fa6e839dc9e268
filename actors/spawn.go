package actors

import (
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
	if errProtoactor != nil {
		return nil, errProtoactor
	}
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
		if errProtoactor == nil && hasSpawner(props) {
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
	if fallback := s.defaultMailbox.get(); fallback != nil {
		return fallback
	}
	return actor.Unbounded()
}

func (s *System) dispatcherFor(props *actor.Props) actor.Dispatcher {
	if s.dispatcher == nil && !hasDispatcher(props) {
		return s.defaultDispatcher
	}
	return s.dispatcher
}
