package worlds_test

import (
	"bytes"
	"context"
	"encoding/hex"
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
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const archiveRestores = "archives: a backup can be restored"

type restorer func(recovery.Target) (*recovery.NewCluster, error)

// usablePoints returns the kept points of the present cluster that have all of its topics whole.
func (a *tieredWorld) usablePoints() []*tieredPoint {
	store := a.stores[a.home]
	return slices.DeleteFunc(a.keptPoints(store), func(p *tieredPoint) bool {
		isOurs := p.cluster == a.cluster && p.Series == a.catalog().State().Owner && p.began > a.restoredAt
		return !isOurs || p.isShort || !a.hasAllTopics(p.table) || memory.ReadPoint(store, p.Point, nil) != nil
	})
}

func (a *tieredWorld) hasAllTopics(table metadata.State) bool {
	return !slices.ContainsFunc(tieredTopics, func(name string) bool { return hex.EncodeToString(table.Topic(name).GetId()) != a.logs[name].id })
}

func (a *tieredWorld) awaitUsablePoints() (usable []*tieredPoint) {
	a.insist(archiveRestores, func(context.Context, *node.Node) error {
		usable = a.usablePoints()
		if len(usable) == 0 {
			a.RunFor(time.Second)
			return errors.New("no point is whole")
		}
		return nil
	})
	return usable
}

func (a *tieredWorld) restorerOf(p *tieredPoint) restorer {
	ctx := context.Background()
	reader, err := points.Open(ctx, maps.Clone(a.stores[a.home]), p.Point)
	return func(t recovery.Target) (*recovery.NewCluster, error) {
		if err != nil {
			return nil, err
		}
		return recovery.RestorePoint(ctx, reader, t)
	}
}

// restore destroys the cluster, and goes back to any kept point. If the logs' disks survive, that is also what a recovery
// of the metadata from an outdated replica does: the indexes go back in time, and the logs don't.
func (a *tieredWorld) restore() {
	survives := a.rand.IntN(3) == 0
	if survives {
		for _, name := range tieredTopics {
			a.settled(name)
		}
	}
	usable := a.awaitUsablePoints()
	if a.Failure() != nil {
		return
	}
	p, old := usable[a.rand.IntN(len(usable))], a.catalog().State().Owner
	a.replaceCluster(p.table, a.restorerOf(p), p.began, survives)
	a.saw("an index is bridged", slices.ContainsFunc(a.catalog().Logs(), func(l archive.Log) bool {
		return slices.ContainsFunc(l.Entries, func(e archive.Entry) bool { return e.Object.Token == 0 })
	}))
	if a.Failure() == nil && a.rand.IntN(2) == 0 {
		a.adopt(old)
	}
}

// replaceCluster restores a backup that has all events from before a time.
func (a *tieredWorld) replaceCluster(table metadata.State, restore restorer, began time.Duration, survives bool) {
	a.isLoaded, a.adopted = false, nil
	a.cluster++
	a.awaitsSurvivors = survives
	first, disk := a.Node(1+a.rand.IntN(3)), memory.Disk{}
	for _, n := range a.Nodes() {
		n.Wipe()
		if !survives {
			n.AppDisk().Format()
		}
	}
	err := inside.OfNode(first).Restore(&inside.Backup{Table: table, Restore: func(t recovery.Target) (*recovery.NewCluster, error) {
		t.Logs.Kinds = kindsOn(disk)
		if survives {
			t.Logs.Without = []string{"*"}
		}
		return restore(t)
	}})
	a.Require(archiveRestores, err == nil, "%v", err)
	for _, name := range slices.Sorted(maps.Keys(disk)) {
		first.AppDisk().SetContent(name, disk[name])
	}
	for _, n := range a.Nodes() {
		n.Restart()
	}
	a.RunFor(5 * time.Second)
	for _, name := range tieredTopics {
		a.goBack(a.logs[name], began, survives)
	}
	a.awaitsSurvivors = false
	a.audit()
	a.restoredAt, a.isLoaded = a.Now(), true
	if survives { // events that were deleted before their upload now look lost
		a.awaitMarker()
		a.acceptGaps(a.logs[riskyTopic])
		a.acceptGaps(a.logs[agingTopic])
	}
}

func kindsOn(disk memory.Disk) []ringactor.Kind {
	return []ringactor.Kind{topiclog.Topics("*", topiclog.FilesOn(func(topic.Host) storage.Disk { return disk }))}
}

// goBack brings a restored topic online, and tells the model what it may have forgotten.
func (a *tieredWorld) goBack(l *tieredLog, began time.Duration, survives bool) {
	a.acceptLoss(l.name, nil)
	settings := topic.Settings{"log.local_bytes": "1KiB"} // the point may be from before the topic was tiered
	if l.maxAge > 0 {
		settings["log.max_age"] = l.maxAge.String()
	}
	if l.maxBytes > 0 {
		settings["log.max_bytes"] = "8KiB"
	}
	a.update(l.name, settings)
	a.insist(archiveRestores, func(ctx context.Context, n *node.Node) error {
		local, err := topiclog.BackupSource(n.System()).Describe(ctx, l.key())
		if err == nil && a.catalog().IndexOf(l.key()) == nil {
			err = errors.New("it has no index")
		}
		if err != nil {
			return err
		}
		for _, e := range l.acked {
			isInTransaction := e.isInTransaction && e.ackedAt >= began
			e.isOptional = e.isOptional || isInTransaction || !survives && e.ackedAt >= began && e.at.Offset >= local.End.Offset
			// The point may be from before an accepted loss, which has since given the offset to this event.
			e.isOptional = e.isOptional || !survives && e.ackedAt >= began && l.name == riskyTopic
		}
		l.mustStart, l.mayStart = 0, min(l.mayStart, local.End.Offset)
		l.disksFrom = max(l.disksFrom, local.Start.Offset)
		return nil
	})
}

// adopt takes over the old cluster's archive, which is refused at first. Its objects must stay as long as its points do.
func (a *tieredWorld) adopt(old string) {
	a.awaitFinding(client.CauseArchiveBorrowed)
	adopt := func(ctx context.Context, n *node.Node, now time.Time) error {
		c, b := topiclog.ArchivesOf(n.System()), a.stores[a.home]
		adopted, err := c.Adopt(ctx, archive.Destination{Bucket: b, To: c.State().To, Every: time.Second}, now)
		a.adopted = append(a.adopted, adopted...)
		return err
	}
	if all, _ := points.Manifests(context.Background(), a.stores[a.home], old, 0); len(all) > 0 {
		err := adopt(context.Background(), a.anyNode().Running(), all[len(all)-1].Time.Add(time.Second))
		a.Require(archiveOwns, err != nil, "the archive of %s is adopted while that writes points", old)
	}
	a.adopted = a.catalog().Keys().Ancestors(a.catalog().State().Owner)
	a.insist("the archive is adopted", func(ctx context.Context, n *node.Node) error {
		if err := adopt(ctx, n, world.Epoch.Add(2*365*24*time.Hour)); err != nil {
			return err
		}
		state := topiclog.ArchivesOf(n.System()).State()
		isSettled := state.Check.BorrowedBytes == 0 && len(state.Check.Abandoned) == 0
		a.Require(archiveReports, isSettled || len(state.Check.Absent) > 0, "it still asks for an adoption: %+v", state)
		return nil
	})
	a.trim()
	a.RunFor(a.settings[1].Keep + 8*time.Second)
	maps.DeleteFunc(a.stores[a.home], func(name string, _ []byte) bool {
		series, _, _ := strings.Cut(name, "/")
		return slices.Contains(a.adopted, series)
	})
}

// restoreFile saves a file, destroys the cluster, and restores that. A file with the archive needs no bucket.
func (a *tieredWorld) restoreFile() {
	var file bytes.Buffer
	var table metadata.State
	var began time.Duration
	isWhole := a.rand.IntN(3) > 0
	a.insist(archiveRestores, func(context.Context, *node.Node) (err error) {
		began = a.Now()
		file.Reset()
		table, err = a.saveFile(&file, isWhole)
		return err
	})
	if a.Failure() != nil {
		return
	}
	if isWhole {
		a.stores[a.home] = memory.Bucket{}
	}
	a.replaceCluster(table, func(t recovery.Target) (*recovery.NewCluster, error) { return recovery.Restore(&file, t) }, began, false)
}

// saveFile expects each group in one part.
func (a *tieredWorld) saveFile(file *bytes.Buffer, isWhole bool) (metadata.State, error) {
	var w *recovery.Writer
	n, machine := a.anyNode(), &metadata.Machine{}
	for request := (&node.ReadBackup{WithoutArchive: !isWhole}); ; {
		answer, err := n.Ask(actors.NameNode, new(*request), 20*time.Second)
		part, ok := answer.(*node.BackupPart)
		switch {
		case !ok:
			return metadata.State{}, fmt.Errorf("the node answers %v: %w", answer, err)
		case part.Err != nil:
			return metadata.State{}, part.Err
		case part.Done:
			return machine.State(), w.Close()
		case part.Snapshot != nil && w == nil:
			if isWhole && part.RefersToArchives {
				return metadata.State{}, errors.New("a whole backup refers to archives")
			}
			w, _ = recovery.NewWriter(file, recovery.Header{HasLogs: part.HasLogs, RefersToArchives: part.RefersToArchives}) // a buffer never fails
			err = applier.Replay(machine, part.Snapshot, bytes.NewReader(part.Data), nil)
		}
		if part.Snapshot != nil {
			err = errors.Join(err, w.Add(part.Snapshot, bytes.NewReader(part.Data)))
		}
		if part.LogData != nil {
			err = w.AddLogData(part.LogData)
		}
		if err != nil {
			return metadata.State{}, err
		}
		request.ID = part.ID
	}
}

// deleteTopic either brings the topic back from a kept point, or waits until its objects are gone.
func (a *tieredWorld) deleteTopic() {
	l, usable := a.logs[passingTopic], a.awaitUsablePoints()
	if a.Failure() != nil {
		return
	}
	p := usable[len(usable)-1]
	restore := a.restorerOf(p)
	delete(a.logs, passingTopic)
	a.insist("the topic is deleted", func(ctx context.Context, n *node.Node) error {
		if err := n.Topics().Delete(ctx, passingTopic); !errors.Is(err, ringactor.ErrNotFound) {
			return err
		}
		return nil
	})
	a.RunFor(2 * time.Second)
	if a.rand.IntN(2) == 0 {
		a.createPassing()
		return
	}
	n, disk := a.anyNode(), memory.Disk{}
	n.Crash(testkit.KeepPageCache)
	_, err := restore(recovery.Target{
		DataDir: a.dir, ClusterName: "any", NodeID: n.NodeID(), Address: n.Address(), DirectoryID: actors.ID{1}, Now: world.Epoch,
		Logs: recovery.LogOptions{Kinds: kindsOn(disk), Only: []string{passingTopic}},
	})
	a.Require(archiveRestores, err == nil, "%v", err)
	a.insist("the deleted copies are dropped", func(context.Context, *node.Node) error {
		id, _ := hex.DecodeString(l.id)
		if !n.Up() {
			n.Restart()
		}
		if a.View().Table().DeletedTopic(id) != nil {
			return errors.New("a node still has one")
		}
		return nil
	})
	n.Crash(testkit.KeepPageCache)
	for _, name := range slices.Sorted(maps.Keys(disk)) {
		n.AppDisk().SetContent(name, disk[name])
	}
	n.Restart()
	a.insist("the topic is adopted", func(ctx context.Context, n *node.Node) error {
		settings := topic.Settings{"log.local_bytes": "1KiB"}
		return n.Topics().Ensure(ctx, passingTopic, topic.Config{Partitions: 1, ReplicationFactor: 1, Adopt: l.id, Settings: &settings})
	})
	x := a.catalog().IndexOf(l.key())
	if x == nil { // its last point has expired meanwhile, so it is back with what that had on the disks
		l.mayStart = a.archivedInPoints[l.id]
	} else {
		l.disksFrom = max(l.disksFrom, x.End.Offset)
	}
	a.saw("a deleted topic comes back with its archive", x.HasSections())
	a.goBack(l, p.began, false)
	a.auditLog(l)
	a.logs[passingTopic], a.restoredAt = l, a.Now()
}
