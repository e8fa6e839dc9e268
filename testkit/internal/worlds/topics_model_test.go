package worlds_test

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// brokerModel runs a broker, and checks what its producers and consumers were promised.
type brokerModel struct {
	broker broker
	w      *testkit.World
	rand   *rand.Rand
	logs   map[topic.Key]*seenLog
	keys   []topic.Key // of logs, in the order of their first use
	sent   int
	// refused contains the events whose producers were told that they had no effect.
	refused map[string]bool
	disks   map[uint64]*spiedDisk
	// cannotLead is a node whose actors fail as soon as they lead, or 0. That fault never ends, so it spares
	// a partition whose other in-sync copies are lost, which nothing else could serve. It also spares one that moves to that node alone.
	cannotLead uint64
	moved      bool
	// deleted lists the ids of the topics whose deletion was committed.
	deleted []string
	checked metadata.State

	// writers lists the nodes that have ever stored each event, and minimum the lowest minimum that a leader may
	// still know, by the topic's id.
	writers map[string][]uint64
	minimum map[string]uint32
	// led is the highest epoch in which each partition was led, and offlineSince when it lost its last leader.
	led              map[topic.Key]uint64
	offlineSince     map[topic.Key]time.Duration
	replacementDelay time.Duration
	// calm means that no fault is in force, so a leader has no excuse for being replaced before it has resigned.
	calm bool
	// lacksJournals means that each log syncs its own files, as a lone one does.
	lacksJournals bool
	// isolated says what the last topic.Changed has told the actors on each node.
	isolated map[uint64]bool
}

// seenLog contains the events of a partition that were acknowledged or consumed.
type seenLog struct {
	events map[uint64]string
	end    uint64
	// offsets has the offset of each event.
	offsets map[string]uint64
	// removableUpTo is the offset before which the events may be gone, because somebody has asked for that.
	removableUpTo uint64
	// losses counts the losses that the promises have allowed.
	losses int
	// lostUpTo is the number of the last event that was sent before a loss which the promises allow.
	lostUpTo int
	// adrift means that the partition has gone on without its newest copies, and isn't checked until they are back.
	adrift bool
}

func keyIn(table metadata.State, p *metadata.Partition) topic.Key {
	return topic.Key{Topic: p.Topic, TopicID: hex.EncodeToString(table.Topic(p.Topic).Id), Partition: p.Partition}
}

func (m *brokerModel) start(w *testkit.World) {
	m.w, m.rand = w, w.Rand("topics")
	m.logs, m.refused, m.disks = map[topic.Key]*seenLog{}, map[string]bool{}, map[uint64]*spiedDisk{}
	m.writers, m.minimum, m.isolated = map[string][]uint64{}, map[string]uint32{}, map[uint64]bool{}
	m.led, m.offlineSince = map[topic.Key]uint64{}, map[topic.Key]time.Duration{}
	w.Invariant("topics: the metadata keeps its promises", func(v testkit.View) error {
		if table := v.Table(); !table.SameTopics(m.checked) {
			for p := range table.Partitions() {
				m.noteChange(table, p)
				m.checkInSync(keyIn(table, p))
				m.checkChange(table, p)
			}
			for d := range table.DeletedTopics() {
				m.deleted = append(m.deleted, hex.EncodeToString(d.Id))
			}
			m.checked = table
		}
		return nil
	})
}

// loseDisk kills a node and empties the app's disk.
func (m *brokerModel) loseDisk(n *testkit.Node) {
	d := m.disk(n.NodeID())
	d.lostIn = max(d.lostIn, m.w.View().Table().Node(n.NodeID()).GetGeneration())
	n.WipeAppDisk()
}

// isLost reports whether a copy is on a disk whose loss the cluster can't know of yet.
func (m *brokerModel) isLost(c *metadata.Copy) bool {
	return c != nil && c.Generation <= m.disk(c.NodeId).lostIn
}

