package durable

import (
	"io"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// ReasonStale is the reason of a refusal: the entry was evaluated on another state, or in another term.
// It had no effect.
const ReasonStale = replica.ReasonStale

// State is the state of one partition at one log index. It is immutable, so a copy is cheap and any
// goroutine may read it. Callers must not change the records that it returns. The zero value is the
// state before the first entry.
type State struct{ inner replica.State }

// Check refuses a command that can't be applied to any state.
func Check(command proto.Message) error { return replica.Check(command) }

// ReadState reads a snapshot. It checks the checksum, the counts and the digest.
func ReadState(r io.Reader) (State, error) {
	s, err := replica.ReadState(r)
	return State{s}, err
}

// WriteTo writes the state as a snapshot. Equal states have equal snapshots.
func (s State) WriteTo(w io.Writer) (int64, error) { return s.inner.WriteTo(w) }

// Apply returns the state after an entry that is in the log with a term. It is a pure function, so all
// replicas get the same. After an error the state is the old one. The error is a *consensus.Refusal, or
// consensus.ErrHalt if the entry has a patch that was made for another state.
func (s State) Apply(term uint64, e *Entry) (State, error) {
	next, err := s.inner.Apply(term, e)
	return State{next}, err
}

// Last returns the id of the last entry, 0 before the first.
func (s State) Last() uint64 { return s.inner.Last }

// Digest is the sum of the hashes of all records. Replicas that applied the same entries have the same.
func (s State) Digest() uint64 { return s.inner.Digest() }

// Len returns the number of keys that have a state.
func (s State) Len() int { return keystates.Table.Len(s.inner.Tx()) }

// Get returns the encoded state of a key, which is empty if it has none.
func (s State) Get(key string) []byte { return keystates.Get(s.inner.Tx(), key) }

// Keys iterates over the keys that have a state, in their order, starting at first.
func (s State) Keys(first string) iter.Seq2[string, []byte] {
	return keystates.From(s.inner.Tx(), first)
}

// Reminders returns the number of reminders that wait.
func (s State) Reminders() int { return reminders.Table.Len(s.inner.Tx()) }

// RemindersOf returns the number of reminders that wait for a key.
func (s State) RemindersOf(key string) (count int) {
	for range reminders.OfKey(s.inner.Tx(), key, nil) {
		count++
	}
	return count
}

// Items iterates over the stored names and the encoded values in a collection of a key, for the
// runtime's own checks.
func (s State) Items(key, collection string) iter.Seq2[string, []byte] {
	tx := s.inner.Tx()
	return items.In(tx, items.CollectionOf(tx, key, collection), items.Range{})
}

// Share says which keys a partition has that takes part in splits, for the runtime's own checks. The
// state may have records of other keys during a split, and for a while after it.
func (s State) Share() *keymap.Share { return s.inner.Share }

// Effects returns the messages, activities and events, for the runtime's own checks.
func (s State) Effects() *replica.Effects { return (*replica.Effects)(s.inner.Tx()) }
