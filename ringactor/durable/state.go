package durable

import (
	"cmp"
	"iter"
	"math"

	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/tree"
)

// State is the state of one partition at one log index. It is immutable, so a copy is cheap and any goroutine may read it. Callers must not change the records that it
// returns. The zero value is the state before the first entry.
type State struct {
	last         uint64 // id of the last entry
	timeMs       int64  // of the last entry
	nextReminder uint64 // the number of the last reminder
	digest       uint64
	memory       int64  // of all records, in bytes; see memoryOf
	clock        *Clock // of the last entry; nil while the rules from before feature level 3 apply
	failing      int    // reminders on which the handler has failed

	// These change with almost every entry, are bounded by the routers, and stay in memory.
	sessions tree.Tree[nodeID, *Session]
	answers  tree.Tree[answerID, *Answer]

	// keys.go has the keys of these tables.
	keys        table.Table // of Key
	reminders   table.Table // of Reminder, by time
	remindersOf table.Table // an index by key and time
	named       table.Table // the times of the reminders that have a name, by key and name
	ids         table.Table // of RequestID
	idTimes     table.Table // an index by time

	base *stored.Version // the checkpoint below the tables, nil if they are all in memory

	effects *effects.State // nil until there are any; never changed in place

	collections collections.State

	share *effects.Share // nil until it takes part in a split
}

var noEffects = &effects.State{}

func (s *State) effectState() *effects.State { return cmp.Or(s.effects, noEffects) }

// bytes estimates the memory of all records.
func (s *State) bytes() int64 { return s.memory + s.effectState().Memory() + s.collections.Memory() }

type nodeID uint64

// Compare orders by node id.
func (k nodeID) Compare(o nodeID) int { return cmp.Compare(k, o) }

// answerID is the number of a request of a node's session.
type answerID struct{ node, number uint64 }

// Compare orders by node and number.
func (k answerID) Compare(o answerID) int {
	return cmp.Or(cmp.Compare(k.node, o.node), cmp.Compare(k.number, o.number))
}

// Last returns the id of the last entry, 0 before the first.
func (s State) Last() uint64 { return s.last }

// Digest is the sum of the hashes of all records. Replicas that applied the same entries have the same digest.
func (s State) Digest() uint64 {
	const multiplier = 0x9e3779b97f4a7c15 // any large odd number
	digest := s.digest + s.last*multiplier + s.effectState().Digest() + s.collections.Digest()
	if s.clock != nil {
		digest += records.Hash(kindClock, s.clock)
	}
	if s.share != nil {
		digest += records.Hash(kindShare, s.share)
	}
	return digest
}

// elapsedMs returns the time of the last entry on the clock by which ids and sessions age.
func (s *State) elapsedMs() int64 {
	if s.clock == nil {
		return s.timeMs
	}
	return s.clock.GetElapsedMs()
}

// Len returns the number of keys that have a state.
func (s State) Len() int { return s.keys.Len() }

// Get returns the encoded state of a key, which is empty if it has none.
func (s State) Get(key string) []byte {
	encoded, _ := s.keys.Get(key)
	return stateIn(encoded)
}

// stateIn returns the state in an encoded Key, without a copy.
func stateIn(encoded []byte) []byte {
	const stateField = 2
	return records.BytesField(encoded, stateField)
}

// Keys iterates over the keys that have a state, in their order, starting at first.
func (s State) Keys(first string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for k, v := range s.keys.Range("", first) {
			if !yield(k, stateIn(v)) {
				return
			}
		}
	}
}

// Reminders returns the number of reminders that wait.
func (s State) Reminders() int { return s.reminders.Len() }

// RemindersOf returns the number of reminders that wait for a key.
func (s State) RemindersOf(key string) (count int) {
	for range s.remindersOfKey(key) {
		count++
	}
	return count
}

// Share says which keys a partition has that takes part in splits, for the runtime's own checks. The
// state may have records of other keys during a split, and for a while after it.
func (s State) Share() *effects.Share { return s.share }

// Effects returns the messages, activities and events, for the runtime's own checks.
func (s State) Effects() *effects.State { return s.effectState() }

