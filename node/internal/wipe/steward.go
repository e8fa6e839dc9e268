package wipe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// steward keeps the note moving. On every node it notes erasures, begins a round that is due, and reports a late wipe.
// On the leader of the metadata it also takes the round from step to step. Each step compares the note before it writes,
// so two nodes that both believe to lead do no harm.
type steward struct {
	*local
	note    note                    // as of the last review
	seen    map[int64]time.Duration // when this process first saw each time of the note, on Env.Boot
	overdue bool
	owed    actors.Gauge
}

func newSteward(l *local) steward {
	return steward{local: l, owed: l.system.Metrics().Gauge("rivven_wipe_owed_seconds", "Age of the oldest erasure whose data may still be in the cluster's files, or 0.")}
}

func (s *steward) review(ctx context.Context, marks map[string]string) error {
	unnoted := s.noteErasures(ctx, marks)
	n, _, err := s.cluster.stale().note(ctx)
	if err == nil && n.owedSince() == 0 { // the wiper would rest, but the local copy may be older than its news
		n, _, err = s.cluster.note(ctx)
	}
	if err != nil {
		return err
	}
	s.observe(n)
	s.report(ctx)
	switch {
	case s.age(n.Pending) >= s.Within/2 && !s.letsRoundFinish(ctx):
		err = s.cluster.changeNote(ctx, func(latest *note) {
			if latest.Pending == n.Pending {
				latest.begin(s.system.Env().Now())
			}
		})
	case n.isOpen() && s.leads(ctx):
		err = s.advance(ctx)
	}
	return errors.Join(unnoted, err)
}

// letsRoundFinish reports whether the open round is only slow. Replacing it would make the nodes begin again, so that
// under steady erasures they might never finish. A node may look busy for ever, for example with a full disk, so the
// round gets a limited time, which grows with each replacement.
func (s *steward) letsRoundFinish(ctx context.Context) bool {
	open := s.note.Open
	if !s.note.isOpen() || open.Wiped || s.age(open.Began) >= 2*s.Within+timeOf(open.Began).Sub(timeOf(open.Since)) {
		return false
	}
	members, err := s.cluster.stale().members(ctx)
	late := slices.DeleteFunc(members, func(m member) bool { return m.finishes(s.note.pass()) })
	return err != nil || len(late) == 0 || slices.ContainsFunc(late, func(m member) bool { return m.alive && (m.pass != s.note.pass() || !m.Stalled) })
}

// noteErasures writes the marks last, because they stop the leaders of the partitions from repeating their news.
func (s *steward) noteErasures(ctx context.Context, marks map[string]string) error {
	var changes []*metadata.SetConfig
	var groups []string
	for _, group := range slices.Sorted(maps.Keys(marks)) {
		key := wiping.MarkPrefix + group
		noted, err := query[*metadata.ConfigEntry](ctx, s.cluster.stale(), &metadata.GetConfig{Key: key})
		if err != nil || string(noted.GetValue()) != marks[group] { // repeated news must not cause another wipe
			changes, groups = append(changes, &metadata.SetConfig{Key: key, Value: []byte(marks[group])}), append(groups, group)
		}
	}
	if len(changes) == 0 {
		return nil
	}
	scope, err := s.cluster.stale().scopeOf(ctx, groups)
	if err != nil {
		return err
	}
	if err := s.cluster.changeNote(ctx, func(n *note) { n.addErasures(s.system.Env().Now(), scope) }); err != nil {
		return err
	}
	return s.cluster.write(ctx, changes)
}

func (s *steward) observe(n note) {
	seen := map[int64]time.Duration{}
	for _, at := range []int64{n.Pending, n.Open.Since, n.Open.Began} {
		seen[at] = cmp.Or(s.seen[at], s.system.Env().Boot())
	}
	s.note, s.seen = n, seen
}

// age returns how long ago a time of the note was, and 0 for 0. A clock that was ahead can't postpone a wipe, because
// the age is at least the time for which this process has known of it.
func (s *steward) age(unixMs int64) time.Duration {
	if unixMs == 0 {
		return 0
	}
	env := s.system.Env()
	return max(env.Now().Sub(timeOf(unixMs)), env.Boot()-s.seen[unixMs])
}

func (s *steward) report(ctx context.Context) {
	age, problem := s.age(s.note.owedSince()), actors.Problem{Cause: finding.WipeOverdue.Cause}
	s.owed.Set(age.Seconds())
	if age > s.Within {
		problem.Message = fmt.Sprintf("erased data may still be in files after %v, although wipe_within is %v", age.Round(time.Second), s.Within)
		problem.NextStep = `"rivven-node kinds wipe --status" shows all that the wipe waits for`
		if status, err := s.cluster.stale().Status(ctx); err == nil && len(status.Nodes) > 0 {
			problem.Message += fmt.Sprintf("; node %d is late because %s", status.Nodes[0].ID, status.Nodes[0].Waits)
		}
	}
	if problem.Message != "" || s.overdue {
		actors.ReportProblem(s.system.ActorSystem, problem)
	}
	s.overdue = problem.Message != ""
}

