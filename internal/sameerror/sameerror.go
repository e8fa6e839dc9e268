// Package sameerror lets errors of packages consensus, partition and coord match each other with errors.Is if they
// mean the same. Each package keeps its own value and its own text.
//
// Some errors only sound alike, and stay apart. The metadata's consensus.ErrRefused is no refusal by an app's handler,
// and coord.ErrLimit stands for more limits than the budget.
package sameerror

// Meaning is what errors have in common.
type Meaning uint8

// The meanings. After all but UnknownOutcome, the request had no effect.
const (
	UnknownOutcome Meaning = iota
	Invalid
	TooLarge
	NotFound
	Busy
	OverBudget
	Unavailable
)

// New returns an error that matches all others with this meaning.
func New(meaning Meaning, text string) error { return &sentinel{meaning, text} }

// Has reports whether target itself is an error of [New] with this meaning. It is for methods Is, so it unwraps nothing.
func Has(target error, meaning Meaning) bool {
	s, ok := any(target).(*sentinel)
	return ok && s.meaning == meaning
}

type sentinel struct {
	meaning Meaning
	text    string
}

func (s *sentinel) Error() string { return s.text }

func (s *sentinel) Is(target error) bool { return Has(target, s.meaning) }
