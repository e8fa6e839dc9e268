package views

import (
	"bytes"
	"iter"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reminders"
)

// maxKeyPageBytes bounds a page of a scan.
const maxKeyPageBytes = 1 << 20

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
		if len(page.Keys) == v.Low.Int(lowered.PageKeys, MaxPageKeys) || size > min(int(m.GetBytes()), maxKeyPageBytes) {
			page.More = true
			break
		}
		page.Keys = append(page.Keys, &protocol.KeyState{Key: key, State: state})
		size += len(key) + len(state) + entry.RecordBytes
	}
	return page
}

// usedKeys iterates in order over the keys that have a state, items or reminders.
func (v *Partition) usedKeys(prefix, after string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for from := max(prefix, after+"\x00"); ; {
			next := ""
			for key := range keystates.From(v.tx(), from) {
				next = key
				break
			}
			for _, k := range [...]string{reminders.NextKey(v.tx(), from), items.NextKey(v.tx(), from)} {
				if k != "" && (next == "" || k < next) {
					next = k
				}
			}
			if next == "" || !strings.HasPrefix(next, prefix) || v.State.Share.Owns(next) && !yield(next) {
				return
			}
			from = next + "\x00"
		}
	}
}

func (v *Partition) listKeys(m *protocol.ListKeys) *protocol.KeyList {
	list, size := &protocol.KeyList{}, 0
	for key := range v.usedKeys(m.GetPrefix(), m.GetAfter()) {
		if len(list.Keys) >= pageLimit(m.GetLimit()) || size > shownPageBytes {
			list.More = true
			break
		}
		listed := &protocol.KeySize{Key: key, Bytes: uint32(len(keystates.Get(v.tx(), key)))}
		for _, c := range items.Of(v.tx(), key) {
			listed.Items += c.GetCount()
		}
		list.Keys = append(list.Keys, listed)
		size += len(key)
	}
	return list
}
