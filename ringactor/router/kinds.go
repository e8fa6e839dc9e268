package router

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/limitreport"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// kindRoute holds the requests to one kind.
type kindRoute struct {
	r          *router
	name       string
	kind       *metadata.Kind // nil while the kind is unknown; its requests wait
	layout     keymap.Kind    // of kind
	usage      Limit
	metrics    kindMetrics
	senders    *layout                // nil while the kind is unknown
	partitions map[uint32]destination // those that got a request
	resize     *resize                // nil unless requests wait for the routes from before a resize

	lockedOut     *lockedOut // nil unless requests wait for locked keys
	lastLockedOut int        // how many were sent again last time
}

// route returns the route of a kind, and adds one if there is none. Routes of unknown kinds are removed with their last request.
func (r *router) route(name string) *kindRoute {
	k := r.kinds[name]
	if k == nil {
		k = &kindRoute{r: r, name: name, partitions: map[uint32]destination{}}
		r.kinds[name] = k
		if r.table != nil {
			k.setKind(r.table.Kind(name))
		}
		k.metrics = newKindMetrics(r.metrics.source, k.kind)
		k.publishLayout()
	}
	return k
}

func (k *kindRoute) setKind(kind *metadata.Kind) {
	k.kind = kind
	k.layout = keymap.NewKind(kind.GetId(), kind.GetPartitions(), func(index uint32) uint32 {
		return k.r.table.KindPartition(k.name, index).GetModulus()
	})
}

// forgetUnused keeps senders that make up names from filling the memory.
func (k *kindRoute) forgetUnused() {
	if k.kind == nil && k.usage.Requests == 0 {
		delete(k.r.kinds, k.name)
	}
}

// accept passes a request to its partition, or keeps it until the kind is known.
func (k *kindRoute) accept(ctx actor.Context, q *request) {
	if k.kind == nil {
		if k.r.graceEnded && !k.announced() {
			k.r.finish(ctx, q, k.unknown())
		}
		return
	}
	if q.ofRuntime != nil && k.acceptOfRuntime(ctx, q) || k.joinsLine(ctx, q) || k.resize != nil {
		return
	}
	to, failure := k.destination(q)
	if failure == nil && !k.r.hasRoom(*to.waiting(), k.r.cfg.Limits.Partition, q) && !q.isDelivery() && !q.rerouted {
		failure = busy(to.String(), *to.waiting())
	}
	if failure != nil {
		k.r.finish(ctx, q, failure)
		return
	}
	q.to, q.lockedOut = to, nil
	to.waiting().add(q)
	to.add(ctx, q)
}

// destination returns the route to the partition of a request.
func (k *kindRoute) destination(q *request) (destination, *partition.Failed) {
	isMachine := k.kind.GetType() == metadata.KindMachine
	switch {
	case isMachine && q.operation == message:
		return nil, failed(partition.CodeInvalid, "kind %q is a replicated state machine, whose keys take no messages: use ringactor.Apply and ringactor.Read", k.name)
	case !isMachine && q.operation != message:
		return nil, failed(partition.CodeInvalid, "the keys of kind %q are %s, which take messages only: use ringactor.Request, also to read", k.name, k.sortOfActors())
	case len(q.more) > 0 && !k.kind.GetType().IsOrdinary():
		return nil, q.unanswered(fmt.Sprintf("kind %q was deleted", k.name))
	case len(q.id) > 0 && k.kind.GetType().IsOrdinary():
		return nil, failed(partition.CodeInvalid, "the keys of kind %q are ordinary actors, which remember no request ids: send the request without one", k.name)
	case q.headers.Bytes() > protocol.MaxHeaderBytes && k.kind.GetType().IsOrdinary():
		limitreport.Counter(k.r.metrics.source, k.name, "headers").Add(1)
		return nil, failed(partition.CodeTooLarge, "the headers of a message to kind %q have %d bytes: want at most %d",
			k.name, q.headers.Bytes(), protocol.MaxHeaderBytes)
	}
	index, key := q.index, q.key
	if q.ofRuntime != nil {
		key = q.ofRuntime.OwnerOf
	}
	switch {
	case key == "":
	case k.kind.GetType() == metadata.KindPerPartition:
		index = keymap.PartitionOrNumberOf(key, k.kind.GetPartitions())
	default:
		index = k.layout.Of(key)
	}
	if index >= k.kind.GetPartitions() && k.r.table.KindPartition(k.name, index) == nil {
		if q.ofRuntime != nil { // its sender knows of a split that is on its way here
			return nil, &partition.Failed{Code: partition.CodeUnavailable, Reason: keymap.ReasonSplit, Message: k.partitionName(index) + " is not known yet"}
		}
		return nil, failed(partition.CodeInvalid, "kind %q has no partition %d: it has %d", k.name, index, k.kind.GetPartitions())
	}
	to := k.partitions[index]
	switch {
	case to != nil:
	case isMachine:
		to = newMachineRoute(k, index)
	default:
		p := newActorRoute(k, index)
		k.r.groups[p.group] = p
		to = p.protocol
	}
	k.partitions[index] = to
	return to, nil
}

