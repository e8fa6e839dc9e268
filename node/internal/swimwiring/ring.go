package swimwiring

import (
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

// Ring is the hash ring over the members that are up. Its nodes are named by their ids in decimal. It is safe for concurrent use.
type Ring struct {
	current atomic.Pointer[memberRing]

	mu     sync.Mutex // lets each lookup get the ring over its own members
	points *ring.HashRing
}

// memberRing is the hash ring over one state of the membership. The first lookup builds the ring: building it for each of hundreds of members that
// join at once would take more time than everything else that the node does for them.
type memberRing struct {
	ring    func() *ring.Snapshot
	members membership.View
}

// NewRing returns an empty ring with a number of points for each member.
func NewRing(virtualNodes int) *Ring {
	r := &Ring{points: ring.New(virtualNodes)}
	empty := r.points.Snapshot()
	r.current.Store(&memberRing{ring: func() *ring.Snapshot { return empty }})
	return r
}

// Update publishes the ring over a copy of the members.
func (r *Ring) Update(members membership.View, log *zap.Logger) {
	members = maps.Clone(members)
	r.current.Store(&memberRing{members: members, ring: sync.OnceValue(func() *ring.Snapshot { return r.build(members, log) })})
}

// Snapshot returns the present ring.
func (r *Ring) Snapshot() *ring.Snapshot { return r.current.Load().ring() }

// KeyOwner returns the member that the present ring assigns a key to, or [ring.ErrEmptyRing].
func (r *Ring) KeyOwner(key string) (*membership.Member, error) {
	current := r.current.Load()
	name, err := current.ring().KeyOwner([]byte(key))
	if err != nil {
		return nil, err
	}
	id, err := strconv.ParseUint(name, 10, 64)
	if err != nil {
		return nil, err
	}
	return current.members[id], nil
}

func (r *Ring) build(members membership.View, log *zap.Logger) *ring.Snapshot {
	var nodes []ring.Node
	for _, m := range members.Sorted() {
		if m.Up() {
			nodes = append(nodes, ring.Node{Name: strconv.FormatUint(m.GetNodeId(), 10), Weight: 1})
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.points.SetNodes(nodes...); err != nil {
		log.Error("hash ring not updated", zap.Int("members", len(nodes)), zap.Error(err))
	}
	return r.points.Snapshot()
}
