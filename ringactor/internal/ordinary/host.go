package ordinary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Defaults of [Settings].
const (
	defaultIdleTimeout  = 2 * time.Minute
	defaultMaxActors    = 100_000
	defaultMailboxLimit = 10_000
	DefaultStopTimeout  = 2 * time.Second
)

const (
	// maxMailboxBytes bounds the size of the messages that wait for one key.
	maxMailboxBytes = 16 << 20
	// maxMovingBytes takes its place, and that of MailboxLimit, for the messages that a move has held up.
	maxMovingBytes = 64 << 20
	// maxStopTimeout is far below the time after which a request is given up.
	maxStopTimeout = 10 * time.Minute
	// maxHostBytes bounds the size of the messages that wait for all keys of a kind on one node.
	maxHostBytes = 256 << 20
	// messageOverhead is what a waiting message costs beside its encoding.
	messageOverhead = 256
)

// Settings of a kind. Package ringactor describes them.
type Settings struct {
	// One of Props and Run is set.
	Props *actor.Props
	Run   func(ctx context.Context, system *actor.ActorSystem, id Identity) error

	IdleTimeout  time.Duration // if negative, idle actors are never stopped
	MaxActors    int
	MailboxLimit int
	StopTimeout  time.Duration
	Resizable    bool

	// OfRuntime says that the actors are no code of the app, so they are neither paused nor suspected of crashes.
	OfRuntime bool
}

// IsZero reports whether nothing is set.
func (s Settings) IsZero() bool {
	return s.Props == nil && s.Run == nil && s.IdleTimeout == 0 && s.MaxActors == 0 && s.MailboxLimit == 0 &&
		s.StopTimeout == 0 && !s.Resizable
}

// Validate checks the settings, and returns the first fault.
func (s Settings) Validate() error {
	switch {
	case s.Props == nil && s.Run == nil:
		return errors.New("its props or its function are nil")
	case s.MaxActors < 0 || s.MailboxLimit < 0:
		return fmt.Errorf("it allows %d actors with %d messages each: want more than 0", s.MaxActors, s.MailboxLimit)
	case s.StopTimeout < 0 || s.StopTimeout > maxStopTimeout:
		return fmt.Errorf("its actors have %v to stop: want more than 0 and at most %v", s.StopTimeout, maxStopTimeout)
	}
	return nil
}

// Host is what the servers of one kind share on one node. Safe for concurrent use.
type Host struct {
	settings Settings
	// singleton means that a partition has one actor, which starts without a message. That includes perPartition.
	singleton, perPartition bool
	clusterID               string
	meta                    *actor.PID     // nil means this node's metadata actor
	level                   *atomic.Uint32 // the feature level that all nodes have

	bytes   atomic.Int64 // the size of all waiting messages
	retired atomic.Bool  // the node stops, so no server serves again

	mu   sync.Mutex
	keys int
}

// NewHost returns the host of a kind. meta is the actor of the metadata group, or nil for the usual
// one.
func NewHost(s Settings, kindType metadata.KindType, clusterID string, meta *actor.PID, level *atomic.Uint32) *Host {
	s.IdleTimeout = cmp.Or(s.IdleTimeout, defaultIdleTimeout)
	s.MaxActors = cmp.Or(s.MaxActors, defaultMaxActors)
	s.MailboxLimit = cmp.Or(s.MailboxLimit, defaultMailboxLimit)
	s.StopTimeout = cmp.Or(s.StopTimeout, DefaultStopTimeout)
	singleton := kindType != metadata.KindActors
	if singleton {
		s.IdleTimeout = -1
	}
	return &Host{
		settings:     s,
		singleton:    singleton,
		perPartition: kindType == metadata.KindPerPartition,
		clusterID:    clusterID,
		meta:         meta,
		level:        level,
	}
}

// handsOver reports whether waiting messages go to the successors of the kind's actors.
func (h *Host) handsOver() bool { return !h.settings.OfRuntime }

func (h *Host) isResizable() bool { return h.settings.Resizable && h.handsOver() }

// grace returns the time after which the actors of a departure are stopped. A function has no mailbox to go on with,
// and its actor only waits for it to return.
func (h *Host) grace() time.Duration {
	if h.settings.Props == nil {
		return h.settings.StopTimeout
	}
	return Grace
}

// stopTime returns the time after which the actors of a departure are left behind.
func (h *Host) stopTime() time.Duration { return h.grace() + h.settings.StopTimeout }

// Server returns the props of a partition's server. Call it once for each group and process, because the props hold the
// routers' sessions, which must outlive a restart of the server.
func (h *Host) Server(group partition.Group) *actor.Props {
	sessions := map[uint64]*session{}
	return actor.PropsFromProducer(func() actor.Actor { return newServer(h, group, sessions) })
}

// countKeys changes the number of keys that have an actor, unless it would rise above the limit and isn't exempt.
func (h *Host) countKeys(change int, exempt bool, gauge actors.Gauge) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.keys+change > h.settings.MaxActors && !exempt {
		return false
	}
	h.keys += change
	gauge.Set(float64(h.keys))
	return true
}

// machine is the state machine of a partition. It has no state, so any node can have a replica.
type machine struct{}

// NewMachine returns the state machine of a partition.
func NewMachine() consensus.Machine { return machine{} }

var errNoState = &consensus.Refusal{Reason: "invalid", Message: "a partition of ordinary actors has no state"}

func (machine) Check(proto.Message) error                    { return errNoState }
func (machine) Apply(consensus.Entry) (proto.Message, error) { return nil, errNoState }
func (machine) Query(proto.Message) (proto.Message, error)   { return nil, errNoState }
func (m machine) Snapshot() (io.WriterTo, error)             { return m, nil }
func (machine) WriteTo(io.Writer) (int64, error)             { return 0, nil }

func (machine) Restore(r io.Reader) error {
	if n, err := io.Copy(io.Discard, r); err != nil || n == 0 {
		return err
	}
	return errors.New("the snapshot of a partition of ordinary actors is not empty: upgrade this node")
}
