package worlds_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// streams is the model for the seeds of TestTopics that are about the log's clients and its disks. It knows only what
// clients were told, and what was done to the files. Its clients use any node, even one that is cut off.
type streams struct {
	*topicWorld
	logs    [2]stream
	batches []*sentBatch
	// tiny has the batches that consist of one byte, which is 128 more than their index here.
	tiny []*sentBatch
	// bigLeft limits the full batches, which take long to simulate.
	bigLeft int
	// running counts the clients and their calls.
	running int

	damages, fillsDisks, failsCalls bool
	// victim is the only node whose copies may lose their ends, and whose clock is wrong.
	victim uint64
}

// stream is one partition of the topic "orders".
type stream struct {
	key    topic.Key
	placed []*sentBatch
	// end is the highest end that a client has seen. Somebody has asked to remove the events before removable, and was
	// told that those before removed are gone.
	end, removable, removed uint64
	// repeatable has the offset of the oldest batch that each writer may still repeat.
	repeatable map[uint64]uint64
	// harmed has the first offsets of the batches that some copy has lost.
	harmed []uint64
}

type sentBatch struct {
	id     int
	log    *stream
	events [][]byte
	// isFull means that it has no room for keys or headers.
	isFull bool
	// previous is the batch that it must follow, or nil.
	previous *sentBatch

	offset                              uint64
	isPlaced, isAcknowledged, isRefused bool
}

func (b *sentBatch) end() uint64 { return b.offset + uint64(len(b.events)) }

func (tw *topicWorld) setupStreams(w *testkit.World) {
	tw.start(w)
	s := &streams{topicWorld: tw, bigLeft: 3, victim: 1 + tw.rand.Uint64N(3)}
	s.damages, s.fillsDisks, s.failsCalls = !tw.hasOwnStorage() && tw.rand.IntN(3) > 0, tw.rand.IntN(2) == 0, tw.rand.IntN(3) == 0
	w.Go("operator", tw.operator)
	tw.loseFrames()
	unfinished := errors.New("it is still running")
	w.Go("streams", func(ctx context.Context) {
		s.begin(ctx)
		for (w.Now() <= tw.faultsEnd+2*time.Second || tw.operating) && testkit.Sleep(ctx, time.Second) == nil {
		}
		for tw.over = true; s.running > 0 && testkit.Sleep(ctx, time.Second) == nil; {
			w.Require("topics: every partition acknowledges again", w.Now() < tw.faultsEnd+5*time.Minute, "%v", slices.Collect(w.View().Table().PartitionsOf("orders")))
		}
		tw.retry(ctx, "topics: every move ends", tw.settled)
		s.awaitMended(ctx)
		for i := range s.logs {
			tw.retry(ctx, "topics: no event vanishes", func(n *node.Node) error { return s.audit(ctx, tw.logsOf(n), &s.logs[i]) })
		}
		for _, name := range []string{"append refused for room", "copy damaged", "late repeat", "repeat of a removed batch", "gap found by the scrub", "page without a leader"} {
			w.Sometimes(name, w.Counts()[name] > 0)
		}
		unfinished = nil
	})
	w.Eventually("topics: the audit ends", 40*time.Minute, func(testkit.View) error { return unfinished })
}

func (s *streams) set(ctx context.Context, n *node.Node, key, value string) error {
	return n.Topics().Update(ctx, "orders", topic.Update{Settings: &topic.SettingsChange{Set: map[string]string{key: value}}})
}

func (s *streams) begin(ctx context.Context) {
	s.retry(ctx, "topics: a topic can be changed", func(n *node.Node) error { return s.set(ctx, n, "log.max_age", "7d") })
	for i := range s.logs {
		table, log := s.w.View().Table(), &s.logs[i]
		if ctx.Err() != nil {
			return
		}
		log.key, log.repeatable = keyIn(table, table.Partition("orders", uint32(i))), map[uint64]uint64{}
		s.every(500*time.Millisecond, func(ctx context.Context) { s.appendOnce(ctx, log) })
		s.every(time.Second, func(ctx context.Context) { s.checkBounds(ctx, log) })
		s.every(6*time.Second, func(ctx context.Context) { s.trimOnce(ctx, log) })
		s.every(700*time.Millisecond, s.poller(log))
		s.every(3*time.Second, s.poller(log))
		s.startWriter(log, 1, 5)
		s.startWriter(log, 2, 1)
		s.every(1500*time.Millisecond, s.activities(log))
	}
	s.every(6*time.Second, func(ctx context.Context) {
		if n, _ := s.pick(); n != nil {
			_ = s.set(ctx, n, "log.compression", []string{"none", "s2", "s2"}[s.rand.IntN(3)])
		}
	})
	s.troubleLogs()
	s.w.Invariant("topics: no damage is reported without a cause", s.checkReportedGaps)
}

