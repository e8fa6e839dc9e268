package ask

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// schedule is the output of "schedules show".
type schedule struct {
	Name  string          `json:"name"`
	State string          `json:"state"` // active, paused or removed
	Note  string          `json:"note,omitempty"`
	Cron  string          `json:"cron,omitempty"`
	Input json.RawMessage `json:"input,omitempty"`
	Next  time.Time       `json:"next,omitzero"`

	Overlap    string `json:"overlap"`
	Missed     string `json:"missed"`
	MaxDelayMs int64  `json:"max_delay_ms,omitempty"`

	Open    []string       `json:"open"`
	Waiting []string       `json:"waiting"`
	Recent  []scheduledRun `json:"recent"`
	Skips   []skip         `json:"skips"`
}

// scheduledRun is a workflow.ScheduledRun.
type scheduledRun struct {
	ID    string    `json:"id"`
	Phase string    `json:"phase"`
	Error *runError `json:"error,omitempty"`
}

// skip is a workflow.Skip.
type skip struct {
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
	Count  int       `json:"count"`
	Reason string    `json:"reason"`
}

// timetable is a part of a schedule's stored state.
type timetable struct {
	Policy struct {
		Overlap, Missed string
		MaxDelay        time.Duration
	}
	Paused        bool
	Note          string
	Next          time.Time
	Open, Waiting dueTimes
	Recent        []scheduledRun
	Skips         []skip
}

type dueTimes []struct{ At string }

func (all dueTimes) runsOf(schedule string) []string {
	ids := make([]string, len(all))
	for i, due := range all {
		ids[i] = schedule + "/" + due.At
	}
	return ids
}

func scheduleIn(name string, state *client.Payload) (s schedule, isSchedule bool) {
	var stored struct {
		Cron      string
		Input     json.RawMessage
		Timetable *timetable
	}
	if state == nil || json.Unmarshal(state.Value, &stored) != nil {
		return s, false
	}
	t := cmp.Or(stored.Timetable, &timetable{})
	s = schedule{
		Name: name, State: "active", Note: t.Note, Cron: stored.Cron, Input: stored.Input, Next: t.Next,
		Overlap: cmp.Or(t.Policy.Overlap, "allow"), Missed: cmp.Or(t.Policy.Missed, "latest"), MaxDelayMs: t.Policy.MaxDelay.Milliseconds(),
		Open: t.Open.runsOf(name), Waiting: t.Waiting.runsOf(name), Recent: append([]scheduledRun{}, t.Recent...), Skips: append([]skip{}, t.Skips...),
	}
	if s.Cron == "" {
		s.State = "removed"
	} else if t.Paused {
		s.State = "paused"
	}
	return s, stored.Cron != "" || stored.Timetable != nil
}

func (s schedule) next() string {
	if s.Next.IsZero() {
		return "-"
	}
	return s.Next.Format(time.RFC3339)
}

func (s schedule) skipped() (times int) {
	for _, skip := range s.Skips {
		times += skip.Count
	}
	return times
}

func (s schedule) about() (all rows) {
	all.add(s.Note != "", "note", "%s", s.Note)
	if s.Cron != "" {
		all.add(true, "times", "%s", s.Cron)
		all.add(true, "next", "%s", s.next())
		all.add(len(s.Input) > 0, "input", "%.200s", s.Input)
		all.add(true, "policy", "overlap: %s; missed: %s", s.Overlap, s.Missed)
		all.add(s.MaxDelayMs > 0, "max delay", "%v", time.Duration(s.MaxDelayMs)*time.Millisecond)
	}
	for _, r := range s.Recent {
		all.add(r.Error == nil, "ended", "%s %s", r.ID, r.Phase)
		all.add(r.Error != nil, "ended", "%s %s: %v", r.ID, r.Phase, r.Error)
	}
	for _, id := range s.Open {
		all.add(true, "open", "%s", id)
	}
	if len(s.Waiting) > 0 {
		all.add(true, "waiting", "%d, beginning with %s", len(s.Waiting), s.Waiting[0])
	}
	all.add(len(s.Skips) == 0, "skips", "none")
	return all
}
