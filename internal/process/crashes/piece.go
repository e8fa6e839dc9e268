package crashes

import (
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Sort says how a piece runs. The values are stored.
type Sort uint8

const (
	// Turn is a call of a handler or an actor. It is short, and can wait.
	Turn Sort = iota + 1
	// Command is a committed entry for a state machine. It is short, and can't wait.
	Command
	// Attempt is an activity or a singleton. It may run for any time.
	Attempt
)

// Piece is one input of the app's code. It is known by its contents, so it is the same piece on every node,
// after a split, and when a client sends it again.
type Piece struct {
	Sort    Sort
	Kind    string
	Key     string
	Type    string
	Content []byte
	// Failures counts the committed failures of the input. Setting it aside is one, so an operator's retry is a new
	// piece on every node, whatever they remember.
	Failures uint32
}

// ID returns a hash of the piece, which is never 0.
func (p Piece) ID() uint64 {
	var h xxhash.Digest
	h.Reset()
	for _, text := range [...]string{p.Kind, p.Key, p.Type} {
		_, _ = h.WriteString(text) // a hash takes everything
		_, _ = h.WriteString("\x00")
	}
	_, _ = h.Write(p.Content)
	return (h.Sum64() + 2*uint64(p.Failures)) | 1
}

// original returns the piece as it was before its first failure.
func (p Piece) original() Piece {
	p.Failures = 0
	return p
}

// Description names a piece for people.
type Description struct {
	// What has no data of users, and is empty if there is no piece.
	What string
	Key  string
}

func (p Piece) describe() Description {
	return Description{What: fmt.Sprintf("%.200s in %s", p.Type, p.Kind), Key: p.Key}
}

const (
	// suspectAfter is the number of deaths that make a piece a suspect.
	suspectAfter = 2
	// SetAsideAfter is the number of deaths that must be blamed on a piece.
	SetAsideAfter = 3
	// trialsBudget is for how long the trials after a death may keep other attempts from beginning, all together.
	// It doubles with each further death. So it takes many kills to make a suspect of an attempt that runs for long.
	trialsBudget = 10 * time.Second
)

// record is what is known against a piece.
type record struct {
	deaths uint8 // at which it was open; 0 announces an acquittal
	blamed uint8
	// crowded says that a death in its trial couldn't be blamed, because other turns were running.
	crowded bool
	// doubtful says that a death was blamed on it that other code may have caused.
	doubtful bool
	age      time.Duration // the longest time for which it had run at a death
	company  uint16        // how many attempts may have caused the last death
}

// plus adds the record of another node.
func (r record) plus(o record) record {
	if r.deaths == 0 {
		return o
	}
	return record{
		deaths: addCounts(r.deaths, o.deaths), blamed: addCounts(r.blamed, o.blamed),
		crowded: r.crowded || o.crowded, doubtful: r.doubtful || o.doubtful,
		age: max(r.age, o.age), company: min(r.company, o.company),
	}
}

// verdict says what the blamed deaths mean for a piece.
func (r record) verdict(sort Sort) Verdict {
	switch {
	case r.blamed < SetAsideAfter:
		return Proceed
	case r.doubtful || sort == Attempt:
		return Suspected
	}
	return SetAside
}

func addCounts(a, b uint8) uint8 { return a + min(b, 255-a) }

// window is for how long an attempt must run to be acquitted.
func (r record) window() time.Duration { return 3*r.age + 300*time.Millisecond }

func (r record) budget() time.Duration { return trialsBudget << min(r.deaths-suspectAfter, 10) }

func (r record) isSuspect(sort Sort) bool {
	return r.deaths >= suspectAfter && (sort != Attempt || r.window() <= r.budget())
}

// width is how many attempts are tried together, if there are too many to try each alone within the budget.
// A death in such a trial is blamed on none of them, but leaves only these to be tried next.
func (r record) width() int {
	return max(1, int((time.Duration(r.company)*r.window()+r.budget()-1)/r.budget()))
}