func (s *streams) spawn(task func(context.Context)) {
	s.running++
	s.w.Go("client", func(ctx context.Context) {
		task(ctx)
		s.running--
	})
}

func (s *streams) every(pause time.Duration, step func(context.Context)) {
	s.spawn(func(ctx context.Context) {
		for testkit.Sleep(ctx, s.upTo(pause)) == nil && !s.over {
			step(ctx)
		}
	})
}

// call runs work on a random node, and gives it so little time now and then that it is cancelled on its way.
func (s *streams) call(ctx context.Context, work func(context.Context, *topiclog.Client)) {
	n := s.w.Nodes()[s.rand.IntN(len(s.w.Nodes()))]
	if !inside.OfNode(n).HasJoined() {
		return
	}
	done, life := false, n.Running()
	limit := 1 + s.upTo([]time.Duration{10 * time.Millisecond, 500 * time.Millisecond, 3 * time.Second, 8 * time.Second}[s.rand.IntN(4)])
	inside.OfNode(n).GoWithin(limit, func(ctx context.Context) {
		work(ctx, s.logsOf(life))
		done = true
	})
	for pause := time.Millisecond; !done && n.Up() && n.Running() == life && testkit.Sleep(ctx, pause) == nil; {
		pause = min(2*pause, 200*time.Millisecond)
	}
}

// checkError accepts only the errors that say "not now", and the given ones. The topic exists, and all calls are valid.
func (s *streams) checkError(what string, err error, further ...error) {
	ok := err == nil || slices.ContainsFunc(append(further, partition.ErrUnavailable), func(target error) bool { return errors.Is(err, target) })
	s.w.Require("topics: a final error is true", ok, "%s: %v", what, err)
}

// newBatch draws anything from one byte to the limits. Each event tells its batch and its place in it.
func (s *streams) newBatch(log *stream) *sentBatch {
	b := &sentBatch{id: len(s.batches), log: log}
	s.batches = append(s.batches, b)
	count, size := 1+s.rand.IntN(4), s.rand.IntN(300)
	switch draw := s.rand.IntN(100); {
	case draw < 10 && len(s.tiny) < 128:
		b.events, s.tiny = [][]byte{{byte(128 + len(s.tiny))}}, append(s.tiny, b)
		return b
	case draw < 20:
		count, size = 1+s.rand.IntN(40), s.rand.IntN(2000)
	case draw < 22 && s.bigLeft > 0:
		s.bigLeft--
		count = []int{1, 1, 1024, 1024, 1024, storage.MaxEvents}[s.rand.IntN(6)]
		size = storage.MaxBytes / count
		b.isFull = true
		if s.hasRecords {
			size-- // for the first byte of a record
		}
	}
	filler := make([]byte, count*size)
	if s.rand.IntN(2) == 0 {
		_, _ = rand.NewChaCha8([32]byte{byte(b.id)}).Read(filler)
	}
	for i := range count {
		head := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(b.id)), uint32(i))
		b.events = append(b.events, append(head, filler[i*size:][:max(size-len(head), 0)]...))
	}
	return b
}

// place takes a client's word for where a batch is.
func (s *streams) place(b *sentBatch, offset uint64) {
	log := b.log
	if b.isPlaced {
		if b.offset != offset {
			s.w.Fail("topics: an event is stored once", "%v has batch %d at the offsets %d and %d", log.key, b.id, b.offset, offset)
		}
		return
	}
	b.offset, b.isPlaced = offset, true
	s.w.Require("topics: a refused event is not stored", !b.isRefused, "%v has batch %d at offset %d", log.key, b.id, offset)
	for _, other := range log.placed {
		if other.offset < b.end() && b.offset < other.end() {
			s.w.Fail("topics: no event vanishes", "%v has batch %d at offset %d, and batch %d at %d", log.key, b.id, b.offset, other.id, other.offset)
		}
		if b.previous == other && b.offset < other.offset || other.previous == b && other.offset < b.offset {
			s.w.Fail("topics: a writer's appends keep their order", "%v has batch %d at offset %d, and batch %d at %d", log.key, b.id, b.offset, other.id, other.offset)
		}
	}
	log.placed, log.end = append(log.placed, b), max(log.end, b.end())
}

func (s *streams) seeEvent(log *stream, e topiclog.Event) {
	var b *sentBatch
	index := uint32(0)
	if len(e.Data) == 1 {
		b = s.tiny[e.Data[0]-128]
	} else {
		b, index = s.batches[binary.BigEndian.Uint32(e.Data)], binary.BigEndian.Uint32(e.Data[4:])
	}
	if b.log != log || !bytes.Equal(b.events[index], e.Data) {
		s.w.Fail("topics: no event vanishes", "%v has %.20q at offset %d", log.key, e.Data, e.Offset)
	}
	s.checkRecord(b, int(index), e)
	s.place(b, e.Offset-uint64(index))
}

