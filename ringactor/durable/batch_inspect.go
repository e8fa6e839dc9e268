package durable

import (
	"fmt"
	"iter"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

// shownPageBytes is the size after which a page for operators gets no further entry. Converting it
// takes about a time slice.
const shownPageBytes = 128 << 10

// inspect answers the requests of operators that change nothing. It returns nil for all others.
func (b *batch) inspect(reply *Reply, request proto.Message) *Reply {
	var answer proto.Message
	switch m := request.(type) {
	case *effects.ListKeys:
		answer = b.base.listKeys(m)
	case *effects.ShowState:
		answer = &effects.Payload{}
		if state := b.base.Get(m.GetKey()); len(state) > 0 {
			answer = b.showState(state)
		}
	case *effects.ShowCollections:
		answer = b.showCollections(m.GetKey())
	case *effects.ReadCollection:
		if answer, reply.Failed = b.readCollection(m); reply.Failed != nil {
			return reply
		}
	case *effects.ListItems:
		answer = b.listItems(m)
	case *effects.ExportKeys:
		answer = b.exportKeys(m)
	case *effects.GetStats:
		answer = b.stats()
	default:
		return nil
	}
	reply.Message = consensus.Pack(answer)
	return reply
}

// intervene runs the requests of operators that change something.
func (b *batch) intervene(r *request, request proto.Message) (*anypb.Any, *partition.Failed) {
	var answer proto.Message
	var err error
	switch m := request.(type) {
	case *effects.ResolveItems:
		answer, err = b.resolveItems(r, m)
	case *effects.ResolveReminder:
		err = b.resolveReminder(m.GetRef(), m.GetDrop())
	case *effects.DeleteKey:
		err = b.deleteKey(m.GetKey())
	case *effects.ImportKeys:
		answer = b.importKeys(m)
	default:
		err = invalidTurn("%T is no request", request)
	}
	switch {
	case err != nil:
		return nil, failure(r.key, err)
	case answer == nil:
		return nil, nil
	}
	return consensus.Pack(answer), nil
}

// usedKeys iterates in order over the keys that have a state, items or reminders.
func (s State) usedKeys(prefix, after string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for from := max(prefix, after+"\x00"); ; {
			next := ""
			for key := range s.Keys(from) {
				next = key
				break
			}
			if k, _, ok := s.remindersOf.From(prefixOf(from).String()); ok && (next == "" || table.Text(k) < next) {
				next = table.Text(k)
			}
			if k := s.collections.NextKey(from); k != "" && (next == "" || k < next) {
				next = k
			}
			if next == "" || !strings.HasPrefix(next, prefix) || s.share.Owns(next) && !yield(next) {
				return
			}
			from = next + "\x00"
		}
	}
}

func (s State) listKeys(m *effects.ListKeys) *effects.KeyList {
	list, size := &effects.KeyList{}, 0
	for key := range s.usedKeys(m.GetPrefix(), m.GetAfter()) {
		if list.More = len(list.Keys) >= pageLimit(m.GetLimit()) || size > shownPageBytes; list.More {
			break
		}
		listed := &effects.KeySize{Key: key, Bytes: uint32(len(s.Get(key)))}
		for _, c := range s.collections.Of(key) {
			listed.Items += c.GetCount()
		}
		list.Keys = append(list.Keys, listed)
		size += len(key)
	}
	return list
}

func pageLimit(asked uint32) int { return int(min(max(asked, 1), maxPageKeys)) }

// isUsed reports whether a key has a state, items or reminders after the changes so far.
func (b *batch) isUsed(key string) bool {
	if len(b.state(key)) > 0 || len(b.collections.Of(key)) > 0 {
		return true
	}
	for id := range b.base.remindersOfKey(key) {
		if !b.removed[id.GetNumber()] {
			return true
		}
	}
	for _, r := range b.entry.Added {
		if r.GetKey() == key {
			return true
		}
	}
	return false
}

func (b *batch) deleteKey(key string) error {
	if !b.isUsed(key) {
		return &partition.Error{Code: partition.CodeNotFound, Message: fmt.Sprintf("key %.100q has no state, items or reminders", key)}
	}
	draft := b.newDraft(key)
	if err := draft.Try(draft.ClearAll); err != nil {
		return err
	}
	return b.store(key, effect{before: b.state(key), cancelled: true, draft: draft})
}

func (b *batch) stats() *effects.Stats {
	stats := &effects.Stats{Keys: uint64(b.base.Len()), Bytes: uint64(b.base.bytes()), StoredItems: uint64(b.base.collections.Len())}
	for _, place := range allPlaces {
		stats.Items = append(stats.Items, uint64(b.base.effectState().Usage(place).Count))
	}
	stats.Items = append(stats.Items, uint64(b.base.Reminders()))
	if s, ok := b.around.runner.(*server); ok {
		s.review.load.describe(stats, s.env.Boot())
	}
	return stats
}
