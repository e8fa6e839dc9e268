package worlds_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	archiveKeeps    = "archives: no acknowledged record within its retention is missing or wrong"
	archiveDeletes  = "archives: a trimmed record stays deleted"
	archiveReadable = "archives: each log can be read to its end"
	archiveFinds    = "archives: a search by time finds the first record"
	archiveReleases = "archives: a disk drops only what a restore point knows to be archived"
	archiveShrinks  = "archives: the disks and the archive keep their limits"
)

// tieredEvent is an event that somebody has tried to append.
type tieredEvent struct {
	data       []byte
	producedAt time.Time
	sentAt     time.Duration
	// at and ackedAt are set once it is acknowledged.
	at      topiclog.Cursor
	ackedAt time.Duration
	// isOptional means that readers needn't get it, and isHidden that they must not.
	isOptional, isHidden bool
	isInTransaction      bool
}

// tieredLog is what the users of a topic know of it.
type tieredLog struct {
	name, id string
	maxAge   time.Duration
	maxBytes int
	// sent is in the order of sentAt, and acked in that of ackedAt.
	sent, acked []*tieredEvent
	byData      map[string]*tieredEvent
	// A caller has asked to trim up to mayStart, and has been told that the log starts at mustStart.
	mayStart, mustStart uint64
	// harmed has the offsets whose objects the world has damaged.
	harmed [][2]uint64
	// disksFrom is an offset at which the disks may start for another reason than a restore point.
	disksFrom uint64
	// A leader that is cut off may still acknowledge events of lostEpoch, whose loss is being accepted.
	lostEpoch uint64
}

func newTieredLog(name, id string, settings topic.Settings) *tieredLog {
	l := &tieredLog{name: name, id: id, byData: map[string]*tieredEvent{}}
	l.maxAge, _ = time.ParseDuration(settings["log.max_age"])
	if settings["log.max_bytes"] != "" {
		l.maxBytes = 8 << 10
	}
	return l
}

func (l *tieredLog) key() logcopy.Key { return logcopy.Key{Topic: l.name, TopicID: l.id} }

// newEvents returns those of one append. Their producers' times are in no order.
func (a *tieredWorld) newEvents(l *tieredLog) (events []*tieredEvent) {
	for left := 1 + a.rand.IntN(3); left > 0 && (l.name != passingTopic || len(events) == 0); left-- {
		a.sent++
		e := &tieredEvent{data: fmt.Appendf(nil, "<event %d%s>", a.sent, strings.Repeat(" tea", int(a.sent%20))), sentAt: a.Now()}
		e.producedAt = world.Epoch.Add(a.Now() + time.Duration(a.rand.Int64N(int64(5*time.Second)))).Truncate(time.Millisecond)
		events, l.sent, l.byData[string(e.data)] = append(events, e), append(l.sent, e), e
	}
	return events
}

func recordsOf(events []*tieredEvent) (records []topiclog.Record) {
	for _, e := range events {
		records = append(records, topiclog.Record{Data: e.data, ProducedAt: e.producedAt})
	}
	return records
}

func (l *tieredLog) acknowledge(events []*tieredEvent, at topiclog.Cursor, now time.Duration) {
	for _, e := range events {
		e.at, e.ackedAt, e.isOptional = at, now, at.Epoch <= l.lostEpoch
		l.acked = append(l.acked, e)
		at.Offset++
	}
}

// mayBeGone reports whether a trim or the retention may have deleted an event.
func (l *tieredLog) mayBeGone(e *tieredEvent, now time.Duration) bool {
	const clockTolerance, mostOverhead = 1100 * time.Millisecond, 110
	if e.isOptional || e.at.Offset < l.mayStart || l.maxAge > 0 && now+clockTolerance >= e.sentAt+l.maxAge {
		return true
	}
	later := 0
	for _, other := range l.sent {
		if other.ackedAt == 0 || other.isOptional || other.at.Offset > e.at.Offset {
			later += len(other.data) + mostOverhead
		}
	}
	return l.maxBytes > 0 && later >= l.maxBytes
}

func (l *tieredLog) isHarmed(offset uint64) bool {
	return slices.ContainsFunc(l.harmed, func(h [2]uint64) bool { return h[0] <= offset && offset < h[1] })
}

