package manager

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// openedReplicas keeps what [Kind.Open] returned for each partition with a replica on this node. A replica's state machine and its server share data, and the state machine
// continues when the partition manager restarts, so this table outlives the manager. It is safe for concurrent use.
type openedReplicas struct {
	kinds   map[string]*Kind
	servers Servers
	paused  atomic.Bool   // the node runs no code of the app
	reports atomic.Uint64 // see topichost.Config.Sequence

	openStandIn func(partition.Group) Replica

	mu      sync.Mutex
	byGroup map[string]Replica
	level   uint32 // the feature level that all nodes have
}

func newOpenedReplicas(kinds []Kind, servers Servers) *openedReplicas {
	o := &openedReplicas{kinds: make(map[string]*Kind, len(kinds)), servers: servers, byGroup: map[string]Replica{}}
	for i := range kinds {
		o.kinds[kinds[i].Name] = &kinds[i]
	}
	return o
}

// runs reports whether this node runs a kind.
func (o *openedReplicas) runs(k *metadata.Kind) bool {
	own := o.kinds[k.GetName()]
	return own != nil && own.Type == k.GetType()
}

// standsIn reports whether this node can serve a durable kind without the kind's code, in order to finish its transactions.
func (o *openedReplicas) standsIn(k *metadata.Kind) bool {
	return o.openStandIn != nil && k.GetType() == metadata.KindDurable && !o.runs(k)
}

// open returns what this node runs for a partition. It recovers from panics, because Open may be the application's code.
func (o *openedReplicas) open(k *metadata.Kind, g partition.Group) (r Replica, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	name := g.Name()
	if r, ok := o.byGroup[name]; ok {
		return r, nil
	}
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("open partition %d of kind %q: panic: %v", g.Partition, g.Kind, fault)
		}
	}()
	open := o.openStandIn
	if o.runs(k) {
		open = o.kinds[g.Kind].Open
	}
	if r = open(g); r.Machine == nil {
		return r, fmt.Errorf("open partition %d of kind %q: Open returned no Machine", g.Partition, g.Kind)
	}
	if r.Durable != nil {
		r.Durable.SetFeatureLevel(o.level)
	}
	o.byGroup[name] = r
	return r, nil
}

// machine returns the constructor of a partition's state machine, or nil if this node can't run a replica of it. Only
// the kinds that are state machines need code of the application.
func (o *openedReplicas) machine(k *metadata.Kind, g partition.Group) func() consensus.Machine {
	switch {
	case o.paused.Load() && k.GetType() == metadata.KindMachine:
	case o.runs(k), o.standsIn(k):
		return func() consensus.Machine {
			r, err := o.open(k, g)
			if err != nil {
				panic(err) // the replica is started again later
			}
			return r.Machine()
		}
	default:
		return o.servers.BareMachine(k.GetType())
	}
	return nil
}

// groups returns the names of the groups that were opened, in order.
func (o *openedReplicas) groups() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Sorted(maps.Keys(o.byGroup))
}

func (o *openedReplicas) has(group string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, ok := o.byGroup[group]
	return ok
}

func (o *openedReplicas) count() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.byGroup)
}

func (o *openedReplicas) forget(group string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.byGroup, group)
}

// setFeatureLevel passes the level that all nodes have on to the servers of durable kinds.
func (o *openedReplicas) setFeatureLevel(level uint32) {
	o.servers.SetFeatureLevel(level)
	o.mu.Lock()
	changed := o.level != level
	o.level = level
	o.mu.Unlock()
	if changed {
		o.eachDurable(func(r DurableReplica) { r.SetFeatureLevel(level) })
	}
}

// release tells the servers of durable kinds not to wait for blocked handlers, so that the manager can stop.
func (o *openedReplicas) release() { o.eachDurable(DurableReplica.Release) }

func (o *openedReplicas) eachDurable(f func(DurableReplica)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, group := range slices.Sorted(maps.Keys(o.byGroup)) {
		if r := o.byGroup[group].Durable; r != nil {
			f(r)
		}
	}
}
