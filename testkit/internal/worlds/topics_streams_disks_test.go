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

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// troubleLogs fills disks, slows them down, damages files and sets a clock, while the faults last.
func (s *streams) troubleLogs() {
	w := s.w
	w.After(s.upTo(1500*time.Millisecond), func() {
		if w.Now() >= s.faultsEnd {
			return
		}
		s.troubleLogs()
		n := w.Nodes()[s.rand.IntN(len(w.Nodes()))]
		switch draw := s.rand.IntN(12); {
		case draw == 0:
			victim, by := w.Node(int(s.victim)), time.Duration(2*s.rand.IntN(2)-1)*8*24*time.Hour
			victim.JumpClock(by)
			w.After(min(s.upTo(12*time.Second), s.faultsEnd-w.Now()), func() { victim.JumpClock(-by) })
		case draw == 1 && s.failsCalls:
			s.troubleDisk(n, testkit.AppDiskModel{Err: 0.1})
		case draw == 2:
			s.troubleDisk(n, testkit.AppDiskModel{Latency: testkit.Dist{Min: 20 * time.Millisecond, Tail: 50 * time.Millisecond}, Stalled: s.rand.IntN(3) == 0})
		case draw == 3 && s.fillsDisks:
			s.fill(n)
		case draw == 4 && s.fillsDisks:
			for _, n := range w.Nodes() {
				s.fill(n)
			}
		case draw > 4 && s.damages:
			if n.Up() && s.rand.IntN(5) == 0 {
				n.Crash(testkit.LoseUnsynced)
				s.startAfter(n, s.upTo(time.Second))
			}
			s.damage(n, &s.logs[s.rand.IntN(len(s.logs))])
		}
	})
}

func (s *streams) troubleDisk(n *testkit.Node, model testkit.AppDiskModel) {
	n.AppDisk().SetModel(model)
	s.w.After(s.upTo(8*time.Second), func() { n.AppDisk().SetModel(testkit.AppDiskModel{}) })
}

// fill leaves a disk a little room, or none.
func (s *streams) fill(n *testkit.Node) {
	capacity := 1
	for _, name := range n.AppDisk().Names() {
		capacity += len(n.AppDisk().Content(name))
	}
	s.troubleDisk(n, testkit.AppDiskModel{Capacity: int64(capacity + s.rand.IntN(3)*s.rand.IntN(capacity/8+10_000))})
}

// copyState is what the files of one copy are worth.
type copyState struct {
	id         topic.ID
	start, end uint64
	// intact has the positions before the batches that can be read.
	intact  map[topic.Position]bool
	hasGaps bool
}

// inspect opens some files, which it may change.
func inspect(key topic.Key, content files) (c copyState, _ error) {
	ctx, s := context.Background(), topiclog.FilesOn(func(topic.Host) storage.Disk { return content })
	_, _ = s.List(ctx, topic.Host{}) // so that it looks for segments without a head
	log, err := s.Open(ctx, topic.Host{}, key, 2)
	if err != nil {
		return c, err
	}
	start, end := log.Bounds()
	c = copyState{id: log.ID(), start: start.Offset, end: end.Offset, intact: map[topic.Position]bool{}}
	for offset := c.start; offset < c.end; {
		batches, err := log.Read(ctx, offset, 64<<10)
		if err != nil {
			var from, to uint64
			if _, other := fmt.Sscanf(err.Error(), "the log is damaged from offset %d up to %d:", &from, &to); other != nil {
				return c, err
			}
			offset, c.hasGaps = max(to, offset+1), c.hasGaps || from < to
		}
		for _, b := range batches {
			if offset = b.End().Offset; len(b.Events) > 0 {
				c.intact[topic.Position{Epoch: b.Epoch, Offset: b.Offset}] = true
			}
		}
	}
	return c, log.Close()
}

// drawHarm returns a change to the files of a copy. Only a node that is down can have its last file changed, because
// that has writes which aren't synced.
func (s *streams) drawHarm(content files, isDown bool) func(files) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(content)), func(name string) bool {
		return len(content[name]) == 0 || isRoster(name) || !isDown && !strings.HasSuffix(name, ".seg")
	})
	if !isDown {
		names = names[:max(len(names)-2, 0)] // the very last may be just being created
	}
	if len(names) == 0 {
		return nil
	}
	name := names[s.rand.IntN(len(names))]
	at, draw := s.rand.IntN(len(content[name])), s.rand.IntN(8)
	return func(f files) {
		switch {
		case draw == 0 && isDown:
			maps.DeleteFunc(f, func(name string, _ []byte) bool { return !strings.HasSuffix(name, ".seg") })
		case draw == 1 && isDown:
			clear(f)
		case draw < 3:
			delete(f, name)
		case draw == 3:
			clear(f[name][at:min(at+512, len(f[name]))])
		case draw == 4:
			f[name][at%min(200, len(f[name]))] ^= 1
		default:
			f[name][at] ^= 1
		}
	}
}

