package ringactor

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Tags of a member that are registered with its node.
const (
	// TagZone is the failure domain of a node. Replicas are spread over zones.
	TagZone = membership.TagZone
	// TagWeight is a node's share of the load, an integer. The default is 1.
	TagWeight = "weight"
	// TagFeatureLevel is the highest level of metadata commands that a node can apply, an integer. The default is 1.
	TagFeatureLevel = "feature-level"
)

// Config of a partition manager.
type Config struct {
	// NodeID is the id of this node. Required.
	NodeID uint64
	// Meta is the actor of the metadata group. Default: the one of this node, raft/meta.
	Meta *actor.PID
	// Membership is the membership actor. Default: the one of this node, swim.
	Membership *actor.PID
	// Members are the nodes that belong to the cluster. Only these are registered. nil: all members.
	Members *actors.Members
	// Draining, if set, is kept up to date with the nodes that drain.
	Draining *actors.Members
	// Kinds are the kinds that this node runs. Its membership must announce them with [KindTags].
	Kinds []Kind
	// InitialVoters is the number of nodes that formed the cluster. A new kind waits up to 7 s for as many nodes as it has replicas, but not for more than that. Default 0: no such
	// limit.
	InitialVoters int
	// Groups is the actor that runs the replicas of kinds. Default: the one of this node, groups.
	Groups *actor.PID
	// Router is the actor that sends requests to partitions. Default: the one of this node, router.
	Router *actor.PID
	// FailoverGrace is how long the leader of a partition may be dead before another replica is elected. Default 15 s. A shorter time means a shorter outage, and
	// more elections for nodes that only restart.
	FailoverGrace time.Duration
	// ReplacementDelay is how long a node must be dead, or have left, until its replicas are created on other nodes. Default 5 min. It should be longer than a
	// restart, because a new replica copies the whole state.
	ReplacementDelay time.Duration
	// ReplicationFactor of topics that don't set one, 1 to [metadata.MaxReplicationFactor]. Default 3.
	ReplicationFactor int
	// RequestTimeout bounds a proposal, a forwarded request and a load of the metadata. Default 10 s.
	RequestTimeout time.Duration
	// MaxPending bounds the topic requests that a node has accepted and not answered yet, and those that wait on the controller. Further requests fail with
	// [partition.ErrBusy]. Default 256.
	MaxPending int
}

// Reconfigure is a message to a running partition manager that changes these settings of its Config. The values must be valid.
type Reconfigure struct {
	ReplicationFactor               int
	FailoverGrace, ReplacementDelay time.Duration
}

// EnsureDefaults sets the fields that are zero to their defaults.
func (c *Config) EnsureDefaults() {
	if c.FailoverGrace == 0 {
		c.FailoverGrace = 15 * time.Second
	}
	if c.ReplacementDelay == 0 {
		c.ReplacementDelay = 5 * time.Minute
	}
	if c.ReplicationFactor == 0 {
		c.ReplicationFactor = 3
	}
	if c.RequestTimeout == 0 {
		c.RequestTimeout = 10 * time.Second
	}
	if c.MaxPending == 0 {
		c.MaxPending = 256
	}
}

// Validate returns all faults at once.
func (c *Config) Validate() error {
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	fault(c.NodeID == 0, "ring: node id is zero: set NodeID")
	fault(c.FailoverGrace < 0, "ring: failover grace %v: want more than 0", c.FailoverGrace)
	fault(c.ReplacementDelay < 0, "ring: replacement delay %v: want more than 0", c.ReplacementDelay)
	fault(c.ReplicationFactor < 0 || c.ReplicationFactor > metadata.MaxReplicationFactor, "ring: replication factor %d: want 1 to %d", c.ReplicationFactor, metadata.MaxReplicationFactor)
	fault(c.RequestTimeout < 0, "ring: request timeout %v: want more than 0", c.RequestTimeout)
	fault(c.MaxPending < 0, "ring: max pending %d: want more than 0", c.MaxPending)
	faults = append(faults, validateKinds(c.Kinds)...)
	return errors.Join(faults...)
}

// Props returns the props of a node's partition manager. Its id is [actors.NameRing], whatever its parent. Errors: those of [Config.Validate].
func Props(cfg Config) (*actor.Props, error) {
	cfg.Kinds = append([]Kind(nil), cfg.Kinds...)
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	opened := newOpenedReplicas(cfg.Kinds)
	return actor.PropsFromProducer(func() actor.Actor {
		m := newManager(cfg, opened)
		m.keepConfig = func(changed Config) { cfg = changed } // for the manager after a restart
		return m
	},
		actors.Named(actors.NameRing), actor.WithSupervisor(actors.Supervise(actors.Supervision{GiveUp: stopChild}))), nil
}

// stopChild stops the server of a partition that fails again and again, so that the failure doesn't reach the manager. The manager starts it again later.
func stopChild(supervisor actor.Supervisor, child *actor.PID, _, _ any) {
	supervisor.StopChildren(child)
}

// WireTypes returns the messages that the partition manager accepts from other nodes.
func WireTypes() []proto.Message {
	return []proto.Message{&partition.CreateTopic{}, &partition.DeleteTopic{}, &partition.ListTopics{}, &partition.DescribeTopic{}, &partition.ReportSettled{}, &partition.GetPlan{}}
}
