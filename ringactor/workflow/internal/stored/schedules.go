package stored

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/schedulepolicy"
)

// Agenda is a schedule's timetable, with what its runs have reported. It is stored.
type Agenda struct {
	schedulepolicy.Table
	Recent []EndedRun
	Last   Legacy
	// Options are for its runs, from feature level 6.
	Options Terms
}

const maxRecent = 10

// EndedRun is the stored form of workflow.ScheduledRun.
type EndedRun struct {
	ID    string
	Phase Phase
	Error *Failure
}

// AddEnded records how the run of a time has ended, in place of any earlier end of that run.
func (a *Agenda) AddEnded(schedule string, at schedulepolicy.Label, m Landing) {
	id := at.RunOf(schedule)
	a.Recent = slices.DeleteFunc(a.Recent, func(r EndedRun) bool { return r.ID == id })
	a.Recent = append(a.Recent[max(len(a.Recent)+1-maxRecent, 0):], EndedRun{ID: id, Phase: m.Phase, Error: m.Error.Shortened(MaxNoteBytes)})
	a.Last.add(at, m)
}

// IsSchedule reports whether the key is a schedule, including a removed schedule that is still kept.
func (s *State) IsSchedule() bool { return s.Phase == "" && (s.Cron != "" || s.Timetable != nil) }

// Occasion is what a run knows of the schedule that has started it. It is stored, and never changes.
type Occasion struct {
	At   schedulepolicy.Label
	Last Legacy
}

// Legacy is what the runs of a schedule leave to later runs. The latest due time counts, so that neither a slow run nor
// a backfill brings an old result back.
type Legacy struct {
	Completed, Ended schedulepolicy.Label
	Result           PassedResult // of Completed
	Error            *Failure     // of Ended
}

func (l *Legacy) add(at schedulepolicy.Label, m Landing) {
	if !at.Time().Before(l.Ended.Time()) {
		l.Ended, l.Error = at, m.Error
	}
	if m.Phase == Completed && !at.Time().Before(l.Completed.Time()) {
		l.Completed, l.Result = at, m.Result
	}
}

// MaxPassedResult bounds a result that a schedule passes on, in bytes.
const MaxPassedResult = 64 << 10

// PassedResult is a result on its way to the later runs of a schedule.
type PassedResult struct {
	Value   plain.Encoded
	Layouts []plain.Layout
	// Missing says why there is no Value.
	Missing string
}

// Check returns why a type can't read the result, or would misread it.
func (r *PassedResult) Check(form plain.Form) error {
	if _, err := form.Complete(r.Value); err != nil {
		return fmt.Errorf("the last result can't be read as %v: %w", form.GoType(), err)
	}
	if m := plain.Misread(form, r.Value, r.Layouts...); m != nil && m.IsCertain {
		return fmt.Errorf("the last result %v", m)
	}
	return nil
}

// DropIfUnreadable discards a result that the program can't read, when a run starts. Otherwise a result of an earlier
// type would park every run, and none would ever replace it.
func (r *PassedResult) DropIfUnreadable(form plain.Form) {
	if err := r.Check(form); err != nil && len(r.Value) > 0 {
		*r = PassedResult{Missing: Shortened(err.Error(), MaxErrorText)}
	}
}

// ResultToPass returns the run's result for its schedule, unless it is too large.
func (s *State) ResultToPass() PassedResult {
	if len(s.Result) > MaxPassedResult {
		return PassedResult{Missing: fmt.Sprintf("the last result has %d bytes, and a schedule passes on at most %d", len(s.Result), MaxPassedResult)}
	}
	return PassedResult{Value: s.Result, Layouts: s.Layouts[ResultSource]}
}

// Occasion is zero unless a schedule has started the run.
func (s *State) Occasion() Occasion {
	if s.Scheduled == nil {
		return Occasion{}
	}
	return *s.Scheduled
}

// The types of the messages between a schedule and its runs.
var (
	LaunchType  = plain.NewType(plain.Name("workflow", "runtime", "Launch"), plain.For[Launch]())
	landingType = plain.NewType(plain.Name("workflow", "runtime", "Landing"), plain.For[Landing]())
)

// LaunchName is the method of a schedule among the waiters of its run.
const LaunchName = "Launch"

// Launch is the message from a schedule to one of its runs.
type Launch struct {
	// Start is nil if the schedule only asks for the run, or cancels it.
	Start  *Occasion
	Input  plain.Encoded
	Cancel bool
	// Brief asks for the landing at once.
	Brief bool
	// Options need feature level 6.
	Options Terms
}

// Landing is the answer to a launch.
type Landing struct {
	// Phase is empty if there is no such run. Error may then say why.
	Phase  Phase
	Error  *Failure
	Result PassedResult
	// Lingers says that the run has ended, but work that it has given up may still take effect.
	Lingers bool
}

// LaterLanding tells a schedule how a retried run has ended. It needs feature level 6.
type LaterLanding struct {
	At      schedulepolicy.Label
	Landing Landing
}

// LaterLandingType is the type of the message with a LaterLanding.
var LaterLandingType = plain.NewType(plain.Name("workflow", "runtime", "LaterLanding"), plain.For[LaterLanding]())

// Message encodes the launch.
func (m Launch) Message() proto.Message { return LaunchType.Of(plain.For[Launch]().Encode(&m)) }

// Message encodes the landing.
func (m Landing) Message() proto.Message { return landingType.Of(plain.For[Landing]().Encode(&m)) }
