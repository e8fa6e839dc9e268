package delivery

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
)

// Core is what the peers of one remote share: senders, inboxes and sessions use it.
type Core struct {
	system     *actor.ActorSystem
	local      *actor.RootContext // without the application's middleware, which is not applied to messages of peers
	Env        actors.Env
	Log        *zap.Logger
	metrics    metrics
	limits     Limits
	codec      wire.Codec
	classes    *Classes
	reserved   reservedTable
	members    *actors.Members
	requestIDs requestIDs
	Peers      Table
	notSent    LogLimit
	refusedIn  LogLimit
	releases   ReleaseCheck
	// Manager is the actor "remote", which is spawned after the core was created.
	Manager *actor.PID
	Closed  atomic.Bool
	// Replaced is set once a later remote has the names of this one's actors.
	Replaced atomic.Bool
	// Self describes this node. It changes when the node joins a cluster.
	Self atomic.Pointer[actors.PeerInfo]
}

// Config holds what New needs. All fields but Serializers, Reserved, Members and Releases are required.
type Config struct {
	System      *actor.ActorSystem
	Env         actors.Env
	Log         *zap.Logger
	Metrics     actors.Metrics
	Limits      Limits
	Serializers []wire.NamedSerializer
	Classes     *Classes
	Reserved    []ReservedName
	Members     *actors.Members
	Releases    ReleaseCheck
}

// Limits bound what is kept for the peers. All must be above 0.
type Limits struct {
	QueuedBytes   [actors.Classes]int // for each peer
	Peers         int
	Watches       int // for each peer and direction
	Requests      int // for each peer
	ReservedBytes int // for each peer and reserved actor
}

// ReservedName lists the message types that a reserved name accepts from other nodes. A name that ends with "/" stands for the names right
// below it.
type ReservedName struct {
	Name  string
	Types []proto.Message
}

// New returns a Core. The caller sets Manager and Self before the first message is sent.
func New(cfg Config) *Core {
	c := &Core{
		system: cfg.System, local: actor.NewRootContext(cfg.System, nil), Env: cfg.Env, Log: cfg.Log, metrics: newMetrics(cfg.Metrics), limits: cfg.Limits,
		codec: wire.Codec{Serializers: cfg.Serializers}, classes: cfg.Classes, reserved: newReservedTable(cfg.Reserved), members: cfg.Members,
		releases: cfg.Releases,
	}
	c.requestIDs.rand = c.Env.Rand("remote/requests")
	c.Peers.core = c
	return c
}

// TellManager sends a message to the actor "remote", from any goroutine.
func (c *Core) TellManager(message any) {
	if !c.Replaced.Load() {
		c.system.Root.Send(c.Manager, message)
	}
}

// BootstrapOnly reports whether this node or the peer belongs to no cluster yet. Then only their actors "bootstrap" may exchange messages.
func (c *Core) BootstrapOnly(peer *actors.PeerInfo) bool {
	return peer == nil || peer.ClusterID == "" || c.Self.Load().ClusterID == ""
}

// isMember reports whether this node and the peer belong to the cluster.
func (c *Core) isMember(peer *actors.PeerInfo) bool {
	return !c.BootstrapOnly(peer) && c.members.Has(peer.NodeID)
}

// restricts returns why messages of a peer may go only to the actor "bootstrap" and to open requests, or "" if they may go anywhere.
func (c *Core) restricts(peer *actors.PeerInfo) string {
	switch {
	case c.BootstrapOnly(peer):
		return "one of the two nodes belongs to no cluster yet"
	case !c.members.Admit(peer):
		return "the peer is not a member of the cluster"
	}
	return ""
}

// reservedTable holds the message types that reserved names accept from other nodes.
type reservedTable struct {
	exact    map[string]typeSet
	prefixes []reservedPrefix // longest first
}

type reservedPrefix struct {
	prefix string
	types  typeSet
}

type typeSet map[protoreflect.FullName]struct{}

var noTypes = typeSet{}

func newReservedTable(names []ReservedName) reservedTable {
	t := reservedTable{exact: make(map[string]typeSet)}
	for _, r := range names {
		types := t.exact[r.Name]
		if types == nil {
			types = make(typeSet)
			t.exact[r.Name] = types
			if strings.HasSuffix(r.Name, "/") {
				t.prefixes = append(t.prefixes, reservedPrefix{r.Name, types})
			}
		}
		for _, m := range r.Types {
			types[m.ProtoReflect().Descriptor().FullName()] = struct{}{}
		}
	}
	slices.SortFunc(t.prefixes, func(a, b reservedPrefix) int { return len(b.prefix) - len(a.prefix) })
	return t
}

// of returns the accepted types, or nil if the name is not reserved.
func (t *reservedTable) of(id string) typeSet {
	if types, ok := t.exact[id]; ok {
		return types
	}
	for _, p := range t.prefixes {
		if name, ok := strings.CutPrefix(id, p.prefix); ok && !strings.Contains(name, "/") { // actors below it accept nothing
			return p.types
		}
	}
	if actors.Reserved(id) {
		return noTypes
	}
	return nil
}

const AddressMax = 300

// CheckAddress returns an error unless address is host:port with a port above 0.
func CheckAddress(address string) error {
	if len(address) > AddressMax {
		return fmt.Errorf("address %s is longer than %d bytes", shorten.Quote(address), AddressMax)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("address %s is not host:port", shorten.Quote(address))
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if host == "" || err != nil || number == 0 {
		return fmt.Errorf("address %s is not host:port", shorten.Quote(address))
	}
	return nil
}

// isKindAddress reports whether an address is that of the keys of a kind, which are reached from every node.
func isKindAddress(address string) bool {
	return strings.HasPrefix(address, actors.KindAddressPrefix) && len(address) <= AddressMax
}

// ErrPeerLimit is the error for addresses beyond Limits.Peers.
var ErrPeerLimit = errors.New("too many peers: raise Limits.Peers")

// Announce publishes an event on the system's event stream. If a subscriber panics, the panic is logged.
func (c *Core) Announce(event any) {
	defer c.recovered("eventstream")
	c.system.EventStream.Publish(event)
}
