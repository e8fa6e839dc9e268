package worlds_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// These clients and drills are about what package topiclog promises beyond the tracking of topics.

func (m *brokerModel) logsOf(n *node.Node) *topiclog.Client { return m.broker.(*logBroker).client(n) }

// reader follows one partition through any node, with the cursor of its last event. It must get each event once and in
// order, or be told of a gap that has a cause.
func (tw *topicWorld) reader(ctx context.Context) {
	var key topic.Key
	var at topiclog.Cursor
	var last string
	losses := 0
	for !tw.audited && testkit.Sleep(ctx, tw.upTo(3*time.Second)) == nil {
		n, p := tw.pick()
		if n == nil {
			continue
		}
		if key.Topic == "" || key.Topic != "orders" && tw.over {
			key = keyIn(tw.w.View().Table(), p)
			at, last = topiclog.Cursor{TopicID: key.TopicID}, ""
		}
		for event, err := range tw.logsOf(n).Read(ctx, key.Topic, key.Partition, at) {
			log := tw.log(key)
			if lost, ok := errors.AsType[*topiclog.LostError](err); ok {
				tw.w.Count("cursor lost")
				hasCause := lost.Next.TopicID != key.TopicID || log.losses > losses || lost.Next.Offset > at.Offset && tw.mayBeRemoved(key, lost.Next.Offset)
				tw.w.Require("topics: a cursor stays valid", hasCause, "%v of %v: %v, next %v", at, key, err, lost.Next)
				key.TopicID, at, last = lost.Next.TopicID, lost.Next, ""
			}
			if err != nil {
				break
			}
			before, isKnown := log.events[at.Offset-1]
			tw.w.Require("topics: a reader never skips silently", event.Offset == at.Offset && (last == "" || !isKnown || before == last || log.adrift),
				"%v has given offset %d for %v, after %s where the log has %s", key, event.Offset, at, last, before)
			tw.see(key, event.Offset, string(event.Data))
			if at, last = event.Next, string(event.Data); tw.rand.IntN(30) == 0 {
				break
			}
		}
	}
}

// loseFrames loses some of the messages between replicas while the faults last, as a connection does that breaks and
// comes back at once. It empties them, so that their receiver ignores them.
func (tw *topicWorld) loseFrames() {
	oneIn := 5 + tw.rand.IntN(100)
	tw.w.On(testkit.Match{Kind: "turn", Actor: "topiclog"}, func(e testkit.Event) {
		if m, ok := e.Message.(proto.Message); ok && proto.MessageName(m).Name() == "Frame" && !tw.over && tw.rand.IntN(oneIn) == 0 {
			tw.w.Count("frame lost")
			proto.Reset(m)
		}
	})
}

// trimmer removes old events while the faults last.
func (tw *topicWorld) trimmer(ctx context.Context) {
	for !tw.over && testkit.Sleep(ctx, tw.upTo(6*time.Second)) == nil {
		if n, p := tw.pick(); n != nil {
			key := keyIn(tw.w.View().Table(), p)
			_, _ = tw.trim(ctx, n, key, tw.end(key)-min(tw.end(key), tw.rand.Uint64N(12)))
		}
	}
}

func (m *brokerModel) trim(ctx context.Context, n *node.Node, key topic.Key, before uint64) (start uint64, err error) {
	m.log(key).removableUpTo = max(m.log(key).removableUpTo, before)
	cursor, err := m.logsOf(n).Trim(ctx, key.Topic, key.Partition, topiclog.Cursor{TopicID: key.TopicID, Offset: before})
	if cursor.Offset > 0 {
		m.w.Count("old events removed")
	}
	return cursor.Offset, err
}

