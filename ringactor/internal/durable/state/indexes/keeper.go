package indexes

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxErrorText limits the stored error message of a failed index function, in bytes.
const maxErrorText = 512

// App runs the functions of indexes, which are the app's code.
type App interface {
	// CallApp runs f, which calls the app's code, and turns a panic into an error.
	CallApp(f func() error) error
	// Screen must be called before index functions run outside of a turn. It returns an error if they may not run on
	// the key's state. forGood says that this is permanent, because they keep crashing or blocking on that state.
	Screen(key string, state []byte) (forGood bool, why error)
}

// Host is the interface through which a [Keeper] uses the current batch of turns.
type Host interface {
	App
	// Grow calls write if the node's budget has room, and counts the bytes that write adds against the budget.
	Grow(write func())
}

// Keeper maintains the indexes and expiry stamps of one partition during a batch of turns. It updates them in the same
// log entry that changes a key, and fills or removes indexes in the background to match the leader's program. Where it
// can't compute a key's entries it leaves a mark, so that no index is wrong unnoticed.
type Keeper struct {
	// Host may be nil for the methods that only say when work is due.
	Host Host

	Kind        string
	Declared    *Declared
	ExpireAfter time.Duration

	Tx    *store.Tx
	Share *keymap.Share
	// ClockMs is the time on the clock of relative reminders, which goes on while the cluster is down.
	ClockMs int64

	// Refreshed counts the keys that were indexed in the background.
	Refreshed uint64

	decoded *Catalog
}

// catalog returns the decoded catalog of indexes, with this batch's changes. A caller that changes it must also store
// it in Tx.
func (k *Keeper) catalog() *Catalog {
	if k.decoded == nil {
		k.decoded = CatalogOf(k.Tx)
	}
	return k.decoded
}

// Change describes how a turn has changed a key, so that [Keeper.Follow] can update the key's index entries and expiry stamp.
type Change struct {
	Key          string
	State        []byte // the state after the turn
	StateChanged bool   // otherwise only its items have changed
	// Decided says that the change can no longer be refused. If an index function fails on the new state, the key is
	// marked Failed.
	Decided bool
	// MarksOnly marks the key as Stale, so that its entries are written later, in the background. Unless Decided is
	// set, the index functions still run, and their failure refuses the change.
	MarksOnly bool
}

// Follow updates the index entries and the expiry stamp of a changed key. fork is the transaction that contains the change.
func (k *Keeper) Follow(fork *store.Tx, c Change) error {
	catalog := k.catalog()
	if c.StateChanged && len(catalog.GetIndexes()) > 0 {
		var entries []*Entries
		var err error
		if !c.Decided || !c.MarksOnly {
			entries, err = k.entriesOf(c.State)
		}
		if err != nil && !c.Decided {
			return err
		}
		if c.MarksOnly {
			entries = k.marksFor(c.State, nil)
		}
		Set(fork, c.Key, entries)
	}
	switch stamps := catalog.GetStamps(); {
	case stamps == nil:
	case stamps.GetRemoving() || len(c.State) == 0 && len(items.Of(fork, c.Key)) == 0:
		Stamps.Delete(fork, c.Key)
	default:
		Stamps.Put(fork, &Stamp{Key: c.Key, TimeMs: k.ClockMs})
	}
	return nil
}

// Check returns the error with which [Keeper.Follow] would refuse a state.
func (k *Keeper) Check(state []byte) error {
	_, err := k.entriesOf(state)
	return err
}

// marksFor returns a mark for each index, for a state whose entries haven't been computed. The marks are Stale. If why
// isn't nil, they are Failed for the indexes that this program declares.
func (k *Keeper) marksFor(state []byte, why error) (all []*Entries) {
	for _, index := range k.catalog().GetIndexes() {
		if len(state) == 0 || index.GetRemoving() {
			continue
		}
		in := &Entries{Index: index.GetId(), Mark: Stale}
		if why != nil && k.Declared.Of(index) != nil {
			markFailed(in, why)
		}
		all = append(all, in)
	}
	return all
}

func markFailed(in *Entries, why error) {
	in.Mark, in.Tuples, in.Error = Failed, nil, protocol.Encodable(protocol.FailedFrom("", why).GetMessage(), maxErrorText)
}

// entriesOf computes the entries of a state for all indexes. An index gets a mark instead if the program doesn't
// declare it, or if its function fails. The error is the first such failure.
func (k *Keeper) entriesOf(state []byte) (all []*Entries, first error) {
	declared := k.Declared
	if len(state) == 0 || len(declared.List()) == 0 {
		return k.marksFor(state, nil), nil
	}
	var value any
	if err := k.Host.CallApp(func() (err error) { value, err = declared.Decode(state); return err }); err != nil {
		return k.marksFor(state, err), err
	}
	for _, index := range k.catalog().GetIndexes() {
		if index.GetRemoving() {
			continue
		}
		in := &Entries{Index: index.GetId()}
		all = append(all, in)
		def := declared.Of(index)
		if def == nil {
			in.Mark = Stale
			continue
		}
		if err := k.Host.CallApp(func() (err error) { in.Tuples, err = tuplesOf(def, value); return err }); err != nil {
			markFailed(in, err)
			first = cmp.Or(first, error(&FunctionError{def.Name, err}))
		}
	}
	return all, first
}

// screenedEntriesOf computes a key's index entries outside of a turn, if [App.Screen] allows it. A state on which the
// app's code keeps crashing or blocking gets Failed marks. If that code only can't run at the moment, it returns Stale
// marks and false.
func (k *Keeper) screenedEntriesOf(key string, state []byte) (_ []*Entries, ran bool) {
	if len(state) > 0 {
		forGood, why := k.Host.Screen(key, state)
		if forGood {
			return k.marksFor(state, why), true
		}
		if why != nil {
			return k.marksFor(state, nil), false
		}
	}
	entries, _ := k.entriesOf(state)
	return entries, true
}

// tuplesOf calls the function of an index, and returns its tuples in their order, each once.
func tuplesOf(def *Definition, value any) (tuples [][]byte, err error) {
	def.Tuples(value, func(tuple []any) {
		encoded, bad := Encode(tuple)
		switch {
		case bad != nil:
			err = protocol.Invalid("%v", bad)
		case len(encoded) > MaxTuple:
			err = protocol.TooLarge("the values of an entry have %d bytes, allowed are %d", len(encoded), MaxTuple)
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
	if len(tuples) > MaxEntries || size > MaxBytes {
		err = protocol.TooLarge("the key has %d entries with %d bytes, allowed are %d and %d", len(tuples), size, MaxEntries, MaxBytes)
	}
	return tuples, err
}

// FunctionError is the failure of the function of an index.
type FunctionError struct {
	Index string
	Cause error
}

func (e *FunctionError) Error() string { return e.named().Error() }

// Unwrap returns the cause twice: first prefixed with the index's name, so that errors.As finds that form, and then as it is.
func (e *FunctionError) Unwrap() []error { return []error{e.named(), e.Cause} }

func (e *FunctionError) named() error {
	return protocol.Prefixed(fmt.Sprintf("index %q", e.Index), e.Cause)
}
