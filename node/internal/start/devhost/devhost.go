// Package devhost connects a node with the command dev, which runs it in its own process.
//
// Under dev the admin address of a node must outlast the node, or nobody could ask there to start it again. So the
// node opens no listener. It attaches its API to a [Host], and dev passes the requests on.
package devhost

import (
	"net/http"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// Path is where the routes of dev begin. They are served even while the node is down.
const Path = "/v1/dev/"

// Cluster is the nodes of dev. The methods that change a node return when that is done, and fail with a *client.Error.
type Cluster interface {
	Nodes() client.DevNodes
	Stop(id uint64) error
	Kill(id uint64) error
	Restart(id uint64) error
}

// Host is an extension of the actor system on which dev starts a node.
type Host struct {
	Cluster Cluster
	// ExposesKafka opens Kafka's ports on all interfaces, although they have neither TLS nor tokens. It is no setting,
	// so that no file or variable can make the command run do the same.
	ExposesKafka bool
	// API has the handler and the time limits of the node's admin API. The node sets it while it starts.
	API *http.Server
	// Down is set once a user has begun to stop or kill the node.
	Down atomic.Bool
}

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Host) ExtensionID() extensions.ExtensionID { return extensionID }

// Of returns the host of the node on an actor system, or nil if dev doesn't run that node.
func Of(system *actor.ActorSystem) *Host {
	h, _ := system.Extensions.Get(extensionID).(*Host)
	return h
}
