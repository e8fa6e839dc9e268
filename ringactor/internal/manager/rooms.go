package manager

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
)

const (
	// A report has at most so many disks, and lists so many logs of each.
	maxReportedDisks, maxReportedLogs = 8, 256
	// maxReportedBytes keeps the planner's percentages from overflowing.
	maxReportedBytes = 1 << 52
	// roomInterval is the longest time between two reports.
	roomInterval = 10 * time.Second
)

// roomWatch tells the controller how much room this node has for logs, so that no move fills a disk. On the controller it
// keeps the reports of all nodes, and tells operators about the moves that lack room. Nothing of that is stored.
type roomWatch struct {
	m *manager
	// sent is the last report. It is nil if the present controller has had none from this node.
	sent   *ReportRoom
	sentAt time.Duration

	received map[uint64]receivedRoom
	// rooms is replaced and never changed, because plans read it on other goroutines.
	rooms      map[uint64]*topicelections.Room
	hasFinding bool
}

type receivedRoom struct {
	report *ReportRoom
	at     time.Duration
}

func (w *roomWatch) onTick(ctx actor.Context) {
	for _, node := range slices.Sorted(maps.Keys(w.received)) {
		if w.m.env.Boot()-w.received[node].at > topicelections.RoomLifetime {
			delete(w.received, node)
			w.set(node, nil)
		}
	}
	w.report(ctx)
	if p := lackOfRoom(w.m.controller.tracked.Waiting()); p.Message != "" || w.hasFinding {
		w.hasFinding = p.Message != ""
		actors.ReportProblem(ctx.ActorSystem(), p)
	}
}

// introduce sends the first report as soon as the controller can take it, because moves wait for it.
func (w *roomWatch) introduce(ctx actor.Context) {
	if w.sent == nil {
		w.report(ctx)
	}
}

// report sends a report if the last one is old, or a disk has changed by a hundredth.
func (w *roomWatch) report(ctx actor.Context) {
	m := w.m
	if m.cache.state.Node(m.cfg.NodeID) == nil || m.cache.state.Node(m.leader.GetNodeId()) == nil {
		return
	}
	var disks []*room.Disk
	report := &ReportRoom{}
	for _, d := range room.Of(ctx.ActorSystem()) {
		if used, capacity, known := d.LogUse(); known && len(disks) < maxReportedDisks {
			disks = append(disks, d)
			report.Disks = append(report.Disks, &LogDisk{Used: used, Capacity: capacity})
		}
	}
	if slices.EqualFunc(report.Disks, w.sent.GetDisks(), isAboutTheSame) && (len(disks) == 0 || m.env.Boot() < w.sentAt+roomInterval) {
		return
	}
	view := m.view.View
	logs := logstatus.Attach(ctx.ActorSystem(), func(topic string) int { return int(view.Table().State.Topic(topic).GetPartitions()) })
	for i, d := range report.Disks {
		sizes := logs.SizesOn(disks[i])
		for _, s := range sizes[:min(len(sizes), maxReportedLogs)] {
			d.Largest = append(d.Largest, &LogSize{Topic: s.Topic, Partition: s.Partition, Bytes: s.Bytes})
		}
		d.Others = uint32(len(sizes) - len(d.Largest))
	}
	w.sent, w.sentAt = report, m.env.Boot()
	if m.isController() {
		w.onReport(ctx, m.cfg.NodeID, report)
	} else {
		ctx.Send(m.toController(report))
	}
}

func isAboutTheSame(a, b *LogDisk) bool {
	return max(a.Used-b.Used, b.Used-a.Used, a.Capacity-b.Capacity, b.Capacity-a.Capacity) <= a.Capacity/100
}

// onReport also works on a node that has yet to learn that it is the controller.
func (w *roomWatch) onReport(ctx actor.Context, from uint64, report *ReportRoom) {
	if w.m.cache.state.Node(from) == nil {
		return
	}
	last := w.received[from].report
	w.received[from] = receivedRoom{report, w.m.env.Boot()}
	if !proto.Equal(report, last) {
		w.set(from, roomIn(report))
	}
	if last == nil { // the next tick is soon enough for later reports
		w.m.controller.advanceSoon(ctx)
	}
}

// roomIn returns nil if the report has no disk.
func roomIn(report *ReportRoom) *topicelections.Room {
	if len(report.Disks) == 0 {
		return nil
	}
	bounded := func(bytes int64) int64 { return min(max(bytes, 0), maxReportedBytes) }
	r := &topicelections.Room{}
	for _, d := range report.Disks[:min(len(report.Disks), maxReportedDisks)] {
		largest := make([]topicelections.LogSize, min(len(d.Largest), maxReportedLogs))
		for i := range largest {
			l := d.Largest[i]
			largest[i] = topicelections.LogSize{Topic: l.Topic, Partition: l.Partition, Bytes: bounded(l.Bytes)}
		}
		r.Disks = append(r.Disks, topicelections.NewDisk(bounded(d.Used), bounded(d.Capacity), largest, int(d.Others)))
	}
	return r
}

func (w *roomWatch) set(node uint64, r *topicelections.Room) {
	rooms := map[uint64]*topicelections.Room{}
	maps.Copy(rooms, w.rooms)
	delete(rooms, node)
	if r != nil {
		rooms[node] = r
	}
	w.rooms = rooms
	w.m.controller.planNeeded = true
}

// lackOfRoom leaves out the moves for balance, because unequal disks are meant to have unequal numbers of replicas.
func lackOfRoom(waiting []topicelections.WaitingMove) actors.Problem {
	p := actors.Problem{Cause: finding.MoveLacksRoom.Cause}
	var first *topicelections.WaitingMove
	var count, missing int64
	for i := range waiting {
		if w := &waiting[i]; w.IsNeeded() {
			if first == nil {
				first = w
			}
			count++
			missing += w.Missing
		}
	}
	if first == nil {
		return p
	}
	p.Message = fmt.Sprintf("the disks lack %.1fMiB of room for logs, so a replica of %s/%d can't move (%s)",
		max(float64(missing)/(1<<20), 0.1), first.Name, first.Index, first.Reason)
	if count > 1 {
		p.Message += fmt.Sprintf(", nor can %d more", count-1)
	}
	p.NextStep = `start the nodes that are down, end the drain, add a node, or enlarge the disks; "rivven-node partitions plan" shows what each move lacks`
	return p
}
