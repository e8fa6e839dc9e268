package replica

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/prefetch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

var _ prefetch.Machine = (*machine)(nil)

// ColdReads returns the disk reads for the records that an entry names, so that they can run before it is applied.
// Records that the entry removes without naming them, such as expired ids and cleared items, are read only while it is
// applied, also on the leader.
func (m *machine) ColdReads(command proto.Message) []prefetch.Read {
	e, ok := command.(*entry.Entry)
	if !ok || m.replica.offers.has(e) { // the leader's server has already read these records
		return nil
	}
	p := store.Prefetch{Tx: m.replica.State().Tx()} // unlike m.state, a published state never changes
	for _, part := range e.GetParts() {
		prefetchRecords(&p, part)
	}
	for _, patch := range e.GetPatches() {
		keystates.Table.PrefetchRecord(&p, &keystates.Key{Key: patch.GetKey()})
	}
	prefetchRecords(&p, e)
	return p.Reads
}

// prefetchRecords queues the disk reads for everything that applyRecords changes. Plain tables need no
// case of their own.
func prefetchRecords(p *store.Prefetch, e *entry.Entry) {
	for _, k := range e.GetKeys() {
		keystates.Table.PrefetchPut(p, k)
	}
	for _, r := range e.GetIds() {
		replies.RequestIDs.PrefetchPut(p, r)
	}
	for _, r := range e.GetForgotten() {
		replies.RequestIDs.PrefetchRecord(p, r)
	}
	for _, key := range e.GetCancelled() {
		reminders.PrefetchCancel(p, key)
	}
	for _, id := range e.GetRemoved() {
		reminders.Table.PrefetchRecord(p, &reminders.Reminder{Id: id})
	}
	for _, r := range e.GetAdded() {
		reminders.Table.PrefetchPut(p, r)
	}
	for _, c := range e.GetEffects() {
		c.Prefetch(p)
	}
	for _, c := range e.GetItems() {
		items.Prefetch(p, c)
	}
	for _, c := range e.GetRecords() {
		p.Change(c)
	}
}
