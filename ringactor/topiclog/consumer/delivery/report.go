package delivery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/process/extension"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

// maxSeries is how many queues of one kind have metrics. They are those with the most unfinished and dead records.
const maxSeries = 100

// Summary is what a review has found out about one queue.
type Summary struct {
	Name string
	Totals
}

// reports has the summaries of a node, which has only one finding of each cause for all of its queues.
type reports struct {
	mu     sync.Mutex
	byKind map[string][]Summary
	// last has the problems that were last reported, by their causes.
	last map[string]actors.Problem
}

var reportsSlot = extension.NewSlot()

// Report replaces the metrics and the findings for the queues of a store. One node reviews each queue, and reports none
// once another node does.
func (st *Store) Report(all []Summary) {
	r := extension.Get(st.system, reportsSlot, func() *reports {
		return &reports{byKind: map[string][]Summary{}, last: map[string]actors.Problem{}}
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b Summary) int { return cmp.Compare(b.Lag+b.Dead, a.Lag+a.Dead) })
	st.setMetrics(r.byKind[st.kind.Name], all)
	r.byKind[st.kind.Name] = all

	var stopped, troubled []Summary
	var dead, lost uint64
	for _, kind := range slices.Sorted(maps.Keys(r.byKind)) {
		for _, s := range r.byKind[kind] {
			if s.Stopped != "" {
				stopped = append(stopped, s)
			}
			if s.Dead+s.Lost > 0 {
				troubled = append(troubled, s)
			}
			dead += s.Dead
			lost += s.Lost
		}
	}
	r.report(st.system, finding.QueueStopped, stoppedProblem(stopped))
	r.report(st.system, finding.QueueDeadRecords, deadProblem(troubled, dead, lost))
}

func (r *reports) report(system *actor.ActorSystem, t *finding.Type, p actors.Problem) {
	if r.last[t.Cause] != p {
		r.last[t.Cause] = p
		p.Cause = t.Cause
		actors.ReportProblem(system, p)
	}
}

// The names of share groups are users' text, so only Private has a name.

func stoppedProblem(stopped []Summary) actors.Problem {
	if len(stopped) == 0 {
		return actors.Problem{}
	}
	return actors.Problem{
		Message:  fmt.Sprintf("queues that take no new records in some partition: %d", len(stopped)),
		Private:  fmt.Sprintf("%q in %s", stopped[0].Name, stopped[0].Stopped),
		NextStep: `"rivven-node consumers list" says why; then use "consumers retry", "drop" or "reset"`,
	}
}

func deadProblem(troubled []Summary, dead, lost uint64) actors.Problem {
	if len(troubled) == 0 {
		return actors.Problem{}
	}
	p := actors.Problem{
		Message:  fmt.Sprintf("dead records of queues: %d", dead),
		Private:  fmt.Sprintf("%q has %d dead and %d lost", troubled[0].Name, troubled[0].Dead, troubled[0].Lost),
		NextStep: `"rivven-node consumers list" names the queues; read their records with "consumers dead", then "retry" or "drop" them`,
	}
	if lost > 0 {
		p.Message += fmt.Sprintf("; records that their logs have removed before a worker accepted them: %d", lost)
	}
	return p
}

// seriesRemover is implemented by the metrics of a node.
type seriesRemover interface {
	RemoveSeries(name string, labels ...string)
}

func (st *Store) setMetrics(before, now []Summary) {
	system := actors.Of(st.system.Root)
	m := system.Metrics()
	set := func(s Summary) {
		var age float64
		if !s.Oldest.IsZero() {
			age = max(system.Env().Now().Sub(s.Oldest).Seconds(), 0)
		}
		m.Gauge("rivven_queue_unfinished_records", "Records of a queue or share group that are neither accepted nor dead. One node reports them.", "kind", st.kind.Name, "queue", s.Name).Set(float64(s.Lag))
		m.Gauge("rivven_queue_locked_records", "Records that the workers of a queue or share group hold. One node reports them.", "kind", st.kind.Name, "queue", s.Name).Set(float64(s.Locked))
		m.Gauge("rivven_queue_dead_records", "Records of a queue or share group that were rejected or have used up their attempts. One node reports them.", "kind", st.kind.Name, "queue", s.Name).Set(float64(s.Dead))
		m.Gauge("rivven_queue_oldest_age_seconds", "Age of the oldest unfinished record of a queue or share group. One node reports it.", "kind", st.kind.Name, "queue", s.Name).Set(age)
	}
	// A queue whose logs haven't answered has no series, because 0 would look healthy.
	shown := func(all []Summary) []Summary {
		all = slices.DeleteFunc(slices.Clone(all), func(s Summary) bool { return s.Unknown > 0 && s.Lag == 0 })
		return all[:min(len(all), maxSeries)]
	}
	now = shown(now)
	for _, s := range now {
		set(s)
	}
	for _, old := range shown(before) {
		if slices.ContainsFunc(now, func(s Summary) bool { return s.Name == old.Name }) {
			continue
		}
		set(Summary{Name: old.Name})
		if remover, ok := m.(seriesRemover); ok {
			for _, what := range []string{"unfinished_records", "locked_records", "dead_records", "oldest_age_seconds"} {
				remover.RemoveSeries("rivven_queue_"+what, "kind", st.kind.Name, "queue", old.Name)
			}
		}
	}
}