// nextDue returns the first of the relative reminders or of the others, nil if there is none.
func (s *State) nextDue(relative bool) *Reminder {
	for r := range s.remindersByTime(relative) {
		return r
	}
	return nil
}

// reminder returns the reminder that is due at a time, nil if there is none.
func (s *State) reminder(at due) *Reminder {
	encoded, ok := s.reminders.Get(at.key())
	if !ok {
		return nil
	}
	return records.Decode(encoded, &Reminder{})
}

// namedReminder returns the reminder of a key that has a name, nil if there is none.
func (s *State) namedReminder(key, name string) *Reminder {
	at, ok := s.named.Get(keyID{key, name}.key())
	if !ok {
		return nil
	}
	return s.reminder(parseDue(string(at)))
}

// remindersFrom iterates over the reminders from a time on.
func (s *State) remindersFrom(from due) iter.Seq[*Reminder] {
	all := s.reminders.Range("", from.key())
	return func(yield func(*Reminder) bool) {
		all(func(_ string, encoded []byte) bool { return yield(records.Decode(encoded, &Reminder{})) })
	}
}

// remindersByTime iterates over the relative reminders, or over the others.
func (s *State) remindersByTime(relative bool) iter.Seq[*Reminder] {
	all := s.remindersFrom(due{timeMs: math.MinInt64, relative: relative})
	return func(yield func(*Reminder) bool) {
		all(func(r *Reminder) bool { return r.GetId().GetRelative() == relative && yield(r) })
	}
}

// duesOfKey iterates over the times of a key's reminders, from one on.
func (s *State) duesOfKey(key string, from due) iter.Seq[due] {
	prefix := prefixOf(key).String()
	all := s.remindersOf.Range(prefix, prefix+from.key())
	return func(yield func(due) bool) {
		all(func(k string, _ []byte) bool { return yield(parseDue(k[len(prefix):])) })
	}
}

// remindersOfKey iterates over the reminders of a key.
func (s *State) remindersOfKey(key string) iter.Seq[*ReminderID] {
	all := s.duesOfKey(key, firstDue)
	return func(yield func(*ReminderID) bool) {
		all(func(at due) bool {
			return yield(&ReminderID{DueMs: at.timeMs, Number: at.number, Relative: at.relative})
		})
	}
}

// session returns what is remembered of a router, nil if it is unknown.
func (s *State) session(node uint64) *Session {
	session, _ := s.sessions.Get(nodeID(node))
	return session
}

// requestID returns what is remembered of a request with an id, nil if nothing is.
func (s *State) requestID(key string, id []byte) *RequestID {
	encoded, ok := s.ids.Get(keyID{key, string(id)}.key())
	if !ok {
		return nil
	}
	return records.Decode(encoded, &RequestID{})
}

// answer returns the answer to a request of a node's session, nil if there is none.
func (s *State) answer(node, number uint64) *Reply {
	a, _ := s.answers.Get(answerID{node, number})
	return a.GetReply()
}

// The kinds of records in snapshots and digests. The numbers must not change.
const (
	kindEnd      = 0
	kindKey      = 1
	kindSession  = 2
	kindReminder = 3
	kindID       = 4
	kindAnswer   = 5
	kindClock    = 6 // only in digests
	kindSums     = 7 // only in the heads of checkpoints
	kindShare    = 8 // only in digests
)

// put adds or replaces a record and updates the digest.
func put[K tree.Key[K], V records.Record](s *State, t *tree.Tree[K, V], kind byte, k K, v V) {
	if old, ok := t.Get(k); ok {
		s.digest -= records.Hash(kind, old)
		s.memory -= memoryOf(kind, old.SizeVT())
	}
	s.digest += records.Hash(kind, v)
	s.memory += memoryOf(kind, v.SizeVT())
	*t = t.With(k, v)
}

func remove[K tree.Key[K], V records.Record](s *State, t *tree.Tree[K, V], kind byte, k K) {
	if old, ok := t.Get(k); ok {
		s.digest -= records.Hash(kind, old)
		s.memory -= memoryOf(kind, old.SizeVT())
		*t = t.Without(k)
	}
}

