package views

import (
	"bytes"
	"iter"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The limits of a page of a scan. A scan has one page of a partition on its way, so small pages would
// leave it waiting for round trips.
const (
	maxScanKeys  = 4096
	maxScanBytes = protocol.MaxRuntimeMessage
)

func (v *Partition) readKeys(m *protocol.ReadKeys) *protocol.KeyPage {
	first := string(m.GetPrefix())
	if bytes.Compare(m.GetAfter(), m.GetPrefix()) >= 0 {
		first = string(m.GetAfter()) + "\x00"
	}
	page, size, prefix := &protocol.KeyPage{}, 0, string(m.GetPrefix())
	for key, state := range keystates.From(v.tx(), first) {
		if !strings.HasPrefix(key, prefix) {
			break
		}
		if !v.State.Share.Owns(key) {
			continue
		}
		next := size + len(key) + len(state) + entry.RecordBytes
		if len(page.Keys) == v.Low.Int(lowered.PageKeys, maxScanKeys) || size > int(m.GetBytes()) || size > 0 && next > maxScanBytes {
			page.More = true
			break
		}
		page.Keys = append(page.Keys, &protocol.KeyState{Key: key, State: state})
		size = next
	}
	return page
}

// usedKeys iterates in order over the keys that have a state, items or reminders, with their states.
func (v *Partition) usedKeys(prefix, after string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		keystates.With(v.tx(), max(prefix, after+"\x00"), v.nextWithItemsOrReminders)(func(key string, state []byte) bool {
			return strings.HasPrefix(key, prefix) && (!v.State.Share.Owns(key) || yield(key, state))
		})
	}
}

// nextWithItemsOrReminders returns the first key at or after from that has items or reminders, or "" if there is none.
func (v *Partition) nextWithItemsOrReminders(from string) string {
	withItems, withReminders := items.NextKey(v.tx(), from), reminders.NextKey(v.tx(), from)
	if withItems == "" || withReminders == "" {
		return withItems + withReminders
	}
	return min(withItems, withReminders)
}

func (v *Partition) listKeys(m *protocol.ListKeys) *protocol.KeyList {
	list, size := &protocol.KeyList{}, 0
	for key, state := range v.usedKeys(m.GetPrefix(), m.GetAfter()) {
		if len(list.Keys) >= pageLimit(m.GetLimit()) || size > shownPageBytes {
			list.More = true
			break
		}
		listed := &protocol.KeySize{Key: key, Bytes: uint32(len(state))}
		for _, c := range items.Of(v.tx(), key) {
			listed.Items += c.GetCount()
		}
		list.Keys = append(list.Keys, listed)
		size += len(key)
	}
	return list
}
