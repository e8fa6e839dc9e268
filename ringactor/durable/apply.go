package durable

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Limits of a partition. All replicas must have the same.
const (
	MaxKey = 1 << 10 // bytes of a key
	// MaxState is the largest encoded state of a key, MaxMessage the largest request, answer or reminder.
	MaxState   = 1 << 20
	MaxMessage = 1 << 20
	// MaxReminders is the number of reminders of one partition.
	MaxReminders = 1_000_000
	// MaxRequestID is the largest id of a request, in bytes.
	MaxRequestID = 64
	// IDRetention is for how long the answer to a request with an id is remembered by default.
	IDRetention = 10 * time.Minute
	// maxIDs is the number of remembered ids of a partition without a Clock. Apply forgets the
	// oldest ones above it, so a leader refuses further ids.
	maxIDs = 100_000
	// idsForgottenPerEntry bounds the work of one entry. It is more than one entry adds on average, so the ids that are too old become fewer.
	idsForgottenPerEntry = 1024
)

// ReasonStale is the reason of a refusal: the entry was evaluated on another state, or in another term. It had no effect.
const ReasonStale = "stale"

// Apply returns the state after an entry that is in the log with a term. It is a pure function, so all replicas get the same. After an error, a *consensus.Refusal, the
// state is the old one.
func (s State) Apply(term uint64, e *Entry) (State, error) {
	if e.GetTerm() != term || e.GetBase() != s.last {
		return s, &consensus.Refusal{Reason: ReasonStale, Message: fmt.Sprintf("the requests were evaluated on entry %x in term %d, the state is at entry %x in term %d",
			e.GetBase(), e.GetTerm(), s.last, term)}
	}
	next := s
	next.last, next.timeMs = e.GetId(), max(s.timeMs, e.GetTimeMs())
	if e.GetClock() != nil {
		next.clock = e.GetClock()
	}
	if e.GetShare() != nil {
		next.share = e.GetShare()
	}
	for _, part := range e.GetParts() {
		for _, r := range part.GetAdded() { // the state may have it already
			next.removeReminder(r.GetId())
		}
		if next.applyRecords(part); len(part.GetItems()) > 0 {
			next.collections.Apply(part.GetItems())
		}
	}
	next.applyRecords(e)
	next.collections.Apply(e.GetItems())
	next.forgetIDs()
	return next, nil
}

// applyRecords applies all changes of an entry or a part but those of items.
func (s *State) applyRecords(e *Entry) {
	for _, k := range e.GetKeys() {
		s.putKey(k)
	}
	for _, node := range e.GetClosed() {
		s.removeSession(node)
	}
	for _, a := range e.GetAnswered() {
		s.addAnswers(a)
	}
	for _, r := range e.GetIds() {
		s.putID(s.withAnswer(r))
	}
	for _, r := range e.GetForgotten() {
		s.removeID(keyID{r.GetKey(), string(r.GetId())}.key())
	}
	for _, key := range e.GetCancelled() {
		for id := range s.remindersOfKey(key) {
			s.removeReminder(id)
		}
	}
	for _, id := range e.GetRemoved() {
		s.removeReminder(id)
	}
	for _, r := range e.GetAdded() {
		s.putReminder(r)
	}
	if len(e.GetEffects()) > 0 {
		changed := *s.effectState()
		for _, c := range e.GetEffects() {
			changed.Apply(c)
		}
		s.effects = &changed
	}
}

// withAnswer completes an id that refers to the answer in a session.
func (s *State) withAnswer(r *RequestID) *RequestID {
	if r.GetAnsweredTo() == 0 {
		return r
	}
	reply := s.answer(r.GetAnsweredTo(), r.GetReply().GetNumber())
	return &RequestID{Key: r.Key, Id: r.Id, TimeMs: r.TimeMs, MessageType: r.MessageType, Reply: reply}
}

