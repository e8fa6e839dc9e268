package replica

import (
	"fmt"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
)

// pagedTree is a stored.Tree that counts how many of its pages were read for the first time.
type pagedTree struct {
	stored.List
	loaded map[int]bool
}

const pageRecords = 8

func (t *pagedTree) page(key string) int {
	i, _ := t.Search(key)
	return i / pageRecords
}

func (t *pagedTree) Warm(key string) bool { return t.loaded[t.page(key)] }

func (t *pagedTree) Get(key string) (value []byte, ok bool, err error) {
	t.loaded[t.page(key)] = true
	return t.List.Get(key)
}

func (t *pagedTree) Walk(span stored.Span, visit func(k, v []byte) bool) error {
	return t.List.Walk(span, func(k, v []byte) bool {
		t.loaded[t.page(string(k))] = true
		return visit(k, v)
	})
}

// fetchedChange adds what an entry does to record i.
type fetchedChange func(e *entry.Entry, i int, key string)

func TestApplyFindsWhatAnEntryNamesInTheCache(t *testing.T) {
	reminderID := func(i int) *reminders.ReminderID { return &reminders.ReminderID{DueMs: 5, Number: uint64(i + 1)} }
	var (
		putKey fetchedChange = func(e *entry.Entry, _ int, key string) {
			e.Keys = append(e.Keys, &keystates.Key{Key: key, State: []byte("s")})
		}
		putID fetchedChange = func(e *entry.Entry, _ int, key string) {
			e.Ids = append(e.Ids, &replies.RequestID{Key: key, Id: []byte("id")})
		}
		putReminder fetchedChange = func(e *entry.Entry, i int, key string) {
			e.Added = append(e.Added, &reminders.Reminder{Id: reminderID(i), Key: key, Name: "name"})
		}
		putItem fetchedChange = func(e *entry.Entry, _ int, key string) {
			e.Items = append(e.Items, &items.Change{Key: key, Collection: "c", Writes: []*items.Write{{Name: []byte("n")}}})
		}
		putMessage fetchedChange = func(e *entry.Entry, i int, key string) {
			e.Effects = append(e.Effects, &entry.Change{Change: &entry.Change_Put{Put: &messages.Pending{Number: uint64(i + 1), Key: key, Place: messages.Inbox}}})
		}
		putEvent fetchedChange = func(e *entry.Entry, i int, key string) {
			e.Effects = append(e.Effects, &entry.Change{Change: &entry.Change_Publish{Publish: &events.Event{Number: uint64(i + 1), Key: key}}})
		}
	)
	for name, c := range map[string]struct{ fill, change fetchedChange }{
		"keys":      {putKey, putKey},
		"ids":       {putID, putID},
		"reminders": {putReminder, putReminder},
		"items":     {putItem, putItem},
		"messages":  {putMessage, putMessage},
		"patches": {putKey, func(e *entry.Entry, _ int, key string) {
			e.Patches = append(e.Patches, &keystates.Patch{Key: key, OldHash: xxhash.Sum64String("s"), Pieces: []*keystates.Patch_Piece{{Length: 1}}})
		}},
		"a sweep": {putKey, func(e *entry.Entry, _ int, key string) {
			e.Parts = append(e.Parts, &entry.Entry{Keys: []*keystates.Key{{Key: key}}})
		}},
		"forgotten ids": {putID, func(e *entry.Entry, _ int, key string) {
			e.Forgotten = append(e.Forgotten, &replies.RequestID{Key: key, Id: []byte("id")})
		}},
		"removed reminders":   {putReminder, func(e *entry.Entry, i int, _ string) { e.Removed = append(e.Removed, reminderID(i)) }},
		"cancelled reminders": {putReminder, func(e *entry.Entry, _ int, key string) { e.Cancelled = append(e.Cancelled, key) }},
		"removed messages": {putMessage, func(e *entry.Entry, i int, _ string) {
			e.Effects = append(e.Effects, &entry.Change{Change: &entry.Change_Remove{Remove: uint64(i + 1)}})
		}},
		"removed events": {putEvent, func(e *entry.Entry, i int, _ string) {
			e.Effects = append(e.Effects, &entry.Change{Change: &entry.Change_RemoveEvent{RemoveEvent: uint64(i + 1)}})
		}},
	} {
		t.Run(name, func(t *testing.T) { checkPrefetch(t, c.fill, c.change) })
	}
}

// checkPrefetch stores records, and then changes one in the middle of every fourth page.
func checkPrefetch(t *testing.T, fill, change fetchedChange) {
	const count, changed = 128 * pageRecords, 32
	first, second := &entry.Entry{Id: 1}, &entry.Entry{Id: 2, Base: 1}
	for i := range count {
		key := fmt.Sprintf("key%04d", i)
		if fill(first, i, key); i%(count/changed) == pageRecords/2 {
			change(second, i, key)
		}
	}
	m, tree := &machine{replica: &Replica{}}, &pagedTree{loaded: map[int]bool{}}
	apply := func(e *entry.Entry) {
		if _, err := m.Apply(consensus.Entry{Command: e}); err != nil {
			t.Fatal(err)
		}
	}
	apply(first)
	_, changes := m.Freeze()
	tree.List = tree.With(changes)
	m.Rebase(stored.NewVersion(tree, func(err error) error { return err }))

	reads := m.ColdReads(second)
	if len(reads) < changed || len(tree.loaded) > 0 {
		t.Fatalf("there are %d reads, and listing them has read %d pages", len(reads), len(tree.loaded))
	}
	for _, read := range reads {
		read()
	}
	fetched := len(tree.loaded)
	apply(second)
	if late := len(tree.loaded) - fetched; late > 1 { // each entry looks at the oldest request id
		t.Errorf("%d pages were fetched, and Apply has read %d more", fetched, late)
	}
}
