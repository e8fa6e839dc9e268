// Package kafkalink connects a node to the server for Kafka's clients, without making every program link that server.
// Package node/kafka registers it here when a program imports that package.
package kafkalink

import (
	"context"
	"net"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// AddressTag is the tag with which a member announces the address of its server to the others.
const AddressTag = actors.ReservedPrefix + "kafka"

// Linked is nil unless the program contains the server. It is set while the program is initialized.
var Linked *Implementation

// Implementation is what package node/kafka offers.
type Implementation struct {
	// Kinds returns the kinds that a node with a server has to run.
	Kinds func() []ringactor.Kind
	// Start returns at once. The server takes its first client when the node has reached the metadata's majority.
	Start func(Host) Server
}

// Node is what the server uses of a *node.Node.
type Node interface {
	System() *actor.ActorSystem
	Config() config.Config
	ClusterID() string
	Topics() *topic.Client
	Swim() *actor.PID
	WaitReady(ctx context.Context) error
}

// Host is what a node gives its server.
type Host struct {
	Node Node
	// Listeners has the first listener, and possibly a second. They belong to the server.
	Listeners []Listener
	// Tokens and Audit may be nil.
	Tokens  *access.Tokens
	Audit   *access.Audit
	Log     *zap.Logger
	Metrics actors.Metrics
	// MaxConnections is how many clients may be signed in at once.
	MaxConnections int
	// ChecksUsers limits a server without tokens to the node's own user and root. The command dev serves everybody,
	// because its clients often run in containers.
	ChecksUsers bool
	SetRates    RateSetter
	// LocalSecrets prove the node's own user. It may be nil.
	LocalSecrets *localsecret.Secrets
	// IsOwnTopic reports whether the node's app stores the data of a topic itself. It may be nil.
	IsOwnTopic func(topic string) bool
}

// RateSetter changes a user's bytes a second. A nil rate stays, and 0 removes one. It fails with a *client.Error if the
// change is refused.
type RateSetter func(ctx context.Context, user string, produce, consume *uint64, onlyCheck bool) error

// Listener is an open [Endpoint]. If that uses TLS, so do its connections.
type Listener struct {
	net.Listener
	// Advertise is the host:port that its clients are told to use for this node. All nodes may have the same one.
	Advertise string
}

// Server is a running server.
type Server interface {
	// Drain sends the clients to other nodes, answers their open requests, and closes their connections. The node works
	// as usual until Drain returns, which it does when ctx ends at the latest.
	Drain(ctx context.Context)
	// Close ends all connections at once. It doesn't block, and may follow Drain.
	Close()
}
