package worlds_test

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// A disk with the methods JournalSlot and AwaitJournal gets a journal from topiclog.FilesOn, which all small writes then use.
const journalFile = ".journal"

var rosterFiles = []string{"+roster.0", "+roster.1"}

func isRoster(name string) bool { return slices.Contains(rosterFiles, name) }

func (d logDisk) JournalSlot() *atomic.Value {
	if d.model.lacksJournals {
		return nil
	}
	if life := d.model.w.Node(int(d.node)).System(); life != d.life {
		d.life, d.journal = life, new(atomic.Value)
	}
	return d.journal
}

func (d logDisk) AwaitJournal(ctx context.Context, holds func() bool) error {
	life := d.life
	for pause := 200 * time.Microsecond; !holds(); pause = min(2*pause, 50*time.Millisecond) {
		if err := live.Sleep(ctx, life, pause); err != nil {
			return err
		}
	}
	return nil
}

func (files) JournalSlot() *atomic.Value                      { return new(atomic.Value) }
func (files) AwaitJournal(context.Context, func() bool) error { return nil }

// replayInto adds the roster to a copy of some files, and what the journal has for them. Dropping a log that doesn't
// exist does nothing else.
func (d *spiedDisk) replayInto(content files) {
	for _, name := range rosterFiles {
		if roster := d.Content(name); roster != nil && len(content) > 0 {
			content[name] = slices.Clone(roster)
		}
	}
	if journal := d.Content(journalFile); journal != nil {
		content[journalFile] = journal
		s := topiclog.FilesOn(func(topic.Host) storage.Disk { return content })
		err := s.Drop(context.Background(), topic.Host{}, topic.Key{Topic: "none", TopicID: "0"})
		d.model.w.Require("topics: the files of a log can be opened", err == nil && content[journalFile] == nil, "node %d: %v", d.node, err)
	}
}

// hasInFiles reports whether a log's own files contain an event durably.
func (d *spiedDisk) hasInFiles(key topic.Key, event string) bool {
	return slices.ContainsFunc(d.namesOf(key), func(name string) bool { return bytes.Contains(d.Content(name), []byte(event)) })
}

// hasInJournal reports whether a replay would bring an event back.
func (d *spiedDisk) hasInJournal(key topic.Key, event string) bool {
	for _, content := range d.files(key) {
		if bytes.Contains(content, []byte(event)) {
			return true
		}
	}
	return false
}

// setJournal replaces the journal of a node that is down. With nil it deletes the file.
func (d *spiedDisk) setJournal(content []byte) {
	d.lostIn = max(d.lostIn, d.model.w.View().Table().Node(d.node).GetGeneration())
	d.SetContent(journalFile, content)
}

func (d drill) lastEvent() string { return d.log(d.key).events[d.end(d.key)-1] }

// awaitIdle lets the logs leave their journals, so that a drill finds all events in their files.
func (d drill) awaitIdle() {
	if !d.lacksJournals {
		d.sleep(11 * time.Second)
	}
}

// writeToJournal goes on until only a node's journal has the last two events, and returns the first of them.
func (d drill) writeToJournal(id uint64) (event string) {
	usesJournal := func() bool {
		d.mustWrite(1)
		event = d.lastEvent()
		d.mustWrite(1)
		return !d.disk(id).hasInFiles(d.key, event) && d.disk(id).hasInJournal(d.key, d.lastEvent())
	}
	if !d.within(time.Minute, usesJournal) { // a log that has long been its node's only busy one syncs its own files
		d.crash(id)
		d.restart(0, id)
		d.expect("topics: small writes use the journal", d.within(time.Minute, usesJournal))
	}
	return event
}

// journalBlackout cuts the power of all nodes, after another partition has written so many events to their journals.
func (d drill) journalBlackout(events int) {
	d.writeToJournal(d.p().Leader)
	before, other := d.p(), d
	other.key.Partition = 1 - min(d.key.Partition, 1)
	other.mustWrite(events)
	d.crash(d.allNodes()...)
	d.mend()
	other.mend()
	for _, c := range d.p().Copies {
		old := before.CopyOn(c.NodeId)
		d.expect("topics: a torn end costs no copy", old == nil || old.Id == c.Id)
	}
}

