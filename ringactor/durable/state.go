package durable

import (
	"cmp"
	"iter"
	"math"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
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

	keys      tree.Tree[name, *Key]
	sessions  tree.Tree[nodeID, *Session]
	answers   tree.Tree[answerID, *Answer]
	reminders tree.Tree[due, *Reminder]
	// remindersOf has the same reminders by key, and idTimes the same ids as ids by time.
	remindersOf tree.Tree[keyDue, struct{}]
	ids         tree.Tree[keyID, *RequestID]
	idTimes     tree.Tree[timeID, struct{}]
	named       tree.Tree[keyID, *Reminder] // the reminders that have a name, by key and name

	effects *effects.State // nil until there are any; never changed in place
}

var noEffects = &effects.State{}

func (s *State) effectState() *effects.State { return cmp.Or(s.effects, noEffects) }

// bytes estimates the memory of all records.
func (s *State) bytes() int64 { return s.memory + s.effectState().Memory() }

type name string

// Compare orders by name.
func (k name) Compare(o name) int { return strings.Compare(string(k), string(o)) }

type nodeID uint64

// Compare orders by node id.
func (k nodeID) Compare(o nodeID) int { return cmp.Compare(k, o) }

// answerID is the number of a request of a node's session.
type answerID struct{ node, number uint64 }

// Compare orders by node and number.
func (k answerID) Compare(o answerID) int {
	return cmp.Or(cmp.Compare(k.node, o.node), cmp.Compare(k.number, o.number))
}

// due orders reminders by time. The relative ones, which have another clock, come last.
type due struct {
	timeMs   int64
	number   uint64
	relative bool
}

func dueOf(id *ReminderID) due { return due{id.GetDueMs(), id.GetNumber(), id.GetRelative()} }

// Compare orders by time and number.
func (k due) Compare(o due) int {
	switch {
	case k.relative && !o.relative:
		return 1
	case o.relative && !k.relative:
		return -1
	}
	return cmp.Or(cmp.Compare(k.timeMs, o.timeMs), cmp.Compare(k.number, o.number))
}

type keyDue struct {
	key string
	due due
}

// Compare orders by key and time.
func (k keyDue) Compare(o keyDue) int {
	return cmp.Or(strings.Compare(k.key, o.key), k.due.Compare(o.due))
}

// keyID identifies a request with an id.
type keyID struct{ key, id string }

// Compare orders by key and id.
func (k keyID) Compare(o keyID) int {
	return cmp.Or(strings.Compare(k.key, o.key), strings.Compare(k.id, o.id))
}

type timeID struct {
	timeMs int64
	id     keyID
}

// Compare orders by time, key and id.
func (k timeID) Compare(o timeID) int {
	return cmp.Or(cmp.Compare(k.timeMs, o.timeMs), k.id.Compare(o.id))
}

// Last returns the id of the last entry, 0 before the first.
func (s State) Last() uint64 { return s.last }

// Digest is the sum of the hashes of all records. Replicas that applied the same entries have the same digest.
func (s State) Digest() uint64 {
	const multiplier = 0x9e3779b97f4a7c15 // any large odd number
	digest := s.digest + s.last*multiplier + s.effectState().Digest()
	if s.clock != nil {
		digest += records.Hash(kindClock, s.clock)
	}
	return digest
}

// elapsedMs returns the time of the last entry on the clock by which ids and sessions age.
func (s State) elapsedMs() int64 {
	if s.clock == nil {
		return s.timeMs
	}
	return s.clock.GetElapsedMs()
}

// Len returns the number of keys that have a state.
func (s State) Len() int { return s.keys.Len() }

// Get returns the encoded state of a key, which is empty if it has none.
func (s State) Get(key string) []byte {
	k, _ := s.keys.Get(name(key))
	return k.GetState()
}

// Keys iterates over the keys that have a state, in their order, starting at first.
func (s State) Keys(first string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for k, v := range s.keys.From(name(first)) {
			if !yield(string(k), v.GetState()) {
				return
			}
		}
	}
}

// Reminders returns the number of reminders that wait.
func (s State) Reminders() int { return s.reminders.Len() }

// Effects returns the messages, activities and events, for the runtime's own checks.
func (s State) Effects() *effects.State { return s.effectState() }

