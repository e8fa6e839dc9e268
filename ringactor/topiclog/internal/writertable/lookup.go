package writertable

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// Question asks whether the log contains an append.
type Question struct {
	Writer, Sequence uint64
	// Rises means that the writer's sequences rise in the log.
	Rises bool
	// If HasFloor is set, no attempt was stored up to Floor, and the caller wants no guess about what came later.
	HasFloor bool
	Floor    topic.Position
	// EndsAtFloor means that the writer's other appends before Floor don't matter either.
	EndsAtFloor bool
}

// Verdict answers a [Question].
type Verdict int

// The verdicts.
const (
	// Unsure leaves the question to a search of the log.
	Unsure Verdict = iota
	// Overtaken is like Unsure, but the writer has gone on to a higher sequence, so the append must not be stored.
	Overtaken
	// Stored means that the append is a repeat.
	Stored
	// Absent means that the log has never contained the append.
	Absent
	// Stranger means that neither the table nor a search knows the writer. It is new, unless it was forgotten.
	Stranger
)

// Last returns the sequence of a writer's last append, if the table is sure of it.
func (t *Table) Last(id uint64) (sequence uint64, known bool) {
	w := t.writers[id]
	if w == nil || len(w.stamps) == 0 || !isAfter(w.end(), t.unseen) {
		return 0, false
	}
	return w.stamps[len(w.stamps)-1].Sequence, true
}

// Find answers a question. The stamp belongs to the verdict [Stored].
//
// Say that a writer whose sequences rise has appended 1 to 20, so that the table keeps the stamps 13 to 20. Then 15 is
// Stored, and 21 is Absent, because the stamp 20 is lower and no batch was missed after it. For 5 the answer is
// Overtaken: it may be in the log, which only a search can tell, but it must not be stored now. If the table has missed
// batches after the stamp 20, it can no longer say Absent for 21 on that ground.
func (t *Table) Find(q Question) (Verdict, Stamp) {
	w := t.writers[q.Writer]
	if w == nil {
		w = &writer{since: t.forgotten}
	}
	isOvertaken := false
	for _, s := range slices.Backward(w.stamps) {
		switch {
		case s.Sequence == q.Sequence:
			return Stored, s
		case !q.Rises:
		case s.Sequence > q.Sequence:
			isOvertaken = true
		case isAfter(s.End(), t.unseen):
			return Absent, Stamp{}
		}
	}
	since := latest(w.since, t.unseen)
	coversFloor := !isAfter(since, q.Floor)
	_, knowsLast := t.Last(q.Writer)
	switch {
	case since == topic.Position{}:
		return Absent, Stamp{}
	case isOvertaken: // an earlier call may have stored it before the floor
		return Overtaken, Stamp{}
	case coversFloor && (knowsLast || q.EndsAtFloor):
		return Absent, Stamp{}
	case q.Rises && !isAfter(since, t.window.reach()) && (coversFloor || !q.HasFloor):
		return Stranger, Stamp{}
	}
	return Unsure, Stamp{}
}