func (s *steward) leads(ctx context.Context) bool {
	status, err := ask[*consensus.Status](ctx, s.local, actors.NameMetadata, &consensus.GetStatus{}, answerTimeout)
	return err == nil && status.GetLeader().GetNodeId() == s.NodeID
}

// step changes the note, unless the round has moved on since the review began.
func (s *steward) step(ctx context.Context, change func(*note)) error {
	return s.cluster.changeNote(ctx, func(n *note) {
		if n.Round == s.note.Round && n.Open == s.note.Open {
			change(n)
		}
	})
}

// advance takes the next step of the open round, if it can.
func (s *steward) advance(ctx context.Context) error {
	members, err := s.cluster.stale().members(ctx)
	if err != nil || len(members) == 0 {
		return err
	}
	open := s.note.Open
	unfinished := slices.ContainsFunc(members, func(m member) bool { return !m.finishes(s.note.pass()) })
	switch {
	case open.Wiped:
		return s.end(ctx, members)
	case unfinished && !open.BrokeEarly && s.age(open.Began) >= s.Within/4: // a late node must not keep the data in new points
		return s.breakChains(ctx, func(n *note, _ uint64) { n.Open.BrokeEarly = true })
	case unfinished:
		return nil
	case slices.ContainsFunc(members, func(m member) bool { return m.Rewrote }):
		return s.step(ctx, func(n *note) { n.Open.Pass++ })
	}
	return s.breakChains(ctx, func(n *note, point uint64) { n.Open.Wiped, n.Open.Point = true, point })
}

func (c Cluster) points(ctx context.Context) (backup.Progress, error) {
	entry, err := query[*metadata.ConfigEntry](ctx, c, &metadata.GetConfig{Key: backup.ProgressKey})
	return backup.ProgressOf(entry.GetValue(), c.ID), err
}

// breakChains makes new restore points independent of what the old ones have of the round's partitions. It then changes
// the note, given the last old point.
func (s *steward) breakChains(ctx context.Context, change func(n *note, point uint64)) error {
	if s.note.Open.Scope == wiping.Nothing {
		return s.step(ctx, func(n *note) { change(n, 0) })
	}
	points, err := s.cluster.points(ctx)
	if err != nil {
		return err
	}
	if points.Attempt > 0 {
		noted, err := ask[*backup.Noted](ctx, s.local, backup.Name, &backup.BreakChains{Of: s.note.Open.Scope}, answerTimeout)
		if err != nil {
			return err
		}
		if noted.Err != nil {
			return noted.Err
		}
		if points, err = s.cluster.points(ctx); err != nil {
			return err
		}
	}
	return s.step(ctx, func(n *note) { change(n, points.Break) })
}

// end ends the round once no restore point with erased data is being written.
func (s *steward) end(ctx context.Context, members []member) error {
	var expires int64
	if last := s.note.Open.Point; last != 0 && slices.ContainsFunc(members, func(m member) bool { return m.Backups }) {
		points, err := s.cluster.stale().points(ctx)
		if err != nil || points.Point <= last {
			return err
		}
		expires = points.OlderExpire.UnixMilli()
	}
	if err := s.forgetRemoved(ctx, members); err != nil {
		return err
	}
	s.log.Info("erased data has left the files of all nodes", zap.Uint64("wipe", s.note.Round))
	return s.step(ctx, func(n *note) { n.end(s.system.Env().Now(), expires) })
}

// forgetRemoved deletes the reports of former nodes and the marks of former groups.
func (s *steward) forgetRemoved(ctx context.Context, members []member) error {
	reports, reportsErr := s.cluster.list(ctx, wiping.ReportPrefix)
	marks, marksErr := s.cluster.list(ctx, wiping.MarkPrefix)
	kinds, kindsErr := s.cluster.kinds(ctx)
	if err := errors.Join(reportsErr, marksErr, kindsErr); err != nil {
		return err
	}
	for _, m := range members {
		delete(reports, reportKey(m.id))
	}
	unused := slices.DeleteFunc(slices.Sorted(maps.Keys(marks)), func(key string) bool {
		group, _ := partition.ParseGroup(strings.TrimPrefix(key, wiping.MarkPrefix))
		view := kinds[group.Kind]
		return slices.ContainsFunc(view.GetPartitions(), func(p *metadata.KindPartition) bool { return view.GetKind().Group(p) == group })
	})
	var changes []*metadata.SetConfig
	for _, key := range append(unused, slices.Sorted(maps.Keys(reports))...) {
		changes = append(changes, &metadata.SetConfig{Key: key, Delete: true})
	}
	return s.cluster.write(ctx, changes)
}
