package router

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/pubsub"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router/internal/relaypb"
)

// DefaultTimeout is the deadline of a request that names none.
const DefaultTimeout = 10 * time.Second

// Config of a node's router.
type Config struct {
	// NodeID is the id of this node. Required.
	NodeID uint64
	// Incarnation rises with each start of the node. Required.
	Incarnation uint64
	Limits      Limits
}

// Limits bound what waits for an answer. Further requests fail at once with [partition.ErrBusy]. A request may exceed
// a limit by an eighth if few others have a similar timeout, so that a flood doesn't shut out all other callers.
type Limits struct {
	// Partition, Kind and Total bound the requests to one partition, to one kind and to all kinds. Defaults: 16,384 with 16 MiB, 65,536 with 64 MiB, 131,072 with 128 MiB.
	Partition, Kind, Total Limit
}

// Limit is a number of requests, and of the bytes of their messages.
type Limit struct{ Requests, Bytes int }

// EnsureDefaults sets the fields that are zero to their defaults.
func (c *Config) EnsureDefaults() {
	c.Limits.Partition.ensure(16_384, 16<<20)
	c.Limits.Kind.ensure(65_536, 64<<20)
	c.Limits.Total.ensure(131_072, 128<<20)
}

func (l *Limit) ensure(requests, bytes int) {
	if l.Requests == 0 {
		l.Requests = requests
	}
	if l.Bytes == 0 {
		l.Bytes = bytes
	}
}

// Validate returns all faults at once.
func (c *Config) Validate() error {
	var faults []error
	if c.NodeID == 0 {
		faults = append(faults, errors.New("router: node id is zero: set NodeID"))
	}
	if c.Incarnation == 0 {
		faults = append(faults, errors.New("router: incarnation is zero: set it to the generation of the node's start"))
	}
	for _, l := range []struct {
		name string
		Limit
	}{{"partition", c.Limits.Partition}, {"kind", c.Limits.Kind}, {"total", c.Limits.Total}} {
		if l.Requests < 0 || l.Bytes < 0 {
			faults = append(faults, fmt.Errorf("router: limit of %s is %d requests and %d bytes: want more than 0", l.name, l.Requests, l.Bytes))
		}
	}
	return errors.Join(faults...)
}

// Props returns the props of a node's router. Its id is [actors.NameRouter], whatever its parent. Errors: those of [Config.Validate].
func Props(cfg Config) (*actor.Props, error) {
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	kept := new(memory)
	return actor.PropsFromProducer(func() actor.Actor { return newRouter(cfg, kept) }, actors.Named(actors.NameRouter)), nil
}

// WireTypes returns the messages that the router accepts from other nodes.
func WireTypes() []proto.Message {
	return append(pubsub.WireTypes(), &protocol.Replies{}, &protocol.Redirect{}, &relaypb.Relayed{}, &actor.DeadLetterResponse{})
}

// Table tells the router where kinds are. The partition manager sends it after each change. Local message.
type Table struct {
	State Metadata
	// SameGroups says that the kinds, their partitions and the names of their groups are those of the last Table.
	SameGroups bool
	// FeatureLevel is the level that all nodes have.
	FeatureLevel uint32
}

// Drain makes the router refuse new requests with [partition.ErrUnavailable]. It sends Drain back
// when all earlier ones are answered. The partition manager does the same with the ordinary
// actors of its node: it sends Drain back when it has handed them over. Local message.
type Drain struct{}

// Metadata is what the router reads of the cluster's metadata. A [metadata.State] implements it.
type Metadata interface {
	// Kind returns a kind, or nil.
	Kind(name string) *metadata.Kind
	// KindPartition returns a partition of a kind, or nil.
	KindPartition(kind string, partition uint32) *metadata.KindPartition
	// Node returns a registered node, or nil.
	Node(id uint64) *metadata.Node
}
