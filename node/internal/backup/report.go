package backup

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/policy"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const (
	// lateAfter is added to twice the schedule's interval to give the age at which a point is overdue.
	lateAfter = time.Minute
	// spansShown is how many spans of broken points a finding names.
	spansShown = 3
)

type meters struct {
	points, errors, uploaded, checked actors.Counter
	age, failing, hold, checkedAt     actors.Gauge
	topics                            topicMeters
}

func newMeters(m actors.Metrics) meters {
	return meters{
		topics:    topicMeters{metrics: m},
		points:    m.Counter("rivven_backup_points_total", "Restore points that this node has written."),
		errors:    m.Counter("rivven_backup_errors_total", "Steps of restore points that have failed on this node."),
		uploaded:  m.Counter("rivven_backup_uploaded_bytes_total", "Bytes that this node has written to the destination of backups."),
		checked:   m.Counter("rivven_backup_checked_bytes_total", "Bytes that this node has read from the destination to check restore points."),
		age:       m.Gauge("rivven_backup_age_seconds", "Age of the newest restore point, or the time since the node started if there is none."),
		failing:   m.Gauge("rivven_backup_failing", "1 while the schedule of backups has an error, or its next point is overdue."),
		hold:      m.Gauge("rivven_backup_hold_seconds", "For how long the last restore point of this node held messages."),
		checkedAt: m.Gauge("rivven_backup_checked_timestamp_seconds", "When the last check of all restore points ended, or 0."),
	}
}

func (s *scheduler) age() time.Duration { return s.env.Boot() - s.madeAt }

func (s *scheduler) isOverdue() bool { return s.age() > 2*s.every()+lateAfter }

// lastError returns "" if nothing fails.
func (s *scheduler) lastError() string {
	switch {
	case s.duty.err != nil && s.env.Boot()-s.staffedAt >= patience+censusInterval: // nodes start one after the other
		return s.duty.err.Error()
	case s.note.Error == "" && s.note.Checks.Error != "":
		return "check the kept points: " + s.note.Checks.Error
	}
	return s.note.Error
}

func (s *scheduler) status() *client.BackupStatus {
	status := &client.BackupStatus{
		To: s.To, EveryMs: s.every().Milliseconds(), Point: s.newest.Ticket, Overdue: s.isOverdue(), Error: s.lastError(),
		Encrypted: s.note.Encrypted, Broken: s.note.Losses.Broken.String(), Upload: s.note.Logs.Upload,
		Outlived: s.note.Logs.Outlived,
	}
	if s.newest.Ticket != 0 {
		status.Time, status.AgeMs = s.newest.Time, s.age().Milliseconds()
	}
	if topics := s.note.Logs.Topics; len(topics) > 0 {
		status.Logs = &client.BackupLogs{Topics: topics}
	}
	if ended := s.note.Checks.Ended; ended != 0 {
		status.Checked = time.Unix(ended, 0).UTC()
	}
	return status
}

// report keeps the metrics and the findings current. Every node reports, because any other may be down
// or lack a schedule. The diagnosis shows each finding once.
func (s *scheduler) report(ctx actor.Context) {
	failure := s.failure()
	s.meters.topics.show(s.note.Logs.Topics)
	s.meters.age.Set(s.age().Seconds())
	s.meters.checkedAt.Set(float64(s.note.Checks.Ended))
	if failure.Message != "" {
		s.meters.failing.Set(1)
	} else {
		s.meters.failing.Set(0)
	}
	problems := []actors.Problem{
		failure, damageOf(&s.note.Losses), shortfallOf(&s.note.Logs), disagreementOf(s.census.Differences(s.duty.policy)),
	}
	for _, p := range append(problems, s.archiveProblems()...) {
		if s.replica.GetLeader() == nil { // its note may be old
			p.Message = ""
		}
		if p.Message != "" || s.reported[p.Cause] {
			actors.ReportProblem(ctx.ActorSystem(), p)
		}
		s.reported[p.Cause] = p.Message != ""
	}
}

func (s *scheduler) failure() actors.Problem {
	p, text := actors.Problem{Cause: string(client.CauseBackupFailing)}, s.lastError()
	if text == "" && !s.isOverdue() {
		return p
	}
	p.Message = fmt.Sprintf("the newest restore point is %v old", s.age().Round(time.Second))
	if s.newest.Ticket == 0 {
		p.Message = "there is no restore point yet"
	}
	switch {
	case s.duty.writer != 0:
		p.NextStep = fmt.Sprintf(`make sure that every group has a quorum, look at the log of node %d, and test its destination with "rivven-node config check FILE --backup"`, s.duty.writer)
	case errors.Is(s.duty.err, policy.ErrUnencrypted):
		p.NextStep = "set backup.encrypt_to on all nodes, and restart them one by one"
	default:
		p.NextStep = "start the nodes that are down, and give all nodes the same settings for backups"
	}
	if text != "" {
		p.Message += ", and backups fail: " + text
	} else {
		p.NextStep = "wait if a large upload is under way; otherwise " + p.NextStep
	}
	return p
}

func damageOf(l *losses) actors.Problem {
	p, broken := actors.Problem{Cause: string(client.CauseBackupDamaged)}, l.unaccepted()
	if len(broken) == 0 {
		return p
	}
	which := broken.String()
	if len(broken) > spansShown {
		which = broken[len(broken)-spansShown:].String() + ", and older ones"
	}
	p.Message = fmt.Sprintf("some restore points can't be restored (%s): %s", which, l.Reason)
	p.NextStep = `find out what changes the destination, such as a lifecycle rule; "rivven-node backup list" shows which points are left, and "rivven-node backup accept" ends this finding`
	return p
}

func disagreementOf(differences []policy.Difference) actors.Problem {
	p := actors.Problem{Cause: string(client.CauseBackupSkew)}
	if len(differences) == 0 {
		return p
	}
	texts := make([]string, len(differences))
	for i, d := range differences {
		texts[i] = d.What + " on " + plural.Nodes(d.Nodes)
	}
	p.Message = "some nodes differ from the cluster's settings for backups: there is " + strings.Join(texts, "; ")
	p.NextStep = "give all nodes the same settings under backup, and restart those that you change; start or remove nodes that are down"
	return p
}
