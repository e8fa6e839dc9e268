package worlds_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

const (
	archiveReports = "archives: the status says what is wrong"
	archiveHolds   = "archives: the disks drop nothing after a loss, or without the marker"
	archiveParts   = "archives: a cursor from before an accepted loss is refused"
)

func (a *tieredWorld) elect() {
	for _, name := range tieredTopics { // an election that is refused is no fault
		_ = a.anyNode().Running().Topics().Elect(context.Background(), name, 0, topic.Election{Node: a.anyNode().NodeID()})
	}
}

func (a *tieredWorld) crash() {
	n := a.anyNode()
	n.Crash(testkit.LoseUnsynced)
	a.pause(5 * time.Second)
	n.Restart()
}

// race lets a node that is cut off, or frozen, finish its uploads after others have taken over.
func (a *tieredWorld) race() {
	n := a.anyNode()
	a.held[n.ID()] = true
	a.pause(3 * time.Second)
	if a.rand.IntN(2) == 0 {
		n.Pause(8 * time.Second)
	} else {
		a.Net().Isolate(n.ID())
	}
	a.RunFor(7900 * time.Millisecond)
	a.Net().ClearFaults()
	a.held[n.ID()] = false
	inside.Of(a.World).ExcuseMembership()
	a.RunFor(time.Second)
}

func (a *tieredWorld) jumpClock() {
	n, by := a.anyNode(), []time.Duration{-365 * 24 * time.Hour, time.Hour, 365 * 24 * time.Hour}[a.rand.IntN(3)]
	a.hasWrongTimes = true
	n.JumpClock(by)
	a.RunFor(8 * time.Second)
	n.JumpClock(-by)
}

func (a *tieredWorld) findings() ([]client.Finding, error) {
	answer, err := a.anyNode().Ask(actors.NameNode, &node.GetDiagnosis{}, 10*time.Second)
	if d, ok := answer.(*client.Diagnosis); ok {
		return d.Findings, nil
	}
	return nil, fmt.Errorf("the node answers %v: %w", answer, err)
}

// awaitFinding waits until the status has a cause.
func (a *tieredWorld) awaitFinding(cause client.Cause) (found client.Finding) {
	a.insist(archiveReports, func(context.Context, *node.Node) error {
		all, err := a.findings()
		if i := slices.IndexFunc(all, func(f client.Finding) bool { return f.Cause == cause }); i >= 0 {
			found = all[i]
			return nil
		}
		a.RunFor(time.Second)
		return fmt.Errorf("it lacks %s: %+v, %w", cause, all, err)
	})
	return found
}

// failBucket lets the destination be down, full or slow. Appends must go on, and so must the retention.
func (a *tieredWorld) failBucket() {
	failures, delay, l := a.failures, a.delay, a.logs[agingTopic]
	since := a.Now()
	switch a.rand.IntN(3) {
	case 0:
		a.failures = 1
		a.awaitFinding(client.CauseArchiveBehind)
		a.insist(archiveShrinks, func(ctx context.Context, n *node.Node) error {
			start, _, err := topiclog.NewClient(n).Bounds(ctx, l.name, 0)
			isKept := func(e *tieredEvent) bool { return e.ackedAt < since && !e.isOptional && e.at.Offset >= start.Offset }
			if err == nil && slices.ContainsFunc(l.acked, isKept) {
				err = fmt.Errorf("without the bucket, %s still starts at %v", l.name, start)
			}
			a.RunFor(time.Second)
			return err
		})
	case 1:
		a.isFull = true
		a.awaitFinding(client.CauseArchiveBehind)
	default:
		a.delay = 2 * time.Second
		a.RunFor(10 * time.Second)
	}
	a.Require(archiveKeeps, l.acked[len(l.acked)-1].ackedAt > a.Now()-6*time.Second, "no append has succeeded since %v", l.acked[len(l.acked)-1].ackedAt)
	a.failures, a.delay, a.isFull = failures, delay, false
}

func (a *tieredWorld) trim() {
	l := a.logs[riskyTopic]
	a.insist("the log is trimmed", func(ctx context.Context, n *node.Node) error {
		logs := topiclog.NewClient(n)
		start, end, err := logs.Bounds(ctx, l.name, 0)
		if err != nil {
			return err
		}
		before := topiclog.Cursor{TopicID: l.id, Offset: end.Offset - a.rand.Uint64N(end.Offset-start.Offset+1)>>a.rand.IntN(5)}
		l.mayStart = max(l.mayStart, before.Offset)
		start, err = logs.Trim(ctx, l.name, 0, before)
		if err == nil {
			a.Require(archiveDeletes, start.Offset >= before.Offset, "a trim up to %v leaves the start at %v", before, start)
			l.mustStart = max(l.mustStart, before.Offset)
		}
		return err
	})
}