// noteChange follows the minimum of a partition, and allows the one loss that needs nobody's consent: a replica with a
// shortened log may lead after ten seconds without an intact member of the in-sync set, if enough others are open.
func (m *brokerModel) noteChange(table metadata.State, p *metadata.Partition) {
	key, t := keyIn(table, p), table.Topic(p.Topic)
	m.minimum[key.TopicID] = min(cmp.Or(m.minimum[key.TopicID], t.MinIsr), t.MinIsr)
	since, wasOffline := m.offlineSince[key]
	if p.Leader == 0 {
		m.offlineSince[key] = cmp.Or(since, m.w.Now())
		return
	}
	delete(m.offlineSince, key)
	old := m.checked.Partition(p.Topic, p.Partition)
	isIntact := func(id uint64) bool { return m.holdsLast(id, key) }
	isOpen := func(id uint64) bool { return table.IsOpen(p.CopyOn(id)) }
	if wasOffline && m.w.Now()-since > 9*time.Second && !isIntact(p.Leader) && slices.ContainsFunc(old.GetIsr(), func(id uint64) bool { return m.disk(id).shortened }) &&
		(len(nodesWhere(p.Replicas, isOpen)) >= int(t.MinIsr) || m.w.Now()-since > m.replacementDelay) {
		m.goOnWith(p.Leader, key)
	}
}

func nodesWhere(nodes []uint64, wanted func(uint64) bool) []uint64 {
	return slices.DeleteFunc(slices.Clone(nodes), func(id uint64) bool { return !wanted(id) })
}

// goOnWith accepts the loss of all that a node lacks. All that the node has must survive, whether anybody has seen it or not.
func (m *brokerModel) goOnWith(node uint64, key topic.Key) {
	log := m.log(key)
	content := m.disk(node).content(key)
	*log = seenLog{
		events: map[uint64]string{}, offsets: map[string]uint64{}, end: content.start, lostUpTo: m.sent,
		removableUpTo: log.removableUpTo, losses: log.losses + 1,
	}
	for _, event := range content.events {
		log.events[log.end], log.offsets[event] = event, log.end
		log.end++
	}
}

// holdsLast reports whether a node has synced the last event of a partition that anybody has seen.
func (m *brokerModel) holdsLast(node uint64, key topic.Key) bool {
	log, d := m.logs[key], m.disk(node)
	if log == nil || log.adrift {
		return true
	}
	last := log.events[log.end-1]
	return log.end == 0 || d.hasInFiles(key, last) || d.hasInJournal(key, last) || m.mayBeRemoved(key, log.end) && d.content(key).start >= log.end
}

// mayBeRemoved reports whether the events before an offset may be gone.
func (m *brokerModel) mayBeRemoved(key topic.Key, offset uint64) bool {
	return offset <= m.log(key).removableUpTo || retentionOf(key.Topic) != nil
}

// checkInSync checks that each replica that could be elected at once has the last event that anybody has seen.
func (m *brokerModel) checkInSync(key topic.Key) {
	table := m.w.View().Table()
	p := table.Partition(key.Topic, key.Partition)
	if p == nil || keyIn(table, p) != key || !m.isCurrent(table.Topic(key.Topic)) {
		return
	}
	for _, id := range p.Isr {
		isDamaged := m.hasOwnStorage() && len(p.CopyOn(id).GetGaps()) > 0 // it has said so, and is dropped to be copied again
		if !isDamaged && !m.isLost(p.CopyOn(id)) && !slices.Contains(p.Unconfirmed, id) && !m.holdsLast(id, key) {
			m.w.Fail("topics: a replica in sync has the data", "node %d lacks the event at offset %d: %v", id, m.end(key)-1, p)
		}
	}
}

// isCurrent reports whether a topic's records don't come from a backup.
func (m *brokerModel) isCurrent(t *metadata.Topic) bool {
	return slices.ContainsFunc(m.w.Nodes(), func(n *testkit.Node) bool { return t.Cluster != "" && n.Disk().ClusterID() == t.Cluster })
}

