package stored

import (
	"slices"
	"strings"
)

// Limits of a run.
const (
	MaxSteps   = 2000
	MaxSignals = 2000
	// At MaxBytes of journal a run takes no further step or signal. The results of its open steps may add
	// up to MaxKeptBytes, which leaves room within what one turn may read.
	MaxBytes     = 8 << 20
	MaxKeptBytes = 12 << 20
	// A function that asks ShouldContinue has a reserve of steps, signals and bytes in which to get there again.
	Reserve      = 1000
	ReserveBytes = 2 << 20
	// MaxAllSteps adds MaxSteps for cleaning up after a cancellation, and as many for compensations.
	MaxAllSteps = 3*MaxSteps + Reserve
	// MaxUnreadBytes bounds the signals that wait for the function, so that Continue can keep them in one turn.
	MaxUnreadBytes = 1 << 20
	// MaxCallers bounds the requests for the result that a later request may replace. MaxAnswerBytes bounds the answers
	// that one turn gives.
	MaxCallers     = 256
	MaxAnswerBytes = 1 << 20
	// MaxBranches and MaxUpdates bound the open branches and updates. Each takes a coroutine in every replay.
	MaxBranches = 1000
	MaxUpdates  = 256
	// These bound the messages that wait for the next run. Deleting the key makes dead letters of all in one turn.
	MaxPostponed      = 1000
	MaxPostponedBytes = 1 << 20
	// MaxAncestors is how many of its nearest ancestors a child knows.
	MaxAncestors = 16
	// MaxJoiners is how many of the steps that have joined it a run remembers.
	MaxJoiners = 256
	// MaxValue bounds the JSON of an input or a result.
	MaxValue = 512 << 10
	// MaxFreshBytes bounds the inputs of the steps that a run takes without waiting in between.
	MaxFreshBytes = 2 << 20
)

// A run keeps its first MaxNotes notes.
const (
	MaxNotes     = 8
	MaxNoteBytes = 400
)

// All steps of a run must fit into one answer. So their errors share ShownErrorBytes, and each other text has
// ShownBytes at most.
const (
	ShownBytes      = 120
	ShownErrorBytes = MaxSteps * ShownBytes
)

// MaxName bounds the name of a patch or a schedule, in bytes.
const MaxName = 256

// MaxErrorText bounds the text of a stored error, in bytes.
const MaxErrorText = 2 << 10

// Shortened is Cut, and adds an ellipsis if the text was too long.
func Shortened(text string, limit int) string {
	if len(text) > limit {
		return Cut(text, limit) + "…"
	}
	return Cut(text, limit)
}

// Cut returns at most limit bytes of a text, as valid UTF-8.
func Cut(text string, limit int) string { return strings.ToValidUTF8(text[:min(len(text), limit)], "") }

// Without is slices.DeleteFunc for a stored list, which is left out only if it is nil.
func Without[T any](list []T, matches func(T) bool) []T {
	if list = slices.DeleteFunc(list, matches); len(list) == 0 {
		return nil
	}
	return list
}
