package turn

import "github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"

const (
	// recordsPerStep bounds the records that one step of a job or a purge looks at.
	recordsPerStep = 2048
	// indexedPerStep bounds the keys whose index entries one step computes.
	indexedPerStep = 512
)

// step bounds the work of one request that walks through records. It always allows the first record, so every walk
// makes progress.
type step struct {
	b          *builder
	r          *Request
	edits      int // builder.edits when the step began
	seen, most int
	// runsApp says that the app's code runs for each record, so the step may take long even if it changes nothing.
	runsApp bool
}

func (b *builder) newStep(r *Request) *step {
	return &step{b: b, r: r, edits: b.edits, most: recordsPerStep}
}

func (b *builder) newIndexStep(r *Request) *step {
	s := b.newStep(r)
	s.most, s.runsApp = b.p.Low.Int(lowered.StepRecords, indexedPerStep), true
	return s
}

func (s *step) hasChanged() bool { return s.b.edits != s.edits }

// goesOn reports whether the step may look at another record, and counts that.
func (s *step) goesOn() bool {
	s.seen++
	hasWorked := s.seen > 1 && (s.runsApp || s.hasChanged())
	return s.seen <= s.most && (!hasWorked || !s.b.leavesRest(s.r))
}

// leavesRest reports whether a request with several turns should stop now, and leave its other turns to a later batch.
func (b *builder) leavesRest(r *Request) bool { return r.Alone || b.Full() || b.p.Runner.TimeIsUp() }
