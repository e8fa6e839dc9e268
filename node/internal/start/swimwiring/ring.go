package swimwiring

import (
	"strconv"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

// Ring is the hash ring over the members that are up. Its nodes are named by their ids in decimal. It is safe for concurrent use.
//
// Only a lookup brings it up to date with the [nodeview.Roster]. Building it for each of hundreds of members that join at once
// would take more time than everything else that the node does for them.
type Ring struct {
	system  *actors.System
	roster  *nodeview.Roster
	current atomic.Pointer[memberRing]

	mu     sync.Mutex // lets one lookup build the ring for all that wait
	points *ring.HashRing
}

// memberRing is the hash ring over one version of the roster.
type memberRing struct {
	version uint64
	members membership.View
	ring    *ring.Snapshot
}

// NewRing returns the ring of a system's node, with a number of points for each member.
func NewRing(system *actors.System, virtualNodes int) *Ring {
	r := &Ring{system: system, roster: nodeview.RosterOf(system.ActorSystem), points: ring.New(virtualNodes)}
	r.current.Store(&memberRing{ring: r.points.Snapshot()})
	return r
}

// Snapshot returns the present ring.
func (r *Ring) Snapshot() *ring.Snapshot { return r.latest().ring }

// KeyOwner returns the member that the present ring assigns a key to, or [ring.ErrEmptyRing].
func (r *Ring) KeyOwner(key string) (*membership.Member, error) {
	current := r.latest()
	name, err := current.ring.KeyOwner([]byte(key))
	if err != nil {
		return nil, err
	}
	id, err := strconv.ParseUint(name, 10, 64)
	if err != nil {
		return nil, err
	}
	return current.members[id], nil
}

func (r *Ring) latest() *memberRing {
	if current := r.current.Load(); current.version == r.roster.Version() {
		return current
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.current.Load()
	if before.version == r.roster.Version() {
		return before
	}
	next := &memberRing{ring: before.ring}
	next.members, next.version = r.roster.Members()
	if !areUp(before.members, next.members) || !areUp(next.members, before.members) { // tags and suspicions move no key
		next.ring = r.build(next.members)
	}
	r.current.Store(next)
	return next
}

func takesKeys(m *membership.Member) bool { return m.Up() && !m.IsClient() }

// areUp reports whether the members that take keys in one view do so in another too.
func areUp(of, in membership.View) bool {
	for id, m := range of {
		if takesKeys(m) && !takesKeys(in[id]) {
			return false
		}
	}
	return true
}

func (r *Ring) build(members membership.View) *ring.Snapshot {
	var nodes []ring.Node
	for id, m := range members {
		if takesKeys(m) {
			nodes = append(nodes, ring.Node{Name: strconv.FormatUint(id, 10), Weight: 1})
		}
	}
	if err := r.points.SetNodes(nodes...); err != nil {
		r.system.Log().Named("node").Error("hash ring not updated", zap.Int("members", len(nodes)), zap.Error(err))
	}
	return r.points.Snapshot()
}
