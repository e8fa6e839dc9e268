package remote

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/session"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// core is what the actors of a remote share. It outlives their restarts.
type core struct {
	*session.Core
	limits       Limits
	blockList    *BlockList
	metrics      metrics
	ready        atomic.Bool   // this node's addresses are known
	bulkRate     int           // the limit for the class Bulk, in bytes per second; 0 means no limit
	datagramIdle time.Duration // the idle timeout of datagram connections

	subscribers []*actor.PID // of the manager
	peerMetrics peerMetrics
	unusable    delivery.LogLimit
	notSpawned  delivery.LogLimit
	unread      delivery.LogLimit
	withoutTCP  delivery.LogLimit
}

func newCore(system *actor.ActorSystem, config *Config, blockList *BlockList) (*core, error) {
	installed, _ := actors.From(system)
	limits, log := config.limits, config.log
	limits.setDefaults()
	if log == nil {
		log = installed.Log().Named("remote")
	}
	c := &core{
		limits: limits, blockList: blockList, metrics: newMetrics(installed.Metrics()), peerMetrics: newPeerMetrics(installed.Metrics()),
		bulkRate: config.bulkRate, datagramIdle: config.datagramIdle(limits.Peers),
	}
	shared := delivery.New(delivery.Config{
		System: system, Env: installed.Env(), Log: log, Metrics: installed.Metrics(), Limits: limits.delivery(), Serializers: config.serializers,
		Classes: &config.classes, Members: config.members, Releases: config.releases,
		Reserved: append([]delivery.ReservedName{{Name: actors.NameActivator, Types: []proto.Message{&ActorPidRequest{}}}}, config.reserved...),
	})
	c.Core = session.New(shared, installed.Metrics(), session.Config{
		ConnectionAge: config.connAge, ConnectionIdle: config.connIdle, IsBlocked: blockList.has, CheckOutdated: config.checkOutdated, OnRefused: c.onRefused,
	})
	identity, network, err := config.identify(c, cmp.Or(config.Port, successionOf(system).port))
	if err != nil {
		return nil, err
	}
	c.Transport = network
	c.Self.Store(&actors.PeerInfo{
		NodeID: identity.NodeID, Name: identity.Name, ClusterID: identity.ClusterID,
		DirectoryID: identity.DirectoryID, Generation: identity.Generation, PreviousGeneration: identity.PreviousGeneration,
	})
	return c, nil
}

// onRefused tells the application that two nodes refuse each other.
func (c *core) onRefused(node uint64, address string, reason *transport.CloseError) {
	c.Announce(&PeerRefusedEvent{NodeID: node, RemoteAddress: address, Code: reason.Code, Reason: reason.Reason, ByPeer: reason.Remote})
}
