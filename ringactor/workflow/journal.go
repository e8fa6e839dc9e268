package workflow

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// All in this file is stored, under the names of the fields.

// Limits of a run.
const (
	maxSteps   = 2000
	maxSignals = 2000
	// At maxBytes of journal a run takes no further step or signal. The results of its open steps may add
	// up to maxKeptBytes, which leaves room within what one turn may read.
	maxBytes     = 8 << 20
	maxKeptBytes = 12 << 20
	// maxUnreadBytes bounds the signals that wait for the function, so that Continue can keep them in one turn.
	maxUnreadBytes = 1 << 20
	// maxCallers bounds the requests for the result that a later one may replace. maxAnswerBytes bounds the
	// answers that one turn gives.
	maxCallers     = 256
	maxAnswerBytes = 1 << 20
	// maxValue bounds the JSON of an input or a result.
	maxValue = 512 << 10
	// maxFreshBytes bounds the inputs of the steps that a run takes without waiting in between.
	maxFreshBytes = 2 << 20
)

// rules is the version of the rules by which this package replays a journal. A run keeps that of its start.
const rules = 1

// state is that of a run's key. A key with a Cron is a schedule instead.
type state struct {
	Phase   Phase
	Version int
	Rules   int
	// First is a hash of the input of its start.
	First   uint64
	Started time.Time
	Ended   time.Time

	// Generation is in the names of its steps. It rises with each Continue, so that no late outcome is
	// taken for that of another step.
	Generation int64
	// Lifetime rises with each start and retry. All who wait for the result share a request id that has it.
	Lifetime int64
	Waiters  []waiter

	Steps, Arrivals, Signals, Bytes int
	// The journal begins here, for as long as its entries are few and small. The others are items. A
	// program can't change an entry here that has a field which it doesn't know, so such a field needs new rules.
	FirstSteps    []step
	FirstArrivals []arrival
	// Consumed is the number of arrivals that the function had used when it last stopped.
	Consumed int
	// Unread is the size of the signals that it hasn't taken.
	Unread    int
	Cancelled bool // an arrival says so

	Attributes map[string]string

	Status  string
	Problem string
	Result  json.RawMessage
	Failure *Error

	Cron  string
	Input json.RawMessage // of a schedule's runs
	// Timetable outlasts the Cron of a removed schedule.
	Timetable *timetable
}

// CheckImport refuses an open run, because an export lacks the activities, calls and timers that it waits for.
func (s *state) CheckImport() error {
	if s.Phase.isOpen() || s.Cron != "" {
		return errors.New("an open run or a schedule can't be imported, because an export has no pending work: restore a backup instead")
	}
	return nil
}

// waiter is a deferred request for the result.
type waiter struct {
	Token  string
	Method string
	Parent string // the kind and the key that have asked, if any
}

// isReplaceable reports whether the waiter's caller may have left long ago, and others may pile up behind it.
func (w waiter) isReplaceable() bool { return w.Parent == "" && w.Method != awaitName }

// step is something that the function has asked for. Steps are numbered in the order in which it asks.
type step struct {
	Sort StepSort
	// Name is that of the activity, the method, the workflow or the patch.
	Name string
	Key  string // of a call or a child
	// Again makes the next replay ask for it once more.
	Again bool
}

// arrival is something that has reached the run. Their order decides which of two futures was first.
type arrival struct {
	Sort   arrivalSort
	Step   int    // of an outcome
	Signal string // the name
	Value  json.RawMessage
	Error  *Error
	AtMs   int64
	// Steps is how many the run had taken by then.
	Steps int
}

type arrivalSort string

const (
	started   arrivalSort = "start" // always the first one
	outcome   arrivalSort = "outcome"
	signalled arrivalSort = "signal"
	cancelled arrivalSort = "cancel"
	retried   arrivalSort = "retried" // a failure that no longer counts
)

// arrivalBytes is about what an arrival and its step take beside their texts.
const arrivalBytes = 256

func (a arrival) size() int {
	if a.Error != nil {
		return arrivalBytes + len(a.Error.Reason) + len(a.Error.Text)
	}
	return arrivalBytes + len(a.Value)
}

// The collections of a run's key.
const (
	stepsName    = "steps"
	arrivalsName = "arrivals"
)

// An entry in the state is written again in each turn, but costs no record of its own. So a short run is a
// single record.
const (
	maxFirstEntries = 8
	maxFirstBytes   = 256 // of the texts of one
)

// put adds or replaces an entry of the journal.
func put[T any](t *ringactor.Turn, first *[]T, rest ringactor.TypedItems[uint64, T], number int, entry T, textBytes int) {
	switch {
	case number < len(*first):
		(*first)[number] = entry
	case number == len(*first) && number < maxFirstEntries && textBytes <= maxFirstBytes:
		*first = append(*first, entry)
	default:
		rest.Put(t, uint64(number), entry) //nolint:gosec // a count
	}
}

// entries returns the count entries of one sort.
func entries[T any](t *ringactor.Turn, first []T, rest ringactor.TypedItems[uint64, T], count int) []T {
	all := append(make([]T, 0, count), first...)
	if count > len(first) {
		for _, entry := range rest.All(t) {
			all = append(all, entry)
		}
	}
	return all
}

func (d *definition) putStep(t *ringactor.Turn, run *state, number int, s step) {
	put(t, &run.FirstSteps, d.steps, number, s, len(s.Name)+len(s.Key))
}

func (d *definition) putArrival(t *ringactor.Turn, run *state, number int, a arrival) {
	put(t, &run.FirstArrivals, d.arrivals, number, a, a.size()-arrivalBytes)
}

// journal is all that a replay may depend on.
type journal struct {
	id string
	*state
	steps    []step
	arrivals []arrival
}

// workName returns what a run names the call, the activity or the reminder of a step.
func (s *state) workName(step int) string { return fmt.Sprintf("%d/%d", s.Generation, step) }

// stepOf is the inverse of workName. It returns false for the name of another generation.
func (s *state) stepOf(name string) (int, bool) {
	digits, ok := strings.CutPrefix(name, fmt.Sprintf("%d/", s.Generation))
	step, err := strconv.Atoi(digits)
	return step, ok && err == nil
}

// outcomes returns the last outcome of each step, nil where there is none.
func (j *journal) outcomes() []*arrival {
	all := make([]*arrival, len(j.steps))
	for i, a := range j.arrivals {
		if a.Sort == outcome && a.Step < len(all) {
			all[a.Step] = &j.arrivals[i]
		}
	}
	return all
}
