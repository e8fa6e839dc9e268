package admin

import (
	"cmp"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	"github.com/hupe1980/rivven-cluster/node/internal/api/enroll"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Config contains the parts of the node that the server uses, and its limits.
type Config struct {
	System *actor.ActorSystem    // required
	PIDs   PIDs                  // required
	Self   Self                  // required
	Health Health                // required
	Gather prometheus.Gatherer   // source of /metrics; required
	Store  raftactor.NodeStorage // of the node's Raft groups; Writer, Reader and Files are required

	// History has the events that the API serves. Default: an empty one.
	History *events.History

	// KeyOwner returns the member that the hash ring assigns a key to. Without it, that route is unavailable.
	KeyOwner func(key string) (*membership.Member, error)

	// Coordination serves transactions, leases and locks. Without it they are unavailable.
	Coordination coordService

	// Kinds are the kinds whose exposed messages and events the API serves. Optional.
	Kinds []ringactor.Kind

	// Tokens decides who may use the API. If it is nil or needs no credentials, this process's user and root may do everything, and all
	// others get only the probes and the metrics. The Host header of requests must then
	// be an IP address, "localhost" or one of Hosts. Otherwise a web site could use a DNS name of its own to reach the API through a browser.
	Tokens *access.Tokens
	Hosts  []string
	// LocalSecrets prove that a client without a token is this process's user. Optional.
	LocalSecrets *localsecret.Secrets
	// Audit records every request that needs the role admin or reaches the data of a kind, and every
	// refused one. Optional.
	Audit *access.Audit
	// Renewer replaces the node's certificate. Optional.
	Renewer *enroll.Renewer
	// RequestTimeout limits the handling of one request, and how long a stream goes on while the node
	// can't confirm that it is up to date. Default 10 s.
	RequestTimeout time.Duration
	// MaxRequests limits concurrent requests. Further ones are answered with the code busy. Default 256.
	// Half of them may be calls to kinds, and a quarter streams of their events. Beside them there
	// may be as many keep-alives, and 16 times as many requests that wait for a lock or a change.
	MaxRequests int
	// Tracing records the traces of requests. Default: none are recorded.
	Tracing trace.TracerProvider
	// Program is what the node's program offers for its support; all fields are optional.
	Program Program

	// Log is the server's logger. By default the server logs nothing.
	Log *zap.Logger
}

// Program is what the node's program offers for its support.
type Program struct {
	LogLevel  *zap.AtomicLevel
	RecentLog func() []byte // the last lines of the log, for debug bundles; they must not contain users' data
	Settings  func() string // the configuration as YAML
	DataDir   string        // for measuring the disk; empty if the node has none
}

// PIDs are the actors that the server asks.
type PIDs struct {
	Meta   *actor.PID // the metadata group; on other nodes it has the same actor id
	Swim   *actor.PID // membership
	Ring   *actor.PID // partition manager
	Remote *actor.PID // connections to the peers
	Health *actor.PID // observes all groups; if nil, the server starts such an actor
	// Metadata gets the reads and writes of the metadata; default Meta.
	Metadata *actor.PID
}

// Self identifies the node.
type Self struct {
	ID            uint64
	Name          string
	ClusterName   string
	Address       string // main address
	GossipAddress string
	ClusterID     func() string // empty until the node belongs to a cluster
}

// Health contains the node's health checks. The server calls the functions concurrently, once per request.
type Health struct {
	Live  func() error
	Ready func() []client.Condition
	// LostQuorum describes why the metadata group can't commit, or returns "". The server adds the description to errors of requests
	// that the group did not answer. Optional.
	LostQuorum func() string
	// Local returns what only the node itself knows. Optional.
	Local func() LocalState
}

// LocalState is what only the node itself knows.
type LocalState struct {
	Stopping    bool
	Waits       []string // what prevents the node from forming or joining a cluster
	Certificate string   // a warning about the node's certificate, or ""
}

// Limits of the work for one request.
const (
	defaultRequestTimeout = 10 * time.Second
	defaultMaxRequests    = 256
	waitsPerRequest       = 16
	maxHealthRequests     = 32
	statusTimeout         = time.Second // for the Raft status of all members together
	statusWorkers         = 64
)

func (c *Config) validate() error {
	var faults []error
	for _, f := range []struct {
		missing bool
		what    string
	}{
		{c.System == nil, "System"}, {c.PIDs.Meta == nil, "PIDs.Meta"}, {c.PIDs.Swim == nil, "PIDs.Swim"}, {c.PIDs.Ring == nil, "PIDs.Ring"},
		{c.PIDs.Remote == nil, "PIDs.Remote"},
		{c.Self.ID == 0, "Self.ID"}, {c.Self.ClusterID == nil, "Self.ClusterID"},
		{c.Health.Live == nil, "Health.Live"}, {c.Health.Ready == nil, "Health.Ready"}, {c.Gather == nil, "Gather"},
		{c.Store.Writer == nil, "Store.Writer"}, {c.Store.Reader == nil, "Store.Reader"}, {c.Store.Files == nil, "Store.Files"},
	} {
		if f.missing {
			faults = append(faults, errors.New("admin: "+f.what+" is required"))
		}
	}
	return errors.Join(faults...)
}

func (c *Config) ensureDefaults() {
	c.RequestTimeout = cmp.Or(c.RequestTimeout, defaultRequestTimeout)
	c.MaxRequests = cmp.Or(c.MaxRequests, defaultMaxRequests)
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	if c.Health.Local == nil {
		c.Health.Local = func() LocalState { return LocalState{} }
	}
	if c.KeyOwner == nil {
		c.KeyOwner = func(string) (*membership.Member, error) { return nil, errors.New("the server has no hash ring") }
	}
	if c.History == nil {
		c.History = events.NewHistory(live.New(c.System), actors.NoMetrics)
	}
}

type coordService interface {
	coordapi.Service[coord.Entry, coord.Update, coord.Txn]
}