// nextDue returns the first of the relative reminders or of the others, nil if there is none.
func (s State) nextDue(relative bool) *Reminder {
	for r := range s.remindersByTime(relative) {
		return r
	}
	return nil
}

// remindersByTime iterates over the relative reminders, or over the others.
func (s State) remindersByTime(relative bool) iter.Seq[*Reminder] {
	return func(yield func(*Reminder) bool) {
		for at, r := range s.reminders.From(due{timeMs: math.MinInt64, relative: relative}) {
			if at.relative != relative || !yield(r) {
				return
			}
		}
	}
}

// remindersOfKey iterates over the reminders of a key.
func (s State) remindersOfKey(key string) iter.Seq[*ReminderID] {
	return func(yield func(*ReminderID) bool) {
		for k := range s.remindersOf.From(keyDue{key, due{timeMs: math.MinInt64}}) {
			if k.key != key || !yield(&ReminderID{DueMs: k.due.timeMs, Number: k.due.number, Relative: k.due.relative}) {
				return
			}
		}
	}
}

// session returns what is remembered of a router, nil if it is unknown.
func (s State) session(node uint64) *Session {
	session, _ := s.sessions.Get(nodeID(node))
	return session
}

// requestID returns what is remembered of a request with an id, nil if nothing is.
func (s State) requestID(key string, id []byte) *RequestID {
	r, _ := s.ids.Get(keyID{key, string(id)})
	return r
}

// answer returns the answer to a request of a node's session, nil if there is none.
func (s State) answer(node, number uint64) *Reply {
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
)

// put adds or replaces a record and updates the digest.
func put[K tree.Key[K], V records.Record](s *State, t *tree.Tree[K, V], kind byte, k K, v V) {
	if old, ok := t.Get(k); ok {
		s.digest -= records.Hash(kind, old)
		s.memory -= memoryOf(kind, old)
	}
	s.digest += records.Hash(kind, v)
	s.memory += memoryOf(kind, v)
	*t = t.With(k, v)
}

func remove[K tree.Key[K], V records.Record](s *State, t *tree.Tree[K, V], kind byte, k K) {
	if old, ok := t.Get(k); ok {
		s.digest -= records.Hash(kind, old)
		s.memory -= memoryOf(kind, old)
		*t = t.Without(k)
	}
}

func (s *State) putKey(k *Key) {
	if len(k.GetState()) == 0 {
		remove(s, &s.keys, kindKey, name(k.GetKey()))
		return
	}
	put(s, &s.keys, kindKey, name(k.GetKey()), k)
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
		s.memory -= memoryOf(kindAnswer, a)
	}
	s.answers = s.answers.Below(first)
}

// removeSession removes a session and its answers.
func (s *State) removeSession(node uint64) {
	s.removeAnswers(node, math.MaxUint64)
	remove(s, &s.sessions, kindSession, nodeID(node))
}

func (s *State) putReminder(r *Reminder) {
	at := dueOf(r.GetId())
	if r.GetFailures() > 0 {
		s.failing++
	}
	put(s, &s.reminders, kindReminder, at, r)
	s.remindersOf = s.remindersOf.With(keyDue{r.GetKey(), at}, struct{}{})
	s.nextReminder = max(s.nextReminder, at.number)
	if r.GetName() != "" {
		s.named = s.named.With(keyID{r.GetKey(), r.GetName()}, r)
	}
}

func (s *State) removeReminder(id *ReminderID) {
	at := dueOf(id)
	if r, ok := s.reminders.Get(at); ok {
		s.remindersOf = s.remindersOf.Without(keyDue{r.GetKey(), at})
		remove(s, &s.reminders, kindReminder, at)
		if r.GetFailures() > 0 {
			s.failing--
		}
		if r.GetName() != "" {
			s.named = s.named.Without(keyID{r.GetKey(), r.GetName()})
		}
	}
}

func (s *State) putID(r *RequestID) {
	k := keyID{r.GetKey(), string(r.GetId())}
	s.removeID(k)
	put(s, &s.ids, kindID, k, r)
	s.idTimes = s.idTimes.With(timeID{r.GetTimeMs(), k}, struct{}{})
}

func (s *State) removeID(k keyID) {
	if r, ok := s.ids.Get(k); ok {
		s.idTimes = s.idTimes.Without(timeID{r.GetTimeMs(), k})
		remove(s, &s.ids, kindID, k)
	}
}