// store adds or replaces a record in a table, and updates the digest.
func (s *State) store(t *table.Table, kind byte, key string, r records.Record) {
	encoded := records.Encode(r)
	if old, ok := t.Put(key, encoded); ok {
		s.forget(kind, old)
	}
	s.digest += records.HashEncoded(kind, encoded)
	s.memory += memoryOf(kind, len(encoded))
}

// take removes a record from a table and returns it, or false if there is none.
func (s *State) take(t *table.Table, kind byte, key string) ([]byte, bool) {
	old, ok := t.Delete(key)
	if ok {
		s.forget(kind, old)
	}
	return old, ok
}

func (s *State) forget(kind byte, encoded []byte) {
	s.digest -= records.HashEncoded(kind, encoded)
	s.memory -= memoryOf(kind, len(encoded))
}

func (s *State) putKey(k *Key) {
	if len(k.GetState()) == 0 {
		s.take(&s.keys, kindKey, k.GetKey())
		return
	}
	s.store(&s.keys, kindKey, k.GetKey(), k)
}

func (s *State) putSession(x *Session) { put(s, &s.sessions, kindSession, nodeID(x.GetNodeId()), x) }

func (s *State) putAnswer(a *Answer) {
	put(s, &s.answers, kindAnswer, answerID{a.GetNodeId(), a.GetReply().GetNumber()}, a)
}

// removeAnswers removes the answers of a node's session up to a number.
func (s *State) removeAnswers(node, upTo uint64) {
	first := answerID{node, 0}
	for k, a := range s.answers.From(first) {
		if k.node != node || k.number > upTo {
			s.answers = s.answers.Replace(first, k, nil, nil)
			return
		}
		s.digest -= records.Hash(kindAnswer, a)
		s.memory -= memoryOf(kindAnswer, a.SizeVT())
	}
	s.answers = s.answers.Below(first)
}

// removeSession removes a session and its answers.
func (s *State) removeSession(node uint64) {
	s.removeAnswers(node, math.MaxUint64)
	remove(s, &s.sessions, kindSession, nodeID(node))
}

func (s *State) putReminder(r *Reminder) {
	at := dueOf(r.GetId()).key()
	if r.GetFailures() > 0 {
		s.failing++
	}
	s.store(&s.reminders, kindReminder, at, r)
	s.remindersOf.Put(prefixOf(r.GetKey()).With(at), nil)
	s.nextReminder = max(s.nextReminder, r.GetId().GetNumber())
	if r.GetName() != "" {
		s.named.Put(keyID{r.GetKey(), r.GetName()}.key(), []byte(at))
	}
}

func (s *State) removeReminder(id *ReminderID) {
	at := dueOf(id).key()
	if encoded, ok := s.take(&s.reminders, kindReminder, at); ok {
		r := records.Decode(encoded, &Reminder{})
		s.remindersOf.Delete(prefixOf(r.GetKey()).With(at))
		if r.GetFailures() > 0 {
			s.failing--
		}
		if r.GetName() != "" {
			s.named.Delete(keyID{r.GetKey(), r.GetName()}.key())
		}
	}
}

func (s *State) putID(r *RequestID) {
	k := keyID{r.GetKey(), string(r.GetId())}.key()
	s.removeID(k)
	s.store(&s.ids, kindID, k, r)
	s.idTimes.Put(keyOfTime(r.GetTimeMs(), k), nil)
}

// removeID removes the id with a key of the table ids.
func (s *State) removeID(k string) {
	if encoded, ok := s.take(&s.ids, kindID, k); ok {
		s.idTimes.Delete(keyOfTime(records.Decode(encoded, &RequestID{}).GetTimeMs(), k))
	}
}

// idsByTime iterates over the times of the ids and their keys in the table ids, the oldest first.
func (s *State) idsByTime(yield func(timeMs int64, k string) bool) {
	if s.ids.Len() > 0 {
		s.idTimes.Range("", "")(func(k string, _ []byte) bool { return yield(table.Int(k), k[timeBytes:]) })
	}
}
