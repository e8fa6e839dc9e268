package metadata

// The values of [NodeState].
const (
	NodeUnspecified = NodeState_NODE_STATE_UNSPECIFIED
	NodeAlive       = NodeState_NODE_STATE_ALIVE
	NodeDead        = NodeState_NODE_STATE_DEAD
	NodeLeft        = NodeState_NODE_STATE_LEFT
)

// The values of [KindType].
const (
	KindUnspecified  = KindType_KIND_TYPE_UNSPECIFIED
	KindDurable      = KindType_KIND_TYPE_DURABLE
	KindMachine      = KindType_KIND_TYPE_MACHINE
	KindActors       = KindType_KIND_TYPE_ACTORS
	KindSingleton    = KindType_KIND_TYPE_SINGLETON
	KindPerPartition = KindType_KIND_TYPE_PER_PARTITION
)