// behindTheStart removes the events that a follower lacks. It has to begin at the leader's start, even if the log is empty then.
func (d drill) behindTheStart() {
	victim := d.roles()[1]
	if d.leaveBehind(victim) {
		d.mustWrite(3)
		before := d.end(d.key) - d.rand.Uint64N(2)
		d.retry(d.ctx, "topics: old events can be removed", func(n *node.Node) error {
			start, err := d.trim(d.ctx, n, d.key, before)
			d.expect("topics: old events can be removed", err != nil || start >= before)
			return err
		})
		for _, id := range d.p().Isr {
			d.expect("topics: removed events don't come back", d.disk(id).content(d.key).start >= before)
		}
		d.w.Count("follower begins at the leader's start")
		if d.coin() {
			d.crash(victim)
		}
	}
	d.mend()
}

// damage changes a byte of an old event in the leader's files. Readers must get the right one, and the copy must be mended.
func (d drill) damage() {
	d.mustWrite(3)
	d.awaitIdle()
	victim, event := d.p().Leader, []byte(d.log(d.key).events[d.end(d.key)-2])
	holds := func() bool {
		return slices.ContainsFunc(d.disk(victim).namesOf(d.key), func(name string) bool { return bytes.Contains(d.disk(victim).Content(name), event) })
	}
	d.now(func() {
		for name, content := range d.disk(victim).files(d.key) {
			if i := bytes.Index(content, event); i >= 0 {
				content[i+1] ^= 1
				d.disk(victim).SetContent(name, content)
			}
		}
	})
	isMended := func() bool { return holds() || !slices.Contains(d.p().Replicas, victim) }
	if d.coin() {
		d.crash(victim)
		d.restart(0, victim)
	}
	if !d.within(10*time.Second, isMended) { // a start verifies only the end, so a reader has to find it
		d.retry(d.ctx, "topics: every move ends", d.settled)
		d.retry(d.ctx, "topics: no event vanishes", func(*node.Node) error {
			_, err := d.consume(d.ctx, d.node(victim).Running(), d.key, 0)
			return err
		})
	}
	d.expect("topics: damage is mended from another replica", d.within(time.Minute, isMended))
	d.w.Count("damage mended")
	d.mend()
}

// tornEnds cuts the power of all nodes, which leaves zeros or garbage after what they have synced. No copy may be given up for that.
func (d drill) tornEnds() {
	d.mustWrite(2)
	last, before := []byte(d.log(d.key).events[d.end(d.key)-1]), d.p()
	d.crash(d.allNodes()...)
	for _, id := range before.Isr {
		junk := bytes.Repeat([]byte{byte(d.rand.IntN(2) * d.rand.IntN(256))}, 1+d.rand.IntN(4096))
		for _, name := range d.disk(id).namesOf(d.key) {
			if content := d.disk(id).Content(name); bytes.Contains(d.disk(id).files(d.key)[name], last) {
				d.disk(id).SetContent(name, slices.Concat(content, junk))
			}
		}
	}
	d.mend()
	for _, c := range d.p().Copies {
		old := before.CopyOn(c.NodeId)
		d.expect("topics: a torn end costs no copy", old == nil || old.Id == c.Id)
	}
}

// lostAnswers breaks a connection or kills the leader, while appends through other nodes are open. All must succeed, once.
func (d drill) lostAnswers() {
	roles, open, failed := d.roles(), 0, error(nil)
	for _, id := range roles {
		d.disk(id).SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: 5 * time.Millisecond, Tail: 20 * time.Millisecond}})
	}
	d.mustWrite(1)
	for i := range 6 {
		n := d.node(roles[1+i%2]).Running()
		open++
		d.w.Go("write", func(ctx context.Context) {
			for range 8 {
				failed = errors.Join(failed, d.produce(ctx, n, d.key))
			}
			open--
		})
	}
	d.sleep(time.Duration(d.rand.IntN(200)) * time.Millisecond)
	if d.coin() {
		d.crash(roles[0])
		d.restart(0, roles[0])
	} else {
		link := d.shuffled(roles[:2])
		d.now(func() { d.w.Net().StallStreams(int(link[0]), int(link[1]), 11*time.Second) }) // the connection ends after ten
	}
	d.within(5*time.Minute, func() bool { return open == 0 })
	d.w.Require("topics: an append outlasts a failover", failed == nil && open == 0, "%v: %v", failed, d.p())
	d.mend()
}