func (s *streams) onAppended(b *sentBatch, at topiclog.Cursor, err error, further ...error) {
	if errors.Is(err, partition.ErrBusy) && strings.Contains(err.Error(), "for most of its time") {
		s.w.Count("append refused for a full link")
		return
	}
	if errors.Is(err, partition.ErrOverBudget) && s.fillsDisks {
		s.w.Count("append refused for room")
		return
	}
	if s.checkError(fmt.Sprint("batch ", b.id), err, append(further, partition.ErrUnknownOutcome)...); err == nil {
		s.w.Count("event acknowledged")
		b.isAcknowledged = true
		s.place(b, at.Offset)
	}
}

func (s *streams) appendOnce(ctx context.Context, log *stream) {
	s.call(ctx, func(ctx context.Context, c *topiclog.Client) {
		b := s.newBatch(log)
		at, err := s.append(ctx, c, b, nil)
		s.onAppended(b, at, err)
		b.isRefused = err != nil && !errors.Is(err, partition.ErrUnknownOutcome)
		s.w.Require("topics: a refused event is not stored", !b.isRefused || !b.isPlaced, "batch %d: %v", b.id, err)
	})
}

// startWriter runs a producer that lasts, keeps some appends in flight, and repeats each until it is stored. Now and
// then it repeats an old one, without saying from where on.
func (s *streams) startWriter(log *stream, writer uint64, inFlight int) {
	const oldest = 10
	var sent []*sentBatch
	attempt := func(ctx context.Context, sequence int) {
		b, stamp := sent[sequence], topiclog.Stamp{Writer: writer, Sequence: uint64(sequence)}
		var excuses []error
		if sequence > 0 && inFlight > 1 {
			if stamp.Follows = new(uint64(sequence - 1)); !b.previous.isPlaced {
				excuses = []error{topiclog.ErrOutOfSequence, topiclog.ErrUnknownWriter}
			}
		}
		s.call(ctx, func(ctx context.Context, c *topiclog.Client) {
			at, err := s.append(ctx, c, b, &stamp)
			s.onAppended(b, at, err, excuses...)
		})
	}
	log.repeatable[writer] = 0
	s.every(600*time.Millisecond, func(ctx context.Context) {
		for range 1 + s.rand.IntN(inFlight) {
			sequence := len(sent)
			if sequence >= inFlight && !sent[sequence-inFlight].isAcknowledged {
				break
			}
			b := s.newBatch(log)
			if sent = append(sent, b); sequence > 0 {
				b.previous = sent[sequence-1]
			}
			s.spawn(func(ctx context.Context) {
				for attempt(ctx, sequence); !b.isAcknowledged && testkit.Sleep(ctx, s.upTo(300*time.Millisecond)) == nil; {
					attempt(ctx, sequence)
				}
			})
		}
		if len(sent) > 2*oldest {
			log.repeatable[writer] = sent[len(sent)-2*oldest].offset
		}
		if s.rand.IntN(4) == 0 {
			s.w.Count("late repeat")
			attempt(ctx, len(sent)-1-s.rand.IntN(min(oldest, len(sent))))
		}
	})
}

// activities returns the step of many writers that append once. Much later, one of them repeats that append, or goes on.
func (s *streams) activities(log *stream) func(context.Context) {
	var sent []*sentBatch
	var stamps []topiclog.Stamp
	return func(ctx context.Context) {
		i := s.rand.IntN(2*len(sent) + 1)
		if i >= len(sent) || !s.remembersRemoved() {
			i = len(sent)
			sent = append(sent, s.newBatch(log))
			stamps = append(stamps, topiclog.Stamp{Writer: uint64(100 + i)})
		} else if last := stamps[i].Sequence; sent[i].isAcknowledged && s.rand.IntN(3) == 0 {
			sent[i] = s.newBatch(log)
			stamps[i].Sequence, stamps[i].Follows = last+1, &last
		}
		b, stamp := sent[i], stamps[i]
		if b.isPlaced && b.end() <= log.removed {
			s.w.Count("repeat of a removed batch")
		}
		s.call(ctx, func(ctx context.Context, c *topiclog.Client) {
			at, err := s.append(ctx, c, b, &stamp)
			s.onAppended(b, at, err)
		})
	}
}

// remembersRemoved is false if a trim may find no room for the stamps, or the storage doesn't keep any.
func (s *streams) remembersRemoved() bool { return !s.fillsDisks && !s.hasOwnStorage() }

