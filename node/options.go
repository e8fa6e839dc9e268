package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/node/internal/start/statewiring"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/transport"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// Config is the configuration of a node. Package [config] describes its fields and reads it from YAML and the environment.
type Config = config.Config

// Option changes a part of a node that Config does not cover.
type Option func(*options)

type options struct {
	log        actors.Option // nil: the actor system's logger
	tracing    trace.TracerProvider
	registry   prometheus.Registerer
	gatherer   prometheus.Gatherer
	kinds      []ringactor.Kind
	storage    func(Config, actors.Env, actors.Metrics) (Storage, error)
	transport  transport.Transport
	tls        *certs.Source
	started    func(*Node)
	metrics    actors.Metrics
	components components
	group      string // the group that bootstrap forms
	machine    func() consensus.Machine
	onFault    func(error) // see RaftConfig
	limits     Limits
	buckets    func(string) (Bucket, error) // see WithBuckets
	backups    *backup.Schedule             // nil without backup.to
	paused     bool                         // see WithAppPaused
	logLevel   *zap.AtomicLevel             // nil: the node can't change it
	recentLog  func() []byte                // set by install, if logLevel is

	hasOwnStorage  bool // see WithStorage
	snapshotBySize bool // see raftactor.Config; only StartRaft sets it
}

// check returns the faults that would otherwise stop the node only once it belongs to a cluster.
func (o *options) check(cfg Config) error {
	var faults []error
	if !wire.ValidGroup(o.group) {
		faults = append(faults, fmt.Errorf("group %.140q: want 1 to %d letters, digits, '-', '_' or '.'",
			o.group, logstore.MaxGroupName))
	}
	if o.components.ring {
		faults = append(faults, (&ringactor.Config{NodeID: cfg.ID, Kinds: o.kinds}).Validate())
	}
	faults = append(faults, o.checkRole(cfg))
	tags := memberTags(cfg, BuildVersion().Version, o.kinds)
	if err := swim.ValidateTags(tags); err != nil && o.components.swim {
		faults = append(faults, fmt.Errorf("the node announces its version, its feature level, its topics, zone and rack "+
			"as tags, beside those of the setting tags: %w", err))
	}
	return errors.Join(faults...)
}

// Limits contains limits of queues, batches and transfers that are not part of [Config]. Zero values select the defaults of the
// packages. Tests set lower values to reach a limit.
type Limits struct {
	Store     logstore.Config
	Snapshots snapshots.Config
	Remote    remote.Limits
	// Raft, if set, changes the configuration of the metadata group.
	Raft func(*raftactor.Config)
	// MetadataReplicas is the highest number of nodes with a replica of the metadata, 64 by default. Further nodes follow it through these.
	MetadataReplicas int
	// FormAloneAfter is how long a node without state and without other peers waits for members of
	// an existing cluster to connect, before it forms a new one. The default is 4 s.
	FormAloneAfter time.Duration
}

// A SmallFile is read and written as a whole.
type SmallFile interface {
	// Read returns no bytes if nothing was written yet.
	Read() ([]byte, error)
	// Write replaces the content atomically. It is durable when Write returns.
	Write(b []byte) error
}

// Storage contains everything that a node keeps between restarts.
type Storage struct {
	Store logstore.Store
	Files snapshots.Files
	// Generations stores the generations of the peers' data directories; nil keeps them in memory.
	Generations SmallFile
	// KnownMembers stores the addresses of members, so that the node finds its cluster after it has
	// lost the content of Store; nil stores none.
	KnownMembers SmallFile
	// ResetKey lets peers detect after a restart that their connections to this node are gone.
	ResetKey [32]byte

	crashNotes crashes.File // nil: the node learns nothing from its own crashes
	budgets    budgetLimits // the defaults for this machine; a storage of WithStorage has none
	dataDir    fs.FS        // nil for a storage of WithStorage
}

// WithLogger sets the logger; the default is the actor system's. The node writes to both through queues, and drops
// and counts lines if they can't keep up.
func WithLogger(log *zap.Logger) Option {
	return func(o *options) { o.log = actors.WithLogger(log) }
}

// WithSlog sets a logger of the standard library. It receives the same messages, levels and fields as one of zap.
func WithSlog(log *slog.Logger) Option {
	return func(o *options) { o.log = actors.WithSlog(log) }
}

// WithMetrics registers the node's metrics with registry, and serves gatherer at /metrics. By default the node has its own registry.
func WithMetrics(registry prometheus.Registerer, gatherer prometheus.Gatherer) Option {
	return func(o *options) { o.registry, o.gatherer = registry, gatherer }
}

// WithInstruments replaces the Prometheus metrics. /metrics is then empty.
func WithInstruments(m actors.Metrics) Option { return func(o *options) { o.metrics = m } }

// WithKinds registers kinds of replicated actors that this node runs, up to 1,000.
func WithKinds(kinds ...ringactor.Kind) Option {
	return func(o *options) { o.kinds = append(o.kinds, kinds...) }
}

// WithStorage replaces the files in Config.DataDir. Tests use it. The states of durable kinds stay
// in memory then, except on the disks of the test kit.
func WithStorage(open func(Config, actors.Env) (Storage, error)) Option {
	return func(o *options) {
		o.hasOwnStorage = true
		o.storage = func(cfg Config, env actors.Env, m actors.Metrics) (Storage, error) {
			s, err := open(cfg, env)
			if simulated, ok := s.Files.(simulatedFiles); ok {
				disk, cache := simulated.StateDisk()
				s.Files, s.budgets.cache = statewiring.With(s.Files, disk, m), cache
			}
			if simulated, ok := s.Generations.(interface{ CrashNotes() crashes.File }); ok { // that of the test kit
				s.crashNotes = simulated.CrashNotes()
			}
			return s, err
		}
	}
}

// simulatedFiles is the snapshot files of the test kit.
type simulatedFiles interface {
	StateDisk() (disk checkpoint.Disk, cacheBytes uint64)
}

// WithLimits sets limits that are not part of Config.
func WithLimits(l Limits) Option { return func(o *options) { o.limits = l } }

// WithActorsOnly starts neither a Raft group nor the membership nor partitions: the node only connects the actors of an app with those of other nodes.
func WithActorsOnly() Option { return func(o *options) { o.components = components{} } }

// WithStarted calls f in the root actor once the node listens. Use it after spawning Props under your own supervisor.
func WithStarted(f func(*Node)) Option { return func(o *options) { o.started = f } }

// WithTransport replaces QUIC. The node's membership record is then unsigned, unless [WithCertificates] is given too.
func WithTransport(t transport.Transport) Option { return func(o *options) { o.transport = t } }

// WithCertificates replaces the files of Config.TLS.
func WithCertificates(t certs.Source) Option { return func(o *options) { o.tls = &t } }

// Time limits of the steps of a drain. A step ends earlier if nothing is left to do.
const (
	requestsTimeout = 11 * time.Second // longer than the ten seconds that the admin API gives a request
	routerTimeout   = 5 * time.Second
	handOverTimeout = 3 * time.Second
)