func (m *brokerModel) checkChange(table metadata.State, p *metadata.Partition) {
	t, old := table.Topic(p.Topic), m.checked.Partition(p.Topic, p.Partition)
	if !t.Tracked || old == nil || keyIn(m.checked, old) != keyIn(table, p) || !m.isCurrent(m.checked.Topic(p.Topic)) {
		return
	}
	for _, id := range p.Replicas {
		m.w.Require("topics: work goes only where it runs", slices.Contains(old.Replicas, id) || table.Node(id).Declares(p.Topic), "node %d gets a replica: %v", id, p)
	}
	m.w.Require("topics: each Lead has a new epoch", p.Leader == 0 || p.LeaderEpoch >= m.led[keyIn(table, p)], "%v after epoch %d", p, m.led[keyIn(table, p)])
	if reason := p.Move.GetReason(); old.Pinned && p.Pinned && old.Move == nil {
		m.w.Require("topics: a pinned partition doesn't move for balance", !strings.Contains(reason, "balance") && !strings.Contains(reason, "spread") && reason != "node joined", "%v", p)
	}
	if old.Move != nil && p.Move == nil && slices.Equal(slices.Sorted(slices.Values(old.Move.Target)), slices.Sorted(slices.Values(p.Replicas))) {
		for _, id := range old.Incoming() {
			m.w.Require("topics: an old copy stays until its successor is in sync", slices.Contains(p.Isr, id) || p.CopyOn(id).GetLeftAt() > old.PartitionEpoch, "%v after %v", p, old)
		}
	}
	if dropped := nodesWhere(old.Isr, func(id uint64) bool { return !slices.Contains(p.Replicas, id) }); len(dropped) > 0 {
		isWanted := func(id uint64) bool { return slices.Contains(old.Target(), id) }
		m.w.Require("topics: a move never reduces redundancy", !slices.ContainsFunc(dropped, isWanted), "%v after %v", p, old)
		m.w.Require("topics: a move never reduces redundancy", len(p.Isr) >= min(len(old.Isr), len(p.Replicas)), "%v after %v", p, old)
		m.moved = true
	}
}

func (m *brokerModel) log(key topic.Key) *seenLog {
	if m.logs[key] == nil {
		m.logs[key], m.keys = &seenLog{events: map[uint64]string{}, offsets: map[string]uint64{}}, append(m.keys, key)
	}
	return m.logs[key]
}

func (m *brokerModel) see(key topic.Key, offset uint64, event string) {
	log := m.log(key)
	if number, _ := strconv.Atoi(strings.Trim(event, "<>")); log.adrift || number <= log.lostUpTo && log.events[offset] == "" { // a late answer
		return
	}
	m.w.Require("topics: a write is on the minimum of replicas", len(m.writers[event]) >= int(m.minimum[key.TopicID]),
		"only the nodes %v have stored %s of %v", m.writers[event], event, key)
	if before, ok := log.events[offset]; ok && before != event {
		m.w.Fail("topics: no event vanishes", "%v has %s at offset %d, where it had %s", key, event, offset, before)
	}
	m.w.Require("topics: a refused event is not stored", !m.refused[event], "%v has %s at offset %d", key, event, offset)
	if before, ok := log.offsets[event]; ok && before != offset {
		m.w.Fail("topics: an event is stored once", "%v has %s at the offsets %d and %d", key, event, before, offset)
	}
	if log.events[offset], log.offsets[event] = event, offset; offset >= log.end {
		log.end = offset + 1
		m.checkInSync(key)
	}
}

func (m *brokerModel) nextEvent() string {
	m.sent++
	return fmt.Sprintf("<%d>", m.sent)
}

func (m *brokerModel) produce(ctx context.Context, n *node.Node, key topic.Key) error {
	event := m.nextEvent()
	offset, err := m.broker.produce(ctx, n, key, []byte(event))
	if err == nil {
		m.w.Count("event acknowledged")
		m.see(key, offset, event)
	}
	m.refused[event] = err != nil && !errors.Is(err, ringactor.ErrUnknownOutcome)
	return err
}

func (m *brokerModel) consume(ctx context.Context, n *node.Node, key topic.Key, from uint64) (end uint64, err error) {
	first, events, err := m.broker.consume(ctx, n, key, from)
	m.w.Require("topics: no event is removed unasked", first == from || m.mayBeRemoved(key, first), "%v starts at offset %d", key, first)
	for i, event := range events {
		m.see(key, first+uint64(i), string(event))
	}
	return first + uint64(len(events)), err
}

func (m *brokerModel) end(key topic.Key) uint64 {
	if log := m.logs[key]; log != nil {
		return log.end
	}
	return 0
}