func (k *kindRoute) sortOfActors() string {
	if k.kind.GetType().IsOrdinary() {
		return "ordinary actors"
	}
	return "durable actors"
}

func (k *kindRoute) groupName(index uint32) string {
	return k.kind.Group(k.r.table.KindPartition(k.name, index)).Name()
}

func (k *kindRoute) replicas(index uint32) []*metadata.KindReplica {
	return k.r.table.KindPartition(k.name, index).GetReplicas()
}

// announced reports whether this node or a registered one runs the kind, so that the controller will create it.
func (k *kindRoute) announced() bool {
	if own, ok := k.r.table.(interface{ Expects(kind string) bool }); ok && own.Expects(k.name) {
		return true
	}
	table, ok := k.r.table.(interface {
		Nodes() iter.Seq[*metadata.Node]
	})
	if !ok {
		return false
	}
	for n := range table.Nodes() {
		if slices.Contains(n.GetKinds(), k.name) {
			return true
		}
	}
	return false
}

func (k *kindRoute) unknown() *partition.Failed {
	return failed(partition.CodeNotFound, "there is no kind %q, the request had no effect: no node of the cluster has announced it", k.name)
}

func busy(where string, usage Limit) *partition.Failed {
	return failed(partition.CodeBusy, "%d requests with %d bytes to %s wait for answers, this one had no effect: try again later", usage.Requests, usage.Bytes, where)
}

// whyWaiting says why a request has no answer yet.
func (k *kindRoute) whyWaiting(q *request) string {
	switch {
	case q.delivered:
		return fmt.Sprintf("its actor on node %d did not answer in time", q.sentTo)
	case q.to != nil:
		return q.to.whyWaiting()
	case k.resize != nil:
		return fmt.Sprintf("kind %q is being resized", k.name)
	case k.r.table == nil:
		return "this node has not loaded the metadata yet"
	case k.announced():
		return fmt.Sprintf("kind %q is not created yet: it waits for more nodes that run it", k.name)
	}
	return fmt.Sprintf("there is no kind %q yet", k.name)
}

// whyNoLeader describes why no leader of a partition is known.
func (k *kindRoute) whyNoLeader(index uint32) string {
	replicas := k.replicas(index)
	if len(replicas) == 0 {
		return fmt.Sprintf("%s has no replicas yet", k.partitionName(index))
	}
	for _, replica := range replicas {
		if slices.Contains(k.r.table.Node(replica.GetNodeId()).GetKinds(), k.name) {
			return fmt.Sprintf("%s has no leader; its replicas are on %s", k.partitionName(index), nodeList(replicas))
		}
	}
	return fmt.Sprintf("%s has its replicas on %s, and none of them runs the kind", k.partitionName(index), nodeList(replicas))
}

func (k *kindRoute) partitionName(index uint32) string {
	return fmt.Sprintf("partition %d of kind %q", index, k.name)
}

