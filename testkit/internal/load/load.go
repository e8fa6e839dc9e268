// Package load has the clients and actors that use a simulated cluster while faults happen. Each knows what its answers can be, and fails the run if one is wrong.
//
// Package testkit starts them as its Workload:
//
//	cluster := &load.Cluster{World: w, Nodes: nodes, …}
//	load.StartTopics(cluster, 3)
package load

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// ClientTimeout is how long a client waits for an answer. After that the outcome of the operation is unknown.
const ClientTimeout = 3 * time.Second

// meta is the actor of the metadata group.
var meta = actors.RaftName(actors.GroupMeta)

// Node is a node of the cluster.
type Node interface {
	ID() int
	Up() bool
	Paused() bool
	Address() string
	Host() *world.Host
	System() *actor.ActorSystem
	PID(name string) *actor.PID
	// Request sends a message to an actor of the node, and RequestTo to any process. end is called once.
	Request(name string, message any, limit time.Duration, end func(answer any, err error))
	RequestTo(process actor.Process, pid *actor.PID, message any, limit time.Duration, end func(answer any, err error))
}

// Cluster is the simulated cluster.
type Cluster struct {
	*world.World
	Nodes []Node
	// Limits are those of all nodes that the seed has lowered; may be nil.
	Limits *lowered.Limits
	// Over is set once clients begin no more operations.
	Over bool
	// FaultsOver reports whether the faults are over, and HealedAt since when.
	FaultsOver func() bool
	HealedAt   func() time.Duration
	// ClocksWrong reports whether a wall clock that has jumped may have counted between two times.
	ClocksWrong func(from, to time.Duration) bool
	// Eventually adds a check that must succeed within some time after the faults.
	Eventually func(name string, within time.Duration, check func() error)
}

// RightType is the invariant that an answer of an unexpected type violates.
const RightType = "answers have the right type"

// checkType looks at the error of a Reply function.
func (c *Cluster) checkType(err error) {
	if errors.Is(err, actors.ErrAnswerType) {
		c.Fail(RightType, "%v", err)
	}
}

func (c *Cluster) lowers(name lowered.Name) bool { return c.Limits != nil && c.Limits[name] != 0 }

func (c *Cluster) anyNode(r *rand.Rand) Node { return c.Nodes[r.IntN(len(c.Nodes))] }