// retry calls f with running nodes until it succeeds, and fails the seed if that takes minutes.
func (m *brokerModel) retry(ctx context.Context, promise string, f func(*node.Node) error) {
	m.retryFor(ctx, 3*time.Minute, promise, f)
}

func (m *brokerModel) retryFor(ctx context.Context, limit time.Duration, promise string, f func(*node.Node) error) {
	err := errors.New("no node runs")
	for until := m.w.Now() + limit; m.w.Now() < until; {
		if n := m.w.Nodes()[m.rand.IntN(len(m.w.Nodes()))]; inside.OfNode(n).HasJoined() {
			if err = f(n.Running()); err == nil {
				return
			}
		}
		if testkit.Sleep(ctx, 200*time.Millisecond) != nil {
			return
		}
	}
	m.w.Fail(promise, "%v", err)
}

// audit writes to every partition, and reads all that was ever acknowledged or consumed.
func (m *brokerModel) audit(ctx context.Context) {
	table := m.w.View().Table()
	for p := range table.Partitions() {
		m.auditPartition(ctx, keyIn(table, p))
	}
}

func (m *brokerModel) auditPartition(ctx context.Context, key topic.Key) {
	explain := func(err error) error {
		if err != nil {
			err = fmt.Errorf("%w: %v", err, m.w.View().Table().Partition(key.Topic, key.Partition))
		}
		return err
	}
	m.retry(ctx, "topics: every partition acknowledges again", func(n *node.Node) error { return explain(m.produce(ctx, n, key)) })
	m.retry(ctx, "topics: no event vanishes", func(n *node.Node) error {
		want := m.end(key)
		end, err := m.consume(ctx, n, key, 0)
		if err == nil && end < want {
			err = fmt.Errorf("the log ends at %d, want %d", end, want)
		}
		return explain(err)
	})
}

// settled returns an error until all moves have ended and all replicas are in sync.
func (m *brokerModel) settled(*node.Node) error {
	table := m.w.View().Table()
	for p := range table.Partitions() {
		t := table.Topic(p.Topic)
		if !m.isCurrent(t) || p.Leader == 0 || p.Move != nil || len(p.Isr) != int(t.ReplicationFactor) || len(p.Unconfirmed)+len(p.Lagging)+len(p.Unreachable) > 0 ||
			slices.ContainsFunc(p.Copies, m.isLost) {
			return fmt.Errorf("%v, of %v", p, t)
		}
	}
	return nil
}

// spreadOverRacks returns an error while a partition that isn't pinned could be in more racks than it is.
func (m *brokerModel) spreadOverRacks(*node.Node) error {
	table := m.w.View().Table()
	racksOf := func(nodes []*metadata.Node) int {
		racks := map[string]bool{}
		for _, n := range nodes {
			racks[cmp.Or(n.Rack, n.Address)] = true
		}
		return len(racks)
	}
	for p := range table.Partitions() {
		able := slices.DeleteFunc(slices.Collect(table.Nodes()), func(n *metadata.Node) bool { return !n.Declares(p.Topic) })
		used := slices.DeleteFunc(slices.Clone(able), func(n *metadata.Node) bool { return !slices.Contains(p.Replicas, n.NodeId) })
		if !p.Pinned && len(used) <= racksOf(able) && racksOf(used) < len(used) {
			return fmt.Errorf("two replicas share a rack: %v", p)
		}
	}
	return nil
}

// tidy returns an error until the nodes store nothing but their replicas.
func (m *brokerModel) tidy(*node.Node) error {
	table := m.w.View().Table()
	for _, id := range slices.Sorted(maps.Keys(m.disks)) {
		left := slices.DeleteFunc(m.disks[id].Names(), func(name string) bool { return name == journalFile || isRoster(name) })
		for p := range table.Partitions() {
			left = slices.DeleteFunc(left, func(name string) bool { return isFileOf(keyIn(table, p), name) && slices.Contains(p.Replicas, id) })
		}
		if len(left) > 0 {
			return fmt.Errorf("node %d still stores %v", id, left)
		}
	}
	if deleted := slices.Collect(table.DeletedTopics()); len(deleted) > 0 {
		return fmt.Errorf("the metadata still remembers %v", deleted)
	}
	return nil
}