// damage harms a copy, but only so that another in-sync copy still has each batch intact. Nothing may be lost then.
func (s *streams) damage(n *testkit.Node, log *stream) {
	d, p := s.disk(n.NodeID()), s.w.View().Table().Partition(log.key.Topic, log.key.Partition)
	harm := s.drawHarm(d.files(log.key), !n.Up())
	if harm == nil || p.Move.GetRollCall() != nil { // the answers to a roll call can't know of later damage
		return
	}
	harmed := func() files { f := d.files(log.key); harm(f); return f }
	before, err := inspect(log.key, d.files(log.key))
	after, unplaceable := inspect(log.key, harmed())
	if losesEnd := after.id != before.id || after.end != before.end; err != nil || unplaceable != nil || losesEnd && (n.NodeID() != s.victim || len(p.Isr) < 2) {
		return
	}
	maps.DeleteFunc(before.intact, func(at topic.Position, _ bool) bool { return after.intact[at] })
	only := maps.Clone(before.intact)
	for _, id := range p.Isr {
		if other, _ := inspect(log.key, s.disk(id).files(log.key)); id != n.NodeID() && other.id == topic.ID(p.CopyOn(id).Id) {
			maps.DeleteFunc(only, func(at topic.Position, _ bool) bool { return other.intact[at] })
		}
	}
	if len(only) > 0 {
		return
	}
	s.w.Count("copy damaged")
	for at := range before.intact {
		log.harmed = append(log.harmed, at.Offset)
	}
	whole, content := d.files(log.key), harmed()
	for _, name := range d.namesOf(log.key) {
		// A node that is down gets all files as its replay would leave them.
		if !bytes.Equal(content[name], whole[name]) || !n.Up() && !bytes.Equal(content[name], d.Content(name)) {
			d.SetContent(name, content[name])
		}
	}
}

// hasCause allows for a copy without its head, which can't tell removed events from lost ones.
func (s *streams) hasCause(log *stream, from, to uint64) bool {
	return s.damages && to <= log.removable || slices.ContainsFunc(log.harmed, func(offset uint64) bool { return from <= offset && offset < to })
}

func (s *streams) checkReportedGaps(v testkit.View) error {
	for i := range s.logs {
		log := &s.logs[i]
		for _, c := range v.Table().Partition(log.key.Topic, log.key.Partition).GetCopies() {
			if slices.ContainsFunc(c.Gaps, func(g *metadata.Gap) bool { return !s.hasCause(log, g.From, g.To) }) {
				return fmt.Errorf("%v has the copy %v", log.key, c)
			}
		}
	}
	return nil
}

// awaitMended reads nothing, so what clients haven't met is left to the scrub. They meet most damage, so it adds
// some if none is left.
func (s *streams) awaitMended(ctx context.Context) {
	findGap := func() error {
		for i := range s.logs {
			key := s.logs[i].key
			p := s.w.View().Table().Partition(key.Topic, key.Partition)
			for _, id := range p.Replicas {
				if c, err := inspect(key, s.disk(id).files(key)); err != nil || c.hasGaps {
					return errors.Join(fmt.Errorf("node %d has a gap in %v", id, p), err)
				}
			}
		}
		return nil
	}
	for i := 0; s.damages && i < 20 && findGap() == nil; i++ {
		s.damage(s.w.Nodes()[s.rand.IntN(len(s.w.Nodes()))], &s.logs[s.rand.IntN(len(s.logs))])
	}
	if !s.damages || findGap() == nil || testkit.Sleep(ctx, 15*time.Second) != nil || findGap() == nil {
		return
	}
	s.w.Count("gap found by the scrub")
	_ = testkit.Sleep(ctx, 10*time.Minute)
	s.retryFor(ctx, 30*time.Second, "topics: damage is mended from another replica", func(*node.Node) error { return findGap() })
}