// loseJournal damages or removes a journal that has acknowledged events. The copy must not pass for the one that had them.
func (d drill) loseJournal(removes bool) {
	victim := d.shuffled(d.roles())[0]
	event, before := d.writeToJournal(victim), d.p().CopyOn(victim).GetId()
	d.now(func() {
		d.node(victim).Crash(testkit.LoseUnsynced)
		if d.disk(victim).hasInFiles(d.key, event) { // it has just been synced
			before = 0
		}
		var content []byte
		if !removes {
			content = bytes.ReplaceAll(d.disk(victim).Content(journalFile), []byte(event), make([]byte, len(event)))
		}
		d.disk(victim).setJournal(content)
	})
	d.w.Count("journal lost")
	d.mend()
	d.expect("topics: a copy that has lost its end gets a new id", before == 0 || d.p().CopyOn(victim).GetId() != before)
}

// loseRoster removes one copy of a node's roster, which costs nothing, or both.
func (d drill) loseRoster(copies int) {
	victim := d.shuffled(d.roles())[0]
	d.writeToJournal(victim)
	before := d.p().CopyOn(victim).GetId()
	d.now(func() {
		d.node(victim).Crash(testkit.LoseUnsynced)
		for _, name := range rosterFiles[:copies] {
			d.disk(victim).SetContent(name, nil)
		}
		if copies == len(rosterFiles) {
			d.disk(victim).setJournal(nil)
		}
	})
	d.w.Count("roster lost")
	d.mend()
	c := d.p().CopyOn(victim)
	if copies == len(rosterFiles) {
		d.expect("topics: a copy that has lost its end gets a new id", c.GetId() != before)
	} else {
		d.expect("topics: a torn end costs no copy", c == nil || c.Id == before)
	}
}

// breakJournal makes a running node's journal fail, and leaves no room for another. Its logs must go on without it.
func (d drill) breakJournal() {
	victim := d.p().Leader
	d.writeToJournal(victim)
	before := d.p().CopyOn(victim).GetId()
	d.disk(victim).full = func(name string) bool { return name == journalFile }
	d.mustWrite(8)
	d.sleep(time.Second)
	d.expect("topics: logs do without a journal", d.disk(victim).Content(journalFile) == nil)
	d.crash(victim)
	d.mend()
	c := d.p().CopyOn(victim)
	d.expect("topics: logs do without a journal", c == nil || c.Id == before)
}

func TestJournalOutlastsABlackout(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 2}, func(d drill) {
		d.journalBlackout(0)
		d.journalBlackout(60)
	})
}

func TestLostJournalCostsOnlyTheCopy(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.loseJournal(true)
		d.loseJournal(false)
		d.breakJournal()
	})
}

func TestLostRosterCostsOnlyTheCopy(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.loseRoster(1)
		d.loseRoster(2)
	})
}

func TestJournalBringsNoTruncatedEventBack(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		old, n := d.p().Leader, d.viaLeader()
		d.writeToJournal(old)
		d.now(func() { d.w.Net().Isolate(int(old)) })
		d.w.Go("write", func(ctx context.Context) {
			_, _ = topiclog.NewClient(n).Append(ctx, d.key.Topic, d.key.Partition, []byte(d.nextEvent()))
		})
		d.sleep(2 * time.Minute)
		d.expect("the old leader has an event too many", d.hasSurplus(old))
		d.now(d.w.Net().ClearFaults)
		d.sleep(30 * time.Second)
		d.expect("topics: removed events don't come back", d.disk(old).content(d.key).end == d.disk(d.p().Leader).content(d.key).end)
		d.expect("topics: removed events don't come back", d.disk(old).content(d.key).end.Offset == d.end(d.key))
		d.crash(old)
		d.mend()
	})
}

func TestIdleAndSingleCopiesNeedNoJournal(t *testing.T) {
	for _, factor := range []int{1, 3} {
		brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1, ReplicationFactor: factor}, func(d drill) {
			d.mustWrite(5)
			if factor > 1 {
				d.awaitIdle()
			}
			d.expect("topics: logs do without a journal", d.disk(d.p().Leader).hasInFiles(d.key, d.lastEvent()))
			d.crash(d.allNodes()...)
			for _, id := range d.allNodes() {
				d.disk(id).setJournal(nil)
			}
			d.mend()
		})
	}
}
