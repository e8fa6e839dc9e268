package manager

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topichost"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Tags of a member that are registered with its node. Package ringactor describes them.
const (
	TagZone         = membership.TagZone
	TagWeight       = "weight"
	TagFeatureLevel = "feature-level"
	TagManyKinds    = "many-kinds"
)

// Config of a partition manager. ringactor.Config describes the fields.
type Config struct {
	NodeID            uint64
	ClusterID         string
	Meta              *actor.PID
	Membership        *actor.PID
	Members           *actors.Members
	Draining          *actors.Members
	Kinds             []Kind
	LimitFaults       []error // what is wrong with the limits that the kinds share
	Servers           Servers
	Program           func() []schema.Kind          // describes the app's kinds that have types; may be nil
	OpenStandIn       func(partition.Group) Replica // for the durable kinds that are not among Kinds; may be nil
	CheckTags         func(map[string]string) error
	Topics            []topichost.Declaration
	DataDir           string
	InitialVoters     int
	Groups            *actor.PID
	Router            *actor.PID
	FailoverGrace     time.Duration
	ReplacementDelay  time.Duration
	ReplicationFactor int
	LogDefaults       map[string]string
	HasBackups        bool
	RequestTimeout    time.Duration
	MaxPending        int
}

// Reconfigure is the message *ringactor.Reconfigure, whose package imports this package.
type Reconfigure interface {
	Settings() (replicationFactor int, failoverGrace, replacementDelay time.Duration)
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

// Validate checks the configuration, and joins all the problems that it finds into one error.
func (c *Config) Validate() error {
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	fault(c.NodeID == 0, "ring: node id is zero: set NodeID")
	fault(c.FailoverGrace < 0, "ring: failover grace %v: want more than 0", c.FailoverGrace)
	_, badDefault := logsettings.Parse(c.LogDefaults)
	fault(badDefault != nil, "ring: defaults of logs: %v", badDefault)
	fault(c.ReplacementDelay < 0, "ring: replacement delay %v: want more than 0", c.ReplacementDelay)
	fault(c.ReplicationFactor < 0 || c.ReplicationFactor > metadata.MaxReplicationFactor, "ring: replication factor %d: want 1 to %d", c.ReplicationFactor, metadata.MaxReplicationFactor)
	fault(c.RequestTimeout < 0, "ring: request timeout %v: want more than 0", c.RequestTimeout)
	fault(c.MaxPending < 0, "ring: max pending %d: want more than 0", c.MaxPending)
	faults = append(faults, validateKinds(c.Kinds)...)
	faults = append(faults, c.LimitFaults...)
	faults = append(faults, validateDeclarations(c.Topics)...)
	return errors.Join(faults...)
}

// Props returns the props of a node's partition manager. Its id is [actors.NameRing], whatever its parent. It returns
// the error of [Config.Validate].
func Props(cfg Config) (*actor.Props, error) {
	cfg.Kinds = append([]Kind(nil), cfg.Kinds...)
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	opened := newOpenedReplicas(cfg.Kinds, cfg.Servers)
	opened.openStandIn = cfg.OpenStandIn
	return actor.PropsFromProducer(func() actor.Actor {
		m := newManager(cfg, opened)
		m.keepConfig = func(changed Config) { cfg = changed } // a restarted manager keeps the new settings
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
	return []proto.Message{&partition.CreateTopic{}, &partition.DeleteTopic{}, &partition.ListTopics{}, &partition.DescribeTopic{}, &partition.ReportSettled{}, &partition.ReportLoad{}, &partition.GetPlan{}, &ReportKinds{}, &partition.GrowTopic{}, &Ping{}, &ReportLinks{}, &ReportRoom{}, &Clock{}}
}