// checkAbsent is called for the offsets that a reader was told to pass over. It had begun at a time.
func (a *tieredWorld) checkAbsent(l *tieredLog, from, to uint64, began time.Duration, why any) {
	for _, e := range l.acked {
		if from <= e.at.Offset && e.at.Offset < to && e.ackedAt < began && !l.isHarmed(e.at.Offset) && !l.mayBeGone(e, a.Now()) {
			a.Fail(archiveKeeps, "%s lacks %s at %v, among the offsets %d to %d: %v", l.name, e.data, e.at, from, to, why)
			return
		}
	}
}

// checkRead takes the result of a fetch, and returns where the reader goes on. mustStart is from before the fetch.
func (a *tieredWorld) checkRead(l *tieredLog, from topiclog.Cursor, page topiclog.Page, err error, began time.Duration, mustStart uint64) (topiclog.Cursor, error) {
	if lost, ok := errors.AsType[*topiclog.LostError](err); ok && lost.Next.TopicID == l.id {
		a.checkAbsent(l, from.Offset, max(lost.Next.Offset, from.Offset+1), began, err)
		return lost.Next, nil
	}
	if gap, ok := errors.AsType[*topiclog.GapError](err); ok {
		a.checkAbsent(l, gap.From, gap.Next.Offset, began, err)
		return gap.Next, nil
	}
	if err != nil || page.Next.TopicID != l.id {
		return from, err
	}
	a.checkAbsent(l, 0, page.Start.Offset, began, "they are before its start")
	at := from.Offset
	for _, got := range page.Events {
		a.checkAbsent(l, at, got.Offset, began, "a page has left them out")
		at = got.Offset + 1
		e := l.byData[string(got.Data)]
		a.Require(archiveKeeps, e != nil && !e.isHidden, "%s has %q at offset %d", l.name, got.Data, got.Offset)
		a.Require(archiveDeletes, got.Offset >= mustStart, "%s has offset %d, and starts at %d", l.name, got.Offset, mustStart)
		for _, other := range l.acked {
			if other.at.Offset == got.Offset && !other.isOptional && other.ackedAt < began && !bytes.Equal(other.data, got.Data) {
				a.Fail(archiveKeeps, "%s has %s at offset %d, in place of %s", l.name, got.Data, got.Offset, other.data)
			}
		}
	}
	a.checkAbsent(l, at, page.Next.Offset, began, "a page has passed them")
	return page.Next, nil
}

func (a *tieredWorld) nap(ctx context.Context, n *node.Node, longest time.Duration) error {
	return live.Sleep(ctx, n.System(), time.Duration(a.rand.Int64N(int64(longest))))
}

// probe reads some old event a few times a second, whatever faults there are. It also looks where the disks start.
func (a *tieredWorld) probe() {
	a.later(250*time.Millisecond, a.probe)
	l := a.logs[tieredTopics[a.rand.IntN(len(tieredTopics))]]
	if !a.isLoaded || l == nil || len(l.acked) == 0 {
		return
	}
	e, cluster, mustStart := l.acked[a.rand.IntN(len(l.acked))], a.cluster, l.mustStart
	from := []topiclog.Cursor{e.at, e.at, {TopicID: l.id, Offset: e.at.Offset}, {}}[a.rand.IntN(4)]
	a.inBackground("probe", func(ctx context.Context, n *node.Node) {
		began := a.Now()
		page, err := topiclog.NewClient(n).Fetch(ctx, l.name, 0, from, 1<<a.rand.IntN(12), 0)
		if cluster != a.cluster || a.logs[l.name] != l || e.isOptional {
			return
		}
		_, _ = a.checkRead(l, from, page, err, began, mustStart)
		local, err := topiclog.BackupSource(n.System()).Describe(ctx, l.key())
		if err == nil && cluster == a.cluster && a.logs[l.name] == l {
			a.checkDisks(l, local.Start.Offset)
			a.Sometimes("a reader gets events from the archive", len(page.Events) > 0 && page.Events[0].Offset < local.Start.Offset)
		}
	})
}

