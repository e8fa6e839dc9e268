package turn

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxDerivingEntry is the size of an entry above which keys are only marked. An import or a transaction
// adds many keys to one entry, and their index entries may be larger than their states.
const maxDerivingEntry = 2 * batchBytes

// Derived counts what a batch has done with indexes and expiry.
type Derived struct {
	// Refreshed is the number of keys that were indexed in the background.
	Refreshed, Expired, Queries uint64
}

// derive adds all that follows from the changes of a key to them: its index entries, and its stamp. It
// looks only at the states before and after, and at whether items have changed.
//
// With mayFail it fails if an index's function does. Without, the key is marked for a later update
// instead. Either way it must run within [Batch.Run], because it calls the app's code.
func (b *Batch) derive(key string, e *changes, mayFail bool) error {
	if !indexes.HasCatalog(b.tx) {
		return nil
	}
	catalog, stateChanged := b.catalog(), !bytes.Equal(e.before, e.after)
	if stateChanged && len(catalog.GetIndexes()) > 0 {
		var entries []*indexes.Entries
		if mayFail {
			var err error
			if entries, err = b.entriesOf(e.after); err != nil {
				return err
			}
		} else {
			entries, _ = b.screenedEntriesOf(key, e.after)
		}
		if b.size > maxDerivingEntry {
			entries = b.marksFor(e.after, nil)
		}
		indexes.Set(b.fork(e), key, entries)
	}
	if catalog.GetStamps() != nil && (stateChanged || len(e.draft.Changes()) > 0) {
		if tx := b.fork(e); catalog.GetStamps().GetRemoving() || len(e.after) == 0 && len(items.Of(tx, key)) == 0 {
			indexes.Stamps.Delete(tx, key)
		} else {
			indexes.Stamps.Put(tx, &indexes.Stamp{Key: key, TimeMs: b.clockMs()})
		}
	}
	return nil
}

// catalog returns the catalog after the changes so far. Whoever changes it stores it in tx.
func (b *Batch) catalog() *indexes.Catalog {
	if b.derives == nil {
		b.derives = indexes.CatalogOf(b.tx)
	}
	return b.derives
}

// clockMs returns the time on the clock of relative reminders, on which the time counts while the
// cluster is down.
func (b *Batch) clockMs() int64 { return b.nowMs() + b.Entry.Clock.GetMissedMs() }

// marksFor returns what the indexes have of a state that no function has seen: a mark in each. If why isn't
// nil, the functions that this program has count as failed.
func (b *Batch) marksFor(state []byte, why error) (all []*indexes.Entries) {
	for _, index := range b.catalog().GetIndexes() {
		if len(state) == 0 || index.GetRemoving() {
			continue
		}
		in := &indexes.Entries{Index: index.GetId(), Mark: indexes.Stale}
		if why != nil && b.p.Settings.Indexes.Of(index) != nil {
			markFailed(in, why)
		}
		all = append(all, in)
	}
	return all
}

func markFailed(in *indexes.Entries, why error) {
	in.Mark, in.Tuples, in.Error = indexes.Failed, nil, protocol.Encodable(protocol.FailedFrom("", why).GetMessage(), maxErrorText/4)
}

// entriesOf returns what the indexes have of a state. Those that the program lacks have a mark, and so
// have those whose function fails. The error is the first of these failures.
func (b *Batch) entriesOf(state []byte) (all []*indexes.Entries, first error) {
	declared := b.p.Settings.Indexes
	if len(state) == 0 || len(declared.List()) == 0 {
		return b.marksFor(state, nil), nil
	}
	var value any
	if err := b.callApp(func() (err error) { value, err = declared.Decode(state); return err }); err != nil {
		return b.marksFor(state, err), err
	}
	for _, index := range b.catalog().GetIndexes() {
		if index.GetRemoving() {
			continue
		}
		in := &indexes.Entries{Index: index.GetId()}
		all = append(all, in)
		def := declared.Of(index)
		if def == nil {
			in.Mark = indexes.Stale
			continue
		}
		if err := b.callApp(func() (err error) { in.Tuples, err = tuplesOf(def, value); return err }); err != nil {
			markFailed(in, err)
			first = cmp.Or(first, error(&indexError{def.Name, err}))
		}
	}
	return all, first
}

// indexingURL stands for the type of a message where the app's code runs without one.
const indexingURL = "type.googleapis.com/rivven.effects.v1.Indexed"

// screenedEntriesOf is entriesOf outside of a turn. A state on which the app's code keeps crashing or
// blocking counts as failed. It returns marks and false if that code must not run at the moment.
func (b *Batch) screenedEntriesOf(key string, state []byte) (_ []*indexes.Entries, ran bool) {
	if len(state) > 0 && b.p.Screen != nil {
		r := &Request{Key: key, Message: &anypb.Any{TypeUrl: indexingURL, Value: state}}
		b.p.Runner.BeginTurn(r)
		switch failed := b.p.Screen(r); {
		case failed != nil && r.Final:
			return b.marksFor(state, failed.AsError()), true
		case failed != nil:
			return b.marksFor(state, nil), false
		}
	}
	entries, _ := b.entriesOf(state)
	return entries, true
}

// tuplesOf calls the function of an index, and returns its tuples in their order, each once.
func tuplesOf(def *indexes.Definition, value any) (tuples [][]byte, err error) {
	def.Tuples(value, func(tuple []any) {
		encoded, bad := indexes.Encode(tuple)
		switch {
		case bad != nil:
			err = protocol.Invalid("%v", bad)
		case len(encoded) > indexes.MaxTuple:
			err = protocol.TooLarge("the values of an entry have %d bytes, allowed are %d", len(encoded), indexes.MaxTuple)
		case len(encoded) > 0:
			tuples = append(tuples, encoded)
		}
	})
	slices.SortFunc(tuples, bytes.Compare)
	tuples = slices.CompactFunc(tuples, bytes.Equal)
	size := 0
	for _, tuple := range tuples {
		size += len(tuple)
	}
	if len(tuples) > indexes.MaxEntries || size > indexes.MaxBytes {
		err = protocol.TooLarge("the key has %d entries with %d bytes, allowed are %d and %d", len(tuples), size, indexes.MaxEntries, indexes.MaxBytes)
	}
	return tuples, err
}

// callApp runs code of the application other than its handler, and turns a panic into an error.
func (b *Batch) callApp(f func() error) (err error) {
	call := func() {
		defer func() {
			if fault := recover(); fault != nil {
				err = &panicError{protocol.Failedf(partition.CodePanicked, "its function panicked: %v", fault).AsError(), zap.StackSkip("", 1).String}
			}
		}()
		err = f()
	}
	if b.p.Watch == nil {
		call()
	} else {
		b.p.Watch(call)
	}
	return err
}

// panicError is a panic of the app's code.
type panicError struct {
	error
	stack string
}

func (e *panicError) Unwrap() error { return e.error }

// indexError is the failure of the function of an index.
type indexError struct {
	name  string
	cause error
}

func (e *indexError) Error() string { return e.named().Error() }

// Unwrap has the error with the name of the index first, so that it is the one that callers get.
func (e *indexError) Unwrap() []error { return []error{e.named(), e.cause} }

func (e *indexError) named() error {
	return protocol.Prefixed(fmt.Sprintf("index %q", e.name), e.cause)
}

// failDerive returns the failure of a turn for an error of derive.
func failDerive(r *Request, err error) *partition.Failed {
	if panicked, ok := errors.AsType[*panicError](err); ok {
		r.Stack = panicked.stack
	}
	return protocol.FailedFrom(r.Key, err)
}
