package actors

import "github.com/asynkron/protoactor-go/actor"

// NextID returns an id that no process of the system has had, with every supported version of protoactor. Apps don't need it.
func NextID(as *actor.ActorSystem) string {
	// Newer versions have renamed the method.
	if registry, ok := any(as.ProcessRegistry).(interface{ NextId() string }); ok {
		return registry.NextId()
	}
	return any(as.ProcessRegistry).(interface{ NextID() string }).NextID() //nolint:forcetypeassert // each version has one of the two
}