func (a *tieredWorld) checkDisks(l *tieredLog, start uint64) {
	for _, e := range l.acked {
		isKnown := e.at.Offset < max(a.archivedInPoints[l.id], l.disksFrom)
		if e.at.Offset < start && !isKnown && !l.mayBeGone(e, a.Now()) {
			a.Fail(archiveReleases, "the disk of %s starts at %d, and the points know the archive up to %d", l.name, start, a.archivedInPoints[l.id])
			return
		}
	}
}

// audit reads all logs from their starts to their ends.
func (a *tieredWorld) audit() {
	for _, name := range tieredTopics {
		if l := a.logs[name]; l != nil {
			a.auditLog(l)
		}
	}
}

// auditLog returns the events that a reader sees.
func (a *tieredWorld) auditLog(l *tieredLog) (events []topiclog.Event) {
	var at topiclog.Cursor
	began := a.Now()
	a.insist(archiveReadable, func(ctx context.Context, n *node.Node) error {
		logs := topiclog.NewClient(n)
		_, end, err := logs.Bounds(ctx, l.name, 0)
		for err == nil && at.Offset < end.Offset && a.Failure() == nil {
			page, failure := logs.Fetch(ctx, l.name, 0, at, 1<<20, 0)
			events = append(events, page.Events...)
			before := at
			at, err = a.checkRead(l, at, page, failure, began, l.mustStart)
			if err == nil && at == before { // a restore has lost the fate of a transaction, or one is open
				_, _ = topiclog.LedgerOf(n.System()).Decide(ctx, &ledger.Decide{Topic: l.name})
				err = fmt.Errorf("%s stops at %v before %v", l.name, at, end)
			}
		}
		if err == nil {
			a.checkAbsent(l, end.Offset, 1<<62, began, "they are after its end")
		}
		return err
	})
	if len(events) > 0 && l.maxAge == 0 && l.maxBytes == 0 && len(l.harmed) == 0 {
		a.checkSearches(l, events)
	}
	return events
}

// checkSearches gets all events that a reader sees of a log.
func (a *tieredWorld) checkSearches(l *tieredLog, events []topiclog.Event) {
	target := events[a.rand.IntN(len(events))]
	a.insist(archiveFinds, func(ctx context.Context, n *node.Node) error {
		logs := topiclog.NewClient(n)
		at, err := logs.Seek(ctx, l.name, 0, target.Time)
		if err != nil {
			return err
		}
		first := slices.IndexFunc(events, func(e topiclog.Event) bool { return !e.Time.Before(target.Time) })
		isRight := at.Offset <= events[first].Offset && (first == 0 || at.Offset > events[first-1].Offset)
		a.Require(archiveFinds, isRight || a.hasWrongTimes, "%s: %v for the time of offset %d", l.name, at, events[first].Offset)
		if l.name != riskyTopic { // the others have aborted records, which a search finds too, or no producers' times
			return nil
		}
		found, err := topiclog.RawOf(logs).FindTime(ctx, l.name, 0, target.ProducedAt.UnixMilli())
		first = slices.IndexFunc(events, func(e topiclog.Event) bool { return !e.ProducedAt.Before(target.ProducedAt) })
		if err == nil {
			a.Require(archiveFinds, found != nil && found.Offset == events[first].Offset, "%s: %+v, want offset %d", l.name, found, events[first].Offset)
		}
		return err
	})
}

// checkLimits returns an error while the disks keep more than they should, or the retention lags.
func (a *tieredWorld) checkLimits(ctx context.Context, n *node.Node) error {
	const mostLocal = 2 << 10
	for _, name := range tieredTopics {
		l := a.logs[name]
		if l == nil {
			continue
		}
		local, err := topiclog.BackupSource(n.System()).Describe(ctx, l.key())
		if err != nil {
			return err
		}
		x := a.catalog().IndexOf(l.key())
		switch {
		case x == nil:
			return fmt.Errorf("%s has no index", name)
		case local.Bytes > mostLocal && local.Start.Offset < local.End.Offset:
			return fmt.Errorf("the disk has %+v beside %+v and %+v", local, x, a.catalog().State())
		case l.maxAge > 0 && x.Start < local.End.Offset, l.maxBytes > 0 && x.Bytes() > int64(l.maxBytes+l.maxBytes/8):
			return fmt.Errorf("the retention has left %+v", x)
		}
	}
	return nil
}
