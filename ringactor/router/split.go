package router

import (
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
)

// followSplits moves the open requests of keys to the partitions that have those keys now. They keep
// their numbers, by which a child finds the answers that it has inherited. All move at once, before
// any later request: the child would otherwise be told that they are answered.
func (k *kindRoute) followSplits(ctx actor.Context) {
	for _, index := range slices.Sorted(maps.Keys(k.partitions)) {
		from, ok := k.partitions[index].(*durableRoute)
		if !ok {
			continue
		}
		for _, q := range from.takeMoved(ctx) {
			q.to, _ = k.destination(q) // it has had one, so it is valid
			q.to.waiting().add(q)
			q.to.add(ctx, q)
		}
	}
}

// takeMoved removes and returns the requests whose keys belong to another partition.
func (p *durableRoute) takeMoved(ctx actor.Context) (moved []*request) {
	p.noteFollowers() // those that are answered are about to be forgotten
	var kept []*request
	next := 0
	for i, q := range p.open {
		switch {
		case q.answered:
		case q.key == "" || p.kind.layout.Of(q.key) == p.index:
			if kept = append(kept, q); i < p.next {
				next++
			}
		default:
			if p.usage.remove(q); q.stream != 0 && q.stream == p.stream {
				p.inFlightBytes -= q.bytes
			}
			moved = append(moved, q)
		}
	}
	p.open, p.next = kept, next
	p.r.scheduleSend(ctx, p.partitionRoute)
	return moved
}

// answered returns the number up to which the server may forget this router's requests. A child
// that is filling is yet to get older ones than it has had.
func (p *partitionRoute) answered() uint64 {
	if !p.kind.layout.Has(p.index) {
		return 0
	}
	return p.open[0].number - 1
}