// settled returns the partition of a topic once all its replicas are in sync.
func (a *tieredWorld) settled(name string) (p topic.Partition) {
	a.insist("the partition settles", func(ctx context.Context, n *node.Node) error {
		d, err := n.Topics().Describe(ctx, name)
		if err != nil {
			return err
		}
		p = d.Partitions[0]
		if p.State != topic.Online || len(p.InSync) != d.ReplicationFactor || len(p.Replicas) != d.ReplicationFactor {
			return fmt.Errorf("it is %+v", p)
		}
		return nil
	})
	return p
}

// loseEnd lets a leader write and archive alone, and then goes on with the follower's copy. What the index has by then
// must stay, and what the old leader is still uploading must not get in.
func (a *tieredWorld) loseEnd() {
	p, l := a.settled(riskyTopic), a.logs[riskyTopic]
	if a.Failure() != nil {
		return
	}
	leader, follower := a.Node(int(p.Leader)), a.Node(int(p.InSync[0]+p.InSync[1]-p.Leader))
	since := a.Now()
	follower.Crash(testkit.KeepPageCache)
	a.RunFor(10 * time.Second)
	if a.rand.IntN(3) == 0 {
		a.trim()
	}
	a.held[leader.ID()] = true
	a.RunFor(4 * time.Second)
	follower.Restart()
	a.Net().Isolate(leader.ID())
	inside.Of(a.World).ExcuseMembership()
	a.RunFor(8 * time.Second)
	var archived uint64
	if x := a.catalog().IndexOf(l.key()); x != nil {
		archived = x.End.Offset
	}
	l.disksFrom = max(l.disksFrom, archived)
	l.lostEpoch = l.acked[len(l.acked)-1].at.Epoch
	var lost *tieredEvent
	for _, e := range l.acked {
		if e.ackedAt >= since && e.at.Offset >= archived {
			e.isOptional, lost = true, e
		}
	}
	a.saw("a copy that ends before the archive is elected", slices.ContainsFunc(l.acked, func(e *tieredEvent) bool { return e.ackedAt > since && e.at.Offset < archived }))
	a.acceptLoss(riskyTopic, follower)
	a.Net().ClearFaults()
	a.held[leader.ID()] = false
	inside.Of(a.World).ExcuseMembership()
	a.RunFor(8 * time.Second)
	a.checkParted(l, lost)
}

// acceptLoss returns once a topic's partition has a leader. With a node, that is the one which is asked, and which leads.
func (a *tieredWorld) acceptLoss(name string, via *testkit.Node) {
	a.insist("the loss is accepted", func(ctx context.Context, n *node.Node) error {
		if via != nil {
			n = via.Running()
		}
		d, err := n.Topics().Describe(ctx, name)
		if err != nil {
			return err
		}
		p := d.Partitions[0]
		if p.Leader == 0 && len(p.Unanswered) == 0 {
			_ = n.Topics().Elect(ctx, name, 0, topic.Election{AcceptLoss: true}) // it may just have found a leader
		}
		if p.Leader == 0 || via != nil && p.Leader != via.NodeID() {
			return fmt.Errorf("it is %+v", p)
		}
		return nil
	})
}

// checkParted reads after an event that may be lost. Unless the log has that, it must refuse the cursor.
func (a *tieredWorld) checkParted(l *tieredLog, e *tieredEvent) {
	if e == nil {
		return
	}
	a.insist(archiveParts, func(ctx context.Context, n *node.Node) error {
		logs, after := topiclog.NewClient(n), e.at
		after.Offset++
		page, err := logs.Fetch(ctx, l.name, 0, topiclog.Cursor{TopicID: l.id, Offset: e.at.Offset}, 1, 0)
		if _, isLost := errors.AsType[*topiclog.LostError](err); isLost || len(page.Events) > 0 && bytes.Equal(page.Events[0].Data, e.data) {
			return nil
		}
		if err != nil {
			return err
		}
		_, err = logs.Fetch(ctx, l.name, 0, after, 1, 0)
		a.Require(archiveParts, err != nil, "%s is lost, but the log takes the cursor %v", e.data, after)
		if _, isLost := errors.AsType[*topiclog.LostError](err); isLost {
			return nil
		}
		return err
	})
}

