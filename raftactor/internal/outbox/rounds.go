package outbox

import "time"

const (
	// CrowdedCommit is the number of writes in one commit of the log store from which on many groups write at once.
	CrowdedCommit = 8
	// gatherDivisor limits how long a batch waits for the clients that were just answered: to this part of the time that their proposals took.
	gatherDivisor = 2
)

// Rounds reduces the number of appends while many groups write at once. The processor is the limit then, and an append costs as much as ten proposals. A leader
// that appended as soon as its last write was durable would have the clients of a small group in two turns, each with half of the proposals. So it appends again when
// all earlier proposals are answered, and their clients have had time to make the next ones.
type Rounds struct {
	crowded  bool
	began    time.Duration // when the first proposal of this round was appended
	answered int           // proposals of this round
	expected int           // the size of the next batch if their clients make a proposal each
	until    time.Duration // when the batch waits no longer for them
}

// Written notes how many writes the last commit of the log store contained.
func (r *Rounds) Written(writes int) { r.crowded = writes >= CrowdedCommit }

// Answered notes how many proposals of this round were answered.
func (r *Rounds) Answered(count int) { r.answered += count }

// Until returns when the batch no longer waits for the clients of the last round.
func (r *Rounds) Until() time.Duration { return r.until }

// Appended notes that proposals were appended; first is true if no others were waiting for results.
func (r *Rounds) Appended(first bool, now time.Duration) {
	if first {
		r.began, r.answered = now, 0
	}
}

// Ended begins to wait for the clients of the round whose proposals are all answered. batch is the number of proposals that wait already.
func (r *Rounds) Ended(batch int, now time.Duration) {
	if r.crowded && r.answered > 0 {
		r.expected, r.until = batch+r.answered, now+(now-r.began)/gatherDivisor
	}
}

// Gathering reports whether a batch of so many proposals waits for more. inLog is the number of proposals without a result.
func (r *Rounds) Gathering(batch, inLog int, now func() time.Duration) bool {
	return r.crowded && (inLog > 0 || batch < r.expected && now() < r.until)
}