// nodeList returns ids as text, such as "nodes 1, 2, 4".
func nodeList(replicas []*metadata.KindReplica) string {
	ids := make([]string, len(replicas))
	for i, replica := range replicas {
		ids[i] = fmt.Sprint(replica.GetNodeId())
	}
	if len(ids) == 1 {
		return "node " + ids[0]
	}
	return "nodes " + strings.Join(ids, ", ")
}

// onTable compares the kinds that have requests with a new state of the metadata.
func (r *router) onTable(ctx actor.Context, m *Table) {
	first := r.table == nil
	if first {
		r.env.After(unknownKindGrace, ctx.Self(), &graceEnded{})
	}
	r.table = m.State
	r.level = m.FeatureLevel
	if m.SameGroups && !first { // routes look up the replicas when they need them
		return
	}
	for _, name := range slices.Sorted(maps.Keys(r.kinds)) {
		r.kinds[name].update(ctx, r.table.Kind(name))
	}
}

// update applies the kind's record in the metadata. A kind with another id has other groups, so the routes to the old groups are discarded.
func (k *kindRoute) update(ctx actor.Context, kind *metadata.Kind) {
	if k.kind.GetId() == kind.GetId() {
		before, isResized := k.layout, k.kind.GetResizedAt() != kind.GetResizedAt()
		k.setKind(kind)
		k.publishLayout()
		if isResized || k.resize != nil {
			k.beginResize(ctx)
			return
		}
		if k.dropRepaired(ctx); k.layout != before {
			k.followSplits(ctx)
		}
		return
	}
	for _, index := range slices.Sorted(maps.Keys(k.partitions)) {
		k.r.dropRoute(k.partitions[index].groupName())
	}
	clear(k.partitions)
	k.resize = nil
	k.setKind(kind)
	k.metrics = newKindMetrics(k.r.metrics.source, kind)
	k.publishLayout()
	for _, q := range k.open() {
		k.reroute(ctx, q, fmt.Sprintf("kind %q was deleted", k.name))
	}
}

// dropRepaired discards the routes to groups that a repair has replaced, or whose split was cancelled.
func (k *kindRoute) dropRepaired(ctx actor.Context) {
	for _, index := range slices.Sorted(maps.Keys(k.partitions)) {
		to := k.partitions[index]
		if p := k.r.table.KindPartition(k.name, index); p != nil && (p.GetGroupId() == 0 || to.groupName() == k.groupName(index)) {
			continue
		}
		delete(k.partitions, index)
		k.r.dropRoute(to.groupName())
		for _, q := range k.open() {
			if q.to == to {
				k.reroute(ctx, q, to.String()+" was repaired")
			}
		}
	}
}

// dropRoute discards the route to a group, so that its timers find no requests.
func (r *router) dropRoute(group string) {
	if p := r.groups[group]; p != nil {
		p.open, p.next = nil, 0
		p.withdrawLanes()
		p.protocol.onDropped()
		delete(r.groups, group)
	}
}

// reroute handles a request whose group is gone. One that the group may have received is not sent
// to another.
func (k *kindRoute) reroute(ctx actor.Context, q *request, why string) {
	q.to = nil
	if q.ambiguous {
		k.r.fail(ctx, q, why)
	} else {
		k.accept(ctx, q)
	}
}

// open returns the requests that are not answered, in the order of their arrival.
func (k *kindRoute) open() []*request {
	return slices.DeleteFunc(k.r.deadlines.all(), func(q *request) bool { return q.route != k })
}

// failUnknownKinds answers the requests that have waited for a kind that doesn't exist. Later ones fail at once.
func (r *router) failUnknownKinds(ctx actor.Context) {
	r.graceEnded = true
	for _, name := range slices.Sorted(maps.Keys(r.kinds)) {
		if k := r.kinds[name]; k.kind == nil && !k.announced() {
			for _, q := range k.open() {
				r.finish(ctx, q, k.unknown())
			}
		}
	}
}

// PartitionOf returns the partition of a key in a kind with so many partitions, until that splits.
func PartitionOf(key string, partitions uint32) uint32 {
	return keymap.PartitionOf(key, partitions)
}