// checkHold requires that a log's disks drop nothing for a while.
func (a *tieredWorld) checkHold(l *tieredLog) {
	var starts [2]uint64
	for i := range starts {
		a.RunFor(4 * time.Second)
		a.insist(archiveHolds, func(ctx context.Context, n *node.Node) error {
			local, err := topiclog.BackupSource(n.System()).Describe(ctx, l.key())
			starts[i] = local.Start.Offset
			return err
		})
	}
	a.Require(archiveHolds, starts[1] <= starts[0], "the start of %s has moved from %d to %d", l.name, starts[0], starts[1])
}

func (a *tieredWorld) resume() {
	a.insist("the archive is resumed", func(ctx context.Context, n *node.Node) error {
		return topiclog.ArchivesOf(n.System()).Resume(ctx, false)
	})
}

// loseObject deletes or garbles an object. The operator then brings it back, or gives its events up.
func (a *tieredWorld) loseObject() {
	l, store := a.logs[keptTopic], a.stores[a.home]
	own := slices.DeleteFunc(a.sectionsOf(l.key()), func(e archive.Entry) bool {
		return e.Object.Owner != a.catalog().State().Owner || l.isHarmed(e.From.Offset) || store[e.Object.Path(l.key())] == nil
	})
	if len(own) == 0 {
		return
	}
	victim := own[max(a.rand.IntN(len(own)), a.rand.IntN(len(own)))]
	path := victim.Object.Path(l.key())
	data := store[path]
	if victim.Object.Level > 0 { // a listing stands in for a page
		delete(store, path)
		a.auditLog(l)
		store[path] = data
		a.saw("a page is lost", true)
		return
	}
	l.harmed = append(l.harmed, [2]uint64{victim.From.Offset, victim.End.Offset})
	if a.rand.IntN(2) == 0 {
		delete(store, path)
	} else {
		store[path] = data[:len(data)/2]
	}
	a.awaitFinding(client.CauseArchiveDamaged)
	a.checkHold(l)
	a.auditLog(l)
	isListed := slices.ContainsFunc(a.sectionsOf(l.key()), func(e archive.Entry) bool { return e.Object == victim.Object })
	a.saw("a lost section is uploaded again", !isListed)
	if isListed && a.rand.IntN(2) == 0 {
		a.acceptGaps(l)
		a.resume()
		return
	}
	store[path] = data
	a.resume()
	a.awaitNoGaps(l)
	a.RunFor(time.Second) // nodes remember an error for a moment
	l.harmed = l.harmed[:len(l.harmed)-1]
	a.resume()
}

func (a *tieredWorld) acceptGaps(l *tieredLog) {
	a.insist("the gaps are accepted", func(ctx context.Context, n *node.Node) error {
		return topiclog.NewClient(n).AcceptGaps(ctx, l.name, 0)
	})
}

func (a *tieredWorld) awaitNoGaps(l *tieredLog) {
	a.insist(archiveReports, func(context.Context, *node.Node) error {
		if gaps := a.catalog().IndexOf(l.key()).OpenGaps(); len(gaps) > 0 {
			return fmt.Errorf("%s still has the gaps %+v", l.name, gaps)
		}
		return nil
	})
}

// checkNoLoss is for a drill that takes nothing away.
func (a *tieredWorld) checkNoLoss(l *tieredLog) {
	for _, g := range a.catalog().IndexOf(l.key()).Gaps {
		if g.End.Offset <= a.catalog().IndexOf(l.key()).Released {
			a.checkAbsent(l, g.From, g.End.Offset, a.Now(), "its index has a gap")
		}
	}
}

// unmount shows all nodes an empty destination for a while. What they write there is gone afterwards.
func (a *tieredWorld) unmount() {
	l, mounted := a.logs[keptTopic], a.stores[a.home]
	if !a.hasOwnSections(l) {
		return
	}
	a.stores[a.home], a.swappedAt = memory.Bucket{}, a.Now()
	a.awaitPause()
	a.checkHold(l)
	a.checkNoLoss(l)
	a.stores[a.home], a.swappedAt = mounted, a.Now()
	a.awaitMarker()
}

func (a *tieredWorld) hasOwnSections(l *tieredLog) bool {
	x := a.catalog().IndexOf(l.key())
	return x != nil && x.HasObjectsOf(a.catalog().State().Owner)
}

func (a *tieredWorld) awaitPause() {
	a.insist(archiveMarked, func(context.Context, *node.Node) error {
		if state := a.catalog().State(); state.Pause == "" {
			return fmt.Errorf("the archive isn't paused: %+v", state)
		}
		return nil
	})
	a.awaitFinding(client.CauseArchiveFailing)
}