func (s *streams) checkBounds(ctx context.Context, log *stream) {
	s.call(ctx, func(ctx context.Context, c *topiclog.Client) {
		seen, removed := log.end, log.removed
		start, end, err := c.Bounds(ctx, log.key.Topic, log.key.Partition)
		if s.checkError("Bounds", err); err == nil {
			s.w.Require("topics: the bounds miss no acknowledged append", end.Offset >= seen, "%v ends at %v, want at least %d", log.key, end, seen)
			s.w.Require("topics: no event is removed unasked", start.Offset <= log.removable, "%v starts at %v", log.key, start)
			s.w.Require("topics: removed events don't come back", start.Offset >= removed, "%v starts at %v, want at least %d", log.key, start, removed)
		}
	})
}

// trimOnce removes the batches that writers may repeat only if the log is sure to remember them.
func (s *streams) trimOnce(ctx context.Context, log *stream) {
	s.call(ctx, func(ctx context.Context, c *topiclog.Client) {
		before := log.end - s.rand.Uint64N(1+log.end)*s.rand.Uint64N(2)
		if !s.remembersRemoved() {
			before = min(before, log.repeatable[1], log.repeatable[2])
		}
		log.removable = max(log.removable, before)
		start, err := c.Trim(ctx, log.key.Topic, log.key.Partition, topiclog.Cursor{Offset: before})
		s.checkError("Trim", err, partition.ErrUnknownOutcome)
		log.removed = max(log.removed, start.Offset)
	})
}

// poller returns the step of a reader that gives up often, and sometimes jumps to a bare offset.
func (s *streams) poller(log *stream) func(context.Context) {
	at := topiclog.Cursor{TopicID: log.key.TopicID}
	return func(ctx context.Context) {
		if s.rand.IntN(5) == 0 {
			at.Epoch, at.Offset = 0, log.end-s.rand.Uint64N(1+min(log.end, 100))*s.rand.Uint64N(2)
		}
		s.call(ctx, func(ctx context.Context, c *topiclog.Client) { at = s.poll(ctx, c, log, at) })
	}
}

func (s *streams) poll(ctx context.Context, c *topiclog.Client, log *stream, at topiclog.Cursor) topiclog.Cursor {
	take := func(e topiclog.Event) {
		if e.Offset != at.Offset {
			s.w.Fail("topics: a reader never skips silently", "%v has given offset %d for %v", log.key, e.Offset, at)
		}
		s.seeEvent(log, e)
		at = e.Next
	}
	var err error
	if s.rand.IntN(2) == 0 {
		for event, failure := range c.Read(ctx, log.key.Topic, log.key.Partition, at) {
			if err = failure; err == nil {
				take(event)
			}
		}
	} else {
		var page topiclog.Page
		seen, wait := log.end, s.upTo(time.Second)*time.Duration(s.rand.IntN(2))
		page, err = c.Fetch(ctx, log.key.Topic, log.key.Partition, at, 1<<s.rand.IntN(21), wait)
		s.w.Require("topics: the bounds miss no acknowledged append", err != nil || wait > 0 || len(page.Events) > 0 || at.Offset >= seen, "%v has nothing at %v, want events up to %d", log.key, at, seen)
		for _, event := range page.Events {
			take(event)
		}
		if err == nil && page.End.Epoch == 0 {
			s.w.Count("page without a leader")
		}
	}
	if lost, ok := errors.AsType[*topiclog.LostError](err); ok {
		s.w.Require("topics: a cursor stays valid", at.Offset < lost.Next.Offset && lost.Next.Offset <= log.removable, "%v of %v: %v, next %v", at, log.key, err, lost.Next)
		return lost.Next
	}
	if gap, ok := errors.AsType[*topiclog.GapError](err); ok {
		s.w.Require("topics: no damage is reported without a cause", s.hasCause(log, gap.From, gap.Next.Offset), "%v: %v", log.key, err)
	}
	s.checkError("a read", err, context.DeadlineExceeded, context.Canceled)
	return at
}

// audit reads all that is left of a log.
func (s *streams) audit(ctx context.Context, c *topiclog.Client, log *stream) error {
	for at := (topiclog.Cursor{}); ; {
		page, err := c.Fetch(ctx, log.key.Topic, log.key.Partition, at, storage.MaxBytes, 0)
		if err != nil {
			return err
		}
		s.w.Require("topics: no event is removed unasked", page.Start.Offset <= log.removable, "%v starts at %v", log.key, page.Start)
		for _, event := range page.Events {
			s.seeEvent(log, event)
		}
		if at = page.Next; len(page.Events) == 0 {
			s.w.Require("topics: no event vanishes", at.Offset >= log.end, "%v ends at %v, want %d", log.key, at, log.end)
			return nil
		}
	}
}