// addAnswers adds answers to the session of a router. A new process of the router's node replaces the session.
func (s *State) addAnswers(a *Answered) {
	session := &Session{NodeId: a.GetNodeId(), Incarnation: a.GetIncarnation(), UpTo: a.GetUpTo(), TimeMs: s.elapsedMs()}
	if old := s.session(a.GetNodeId()); old.GetIncarnation() == a.GetIncarnation() {
		session.UpTo = max(session.UpTo, old.GetUpTo())
		s.removeAnswers(a.GetNodeId(), session.UpTo)
	} else {
		s.removeSession(a.GetNodeId())
	}
	s.putSession(session)
	for _, r := range a.GetReplies() {
		if r.GetNumber() > session.UpTo {
			s.putAnswer(&Answer{NodeId: a.GetNodeId(), Reply: r})
		}
	}
}

// forgetIDs forgets the oldest ids if they are too old or too many.
func (s *State) forgetIDs() {
	oldest := s.elapsedMs() - IDRetention.Milliseconds()
	var forgotten []string
	for timeMs, k := range s.idsByTime {
		tooMany := s.clock == nil && s.ids.Len()-len(forgotten) > maxIDs
		if timeMs >= oldest && !tooMany || len(forgotten) == idsForgottenPerEntry {
			break
		}
		forgotten = append(forgotten, k)
	}
	for _, k := range forgotten {
		s.removeID(k)
	}
}

// Check refuses a command that can't be applied to any state.
func Check(command proto.Message) error {
	if h, ok := command.(*Hold); ok {
		if h.GetId() == 0 || h.GetStep() < Hold_STEP_BEGIN || h.GetStep() > Hold_STEP_END || consensus.HasUnknownFields(h) {
			return invalid("the hold has id %x and step %d, or fields that this version doesn't know", h.GetId(), h.GetStep())
		}
		return nil
	}
	e, ok := command.(*Entry)
	if !ok {
		return invalid("%T is not a command of a partition", command)
	}
	if consensus.HasUnknownFields(e) {
		return invalid("the entry has fields that this version doesn't know: upgrade this node")
	}
	if e.GetId() == 0 || e.GetId() == e.GetBase() {
		return invalid("the entry has id %x on base %x", e.GetId(), e.GetBase())
	}
	for _, part := range e.GetParts() {
		if err := checkPart(part); err != nil {
			return err
		}
	}
	return checkRecords(e)
}

func checkPart(part *Entry) error {
	if part.GetId()|part.GetBase()|part.GetTerm() != 0 || part.GetTimeMs() != 0 || part.GetClock() != nil || part.GetShare() != nil || len(part.GetParts()) > 0 {
		return invalid("a part of the entry has more than records")
	}
	return checkRecords(part)
}

func checkRecords(e *Entry) error {
	for _, k := range e.GetKeys() {
		if len(k.GetKey()) > MaxKey || len(k.GetState()) > MaxState {
			return invalid("key %.100q has %d bytes and a state of %d, allowed are %d and %d", k.GetKey(), len(k.GetKey()), len(k.GetState()), MaxKey, MaxState)
		}
	}
	for _, a := range e.GetAnswered() {
		if a.GetNodeId() == 0 || slices.Contains(a.GetReplies(), nil) {
			return invalid("the entry has answers for node %d", a.GetNodeId())
		}
	}
	for _, r := range e.GetAdded() {
		if r.GetId().GetNumber() == 0 || len(r.GetKey()) > MaxKey {
			return invalid("the entry has an invalid reminder for key %.100q", r.GetKey())
		}
	}
	for i, c := range e.GetEffects() {
		if !c.Valid() {
			return invalid("effect %d of the entry is invalid", i)
		}
	}
	for _, c := range e.GetItems() {
		if !c.Valid() || c.GetKey() == "" || len(c.GetKey()) > MaxKey {
			return invalid("the entry has invalid items for key %.100q", c.GetKey())
		}
	}
	return nil
}

func invalid(format string, args ...any) error {
	return &consensus.Refusal{Reason: "invalid", Message: fmt.Sprintf(format, args...)}
}
