package tiering

import (
	"cmp"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

const (
	// patience is how long uploads may fail, and readers too, before the status says so.
	patience = 15 * time.Second
	// lateAfter is added to twice the interval of the restore points to give the time that events may wait for the next.
	lateAfter = time.Minute
	// A disk's growth is measured over the last one or two growthWindows.
	growthWindow = time.Minute
)

type archiverMeters struct {
	sections, uploaded, errors actors.Counter
	archived, pending          actors.Gauge
}

func newArchiverMeters(m actors.Metrics) archiverMeters {
	return archiverMeters{
		sections: m.Counter("rivven_archive_sections_total", "Sections that this node has uploaded to the archive."),
		uploaded: m.Counter("rivven_archive_uploaded_bytes_total", "Bytes of logs in those sections."),
		errors:   m.Counter("rivven_archive_errors_total", "Uploads and changes of indexes that have failed on this node."),
		archived: m.Gauge("rivven_archive_bytes", "Archived bytes of the partitions that this node leads."),
		pending:  m.Gauge("rivven_archive_pending_bytes", "Bytes of those partitions that wait for their upload."),
	}
}

// outlook is what the archiver remembers for its finding.
type outlook struct {
	isReported bool
	// older and newer are measurements of a disk since events began to wait.
	disk         *room.Disk
	older, newer sample
}

type sample struct {
	at   time.Duration
	room int64
}

// whyStuck returns "" unless a partition's events have waited too long to leave the disks.
func (a *archiver) whyStuck(p *tiered, x *archive.Index, state *archive.State) string {
	d, why, limit := a.destination(), "", patience
	failure := cmp.Or(p.jobs[editing].failure, p.jobs[uploading].failure)
	switch {
	case x == nil && (failure == nil || !p.Limits.IsTiered()):
	case x == nil:
		why = failure.Error()
	case x.Err != nil:
		why = x.Err.Error()
	case !a.needsUpload(p, x) && p.Surplus <= p.Disks.Start.Offset:
	case state.WhyNoRemovals(d) != "":
		why = state.WhyNoRemovals(d)
	case a.needsUpload(p, x) && failure != nil:
		why = failure.Error()
	case p.PendingBytes >= 2*a.SectionBytes():
		why = fmt.Sprintf("%d MiB wait for their upload", p.PendingBytes>>20)
	case p.Surplus > x.Released:
		why, limit = cmp.Or(state.Error, "no upload or no restore point has finished"), 2*d.Every+lateAfter
		if p.released != x.Released {
			p.stuckSince = 0
		}
		p.released = x.Released
	}
	if why == "" {
		p.stuckSince = 0
		return ""
	}
	p.stuckSince = cmp.Or(p.stuckSince, a.env.Boot())
	if !a.hasPassed(p.stuckSince, limit) {
		return ""
	}
	return why
}

// report keeps the metrics and the finding current.
func (a *archiver) report(ctx actor.Context) {
	var archived, pending int64
	var first, waiting *tiered
	state, why, stuck := a.State(), "", 0
	for _, p := range a.all {
		if p.Epoch == 0 {
			continue
		}
		x := a.IndexAt(p.key)
		if x != nil {
			archived += x.Bytes()
			pending += p.PendingBytes
		}
		if reason := a.whyStuck(p, x, state); reason != "" {
			first, why = cmp.Or(first, p), cmp.Or(why, reason)
			stuck++
		}
		if p.stuckSince != 0 {
			waiting = cmp.Or(waiting, p)
		}
	}
	a.meters.archived.Set(float64(archived))
	a.meters.pending.Set(float64(pending))
	problem, lasts := actors.Problem{Cause: finding.ArchiveBehind.Cause}, a.outlook.measure(cmp.Or(first, waiting), a.env.Boot())
	if first != nil {
		problem.Message = fmt.Sprintf("%s, because old records stay on it: %v: %.250s", lasts, first.Log, why)
		problem.NextStep = `remove that cause; "rivven-node config check FILE --backup" tests the destination on this node`
	}
	if stuck > 1 {
		problem.Message += fmt.Sprintf("; %d partitions are affected", stuck)
	}
	if first != nil || a.outlook.isReported {
		actors.ReportProblem(ctx.ActorSystem(), problem)
	}
	a.outlook.isReported = first != nil
}

// measure says how long the disk of a partition will last. p is nil while nothing waits.
func (o *outlook) measure(p *tiered, now time.Duration) string {
	if p == nil {
		o.disk = nil
		return ""
	}
	var disk room.State
	if p.Disk != nil {
		disk = p.Disk.State()
	}
	present := sample{now, disk.Room}
	if o.disk != p.Disk {
		o.disk, o.older, o.newer = p.Disk, present, present
	}
	if now-o.newer.at >= growthWindow {
		o.older, o.newer = o.newer, present
	}
	switch used := o.older.room - present.room; {
	case disk.Full:
		return "its disk is full"
	case disk.Size == 0:
		return "its disk may fill up"
	case used <= 0:
		return fmt.Sprintf("its disk has room for %d MiB, and may fill up", disk.Room>>20)
	default:
		seconds := min((now-o.older.at).Seconds()*float64(disk.Room)/float64(used), 1e9)
		return "its disk will be full in about " + roughly(time.Duration(seconds)*time.Second)
	}
}

// roughly rounds an estimate to the largest unit of which it has at least two.
func roughly(d time.Duration) string {
	const day = 24 * time.Hour
	unit, name := time.Second, "seconds"
	switch {
	case d >= 2*day:
		unit, name = day, "days"
	case d >= 2*time.Hour:
		unit, name = time.Hour, "hours"
	case d >= 2*time.Minute:
		unit, name = time.Minute, "minutes"
	case d < 2*time.Second:
		return "a second"
	}
	return fmt.Sprintf("%d %s", int64(d.Round(unit)/unit), name)
}