// awaitMarker waits until the archive goes on. An upload that was under way may have gone to the other store, so the
// operator may have to look at a loss.
func (a *tieredWorld) awaitMarker() {
	for range 2 {
		since := a.Now()
		a.insist(archiveMarked, func(ctx context.Context, n *node.Node) error {
			state := a.catalog().State()
			if state.Pause != "" || state.Check.Began == 0 || state.CheckWanted || a.Now() < since+3*time.Second {
				return fmt.Errorf("the archive doesn't go on: %+v", state)
			}
			return nil
		})
		a.resume()
	}
}

// move restarts one node after the other with another destination, and only then copies the archive there, in two parts.
func (a *tieredWorld) move() {
	l, from, to := a.logs[keptTopic], a.home, firstDestination
	if from == firstDestination {
		to = secondDestination
	}
	if !a.hasOwnSections(l) {
		return
	}
	a.switchTo(to)
	var last string
	if sections := a.sectionsOfStore(l, from); len(sections) > 0 {
		last = sections[0]
	}
	for name, data := range a.stores[from] {
		if strings.HasPrefix(name, archive.Folder) && name != last {
			a.stores[to][name] = data
		}
	}
	if last != "" {
		a.checkHold(l)
		a.checkNoLoss(l)
		a.Require(archiveMarked, a.catalog().State().Pause != "", "the archive has moved without %s", last)
		a.stores[to][last] = a.stores[from][last]
	}
	a.awaitMarker()
}

// switchTo gives all nodes another destination, which is empty.
func (a *tieredWorld) switchTo(to string) {
	a.stores[to] = memory.Bucket{}
	for _, n := range a.Nodes() {
		settings := a.settings[n.ID()]
		settings.To = to
		a.settings[n.ID()] = settings
		n.Crash(testkit.KeepPageCache)
		n.Restart()
		a.RunFor(3 * time.Second)
	}
	a.home = to
	a.awaitPause()
}

// sectionsOfStore returns the paths of the cluster's own sections of a log that are released, and that a store has.
func (a *tieredWorld) sectionsOfStore(l *tieredLog, store string) (paths []string) {
	home := a.home
	a.home = store
	defer func() { a.home = home }()
	for _, e := range a.sectionsOf(l.key()) {
		isOwn := e.Object.Level == 0 && e.Object.Owner == a.catalog().State().Owner
		if isOwn && e.End.Offset <= a.catalog().IndexOf(l.key()).Released && !l.isHarmed(e.From.Offset) {
			paths = append(paths, e.Object.Path(l.key()))
		}
	}
	return paths
}

// meetTwin writes a point as a copy of the cluster's data directories would. The cluster must then leave its folder to
// that copy, and stop the copy's deletions.
func (a *tieredWorld) meetTwin() {
	old, store := a.catalog().State(), a.stores[a.home]
	kept, _ := points.Manifests(context.Background(), store, old.Owner, 0)
	if len(kept) == 0 || old.Marker == 0 {
		return
	}
	twin := kept[len(kept)-1].Name
	twin.Previous, twin.Ticket, twin.Token = twin.Ticket, twin.Ticket+3, twin.Token+1
	path := old.Owner + "/points/" + twin.String()
	store[path] = []byte("the manifest of a twin")
	a.insist(archiveOwns, func(context.Context, *node.Node) error {
		if state := a.catalog().State(); state.Owner == old.Owner || state.Marker == 0 {
			return fmt.Errorf("the cluster stays in its folder: %+v", state)
		}
		return nil
	})
	delete(store, path)
	a.Require(archiveOwns, store[archive.ClaimPath(old.Owner, a.catalog().State().Owner)] != nil, "the old folder has no claim")
	a.adopted = nil
	a.RunFor(3 * time.Second)
	before := maps.Clone(store)
	a.RunFor(10 * time.Second)
	for name := range before {
		a.Require(archiveOwns, !isOfLog(name) || ownerOf(name) != old.Owner || store[name] != nil, "%s is gone", name)
	}
}

// replaceNode empties the disk of a node's logs.
func (a *tieredWorld) replaceNode() {
	a.settled(keptTopic)
	a.settled(agingTopic)
	risky, passing := a.settled(riskyTopic), a.settled(passingTopic)
	for _, n := range a.Nodes() {
		if a.Failure() == nil && n.NodeID() != passing.Leader && n.NodeID() != risky.Leader {
			n.WipeAppDisk()
			n.Restart()
			a.RunFor(3 * time.Second)
			a.settled(keptTopic)
			a.settled(riskyTopic)
			return
		}
	}
}
