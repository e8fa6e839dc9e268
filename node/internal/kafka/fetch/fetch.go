// Package fetch reads logs for consumers, and waits for new records at their ends.
package fetch

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	maxFetchBytes = 8 << 20
	maxFetchWait  = 30 * time.Second
	// minPageBytes is the least room in an answer for which another partition is read.
	minPageBytes = 16 << 10
	// One request reads fetchReaders partitions at once, and the node MaxReaders.
	fetchReaders, MaxReaders = 8, 128
	// readTimeout is how long a request waits for a partition's leader. Once it has events from others, it waits only for stragglerTimeout.
	readTimeout, stragglerTimeout = 5 * time.Second, time.Second
	// fetchEntryBytes is the size of a partition's entry in the answer, without its events.
	fetchEntryBytes = 42
	// readUncommitted is the isolation level of consumers that see the records of open and aborted transactions (KIP-98).
	readUncommitted = 0
)

// Handlers answers the requests of consumers that read logs.
type Handlers struct {
	Brokers *cluster.Brokers
	Topics  *cluster.Topics
	Logs    *topiclog.Client
	Meters  *meters.Meters
	Tails   *Tails
	// Answers is the pool from which calls take the memory for their responses.
	Answers   *budget.Pool
	Unpackers records.Unpackers
	// Readers has MaxReaders turns, one for each read of a log that runs on this node.
	Readers *fairshare.Turns

	bounds boundsCache
}

// A slot is one partition of a Fetch request. Its answer has the records from fetchOffset up to the query's offset.
type slot struct {
	pageQuery
	// fetchOffset is the offset that the client has asked for. The query has the next one to read.
	fetchOffset uint64
	answer      *kmsg.FetchResponseTopicPartition
	// records has the batches for the answer, which have size bytes, and lie in memory.
	records wire.Pieces
	size    int
	memory  buffers.Set
	// isDone means that nothing more can be done for the partition in this request.
	isDone bool
	// IsCompacted means that the log has hidden events, among which a reader could wait although it is past the end.
	isCompacted bool
	// confirmedAt is when the slot's last page or bounds were confirmed.
	confirmedAt time.Duration
	// tail is where the request waits for the partition's next event, or nil.
	tail *tail
}

// fetchRequest is one Fetch request. It works in rounds: each takes the pages that tails have brought, and reads the partitions
// at whose offsets no tail waits. Between rounds it sleeps until a tail wakes it. So an idle partition costs each request
// no more than a lookup.
type fetchRequest struct {
	*Handlers
	*wire.Call
	slots []slot
	wake  chan struct{}
	// entryBytes is the size of the answer without events.
	entryBytes int
	// trustsFrom is when the connection was opened, or when the request began if it won't wait. The marks of its pages and
	// tails cover all that was acknowledged before then (see bounds.go).
	trustsFrom time.Duration

	// mu guards the rest and AnswerMemory while partitions are being read.
	mu sync.Mutex
	// size counts the events in the answer, and reserved the room that running reads may fill. Together they stay within maxBytes.
	size, reserved, maxBytes int
	// droppedPageBytes is the memory to wait for after a page was dropped for lack of it, or 0.
	droppedPageBytes int
	// mustAnswerNow means that the request doesn't wait for min_bytes, because it has an error or has left records unread.
	mustAnswerNow bool
}

// Fetch serves versions 4 to 12. Later versions name topics only by their ids.
//
// Kafka returns each partition's batches from an offset up to the high-water mark. It waits until it has min_bytes or until
// max_wait has passed, and returns the first batch even if that exceeds the limits (KIP-74). A fetch session lets a client
// leave out the partitions that haven't changed (KIP-227).
//
// We differ in these points:
//   - Any node serves any partition, and any node names a replica in the client's rack (KIP-392, racks.go).
//   - We decline every session, as a broker may, because an idle partition costs a request only a lookup (tails.go).
//   - If there is no room for a whole batch, the client may get only its first records.
//   - A response has about 8 MiB at most, and waits for at most 30 seconds.
//   - With read_committed, we leave out aborted records instead of listing their transactions (pages.go), and a partition's first
//     open record counts as its high-water mark too.
//   - With read_uncommitted, the last stable offset is the high-water mark, so that such a reader never needs the ledger.
//   - Leader epochs are ignored.
func (h *Handlers) Fetch(c *wire.Call, r *kmsg.FetchRequest, out *kmsg.FetchResponse) {
	if r.SessionID != 0 && r.SessionEpoch > 0 { // the server begins no session, but a client may end or replace one
		out.ErrorCode = kerr.FetchSessionIDNotFound.Code
		return
	}
	f := &fetchRequest{Handlers: h, Call: c, wake: make(chan struct{}, 1), maxBytes: min(max(int(r.MaxBytes), 0), maxFetchBytes)}
	f.trustsFrom = c.ConnectedAt()
	if r.MaxWaitMillis <= 0 || r.MinBytes <= 0 {
		f.trustsFrom = c.Began
	}
	f.prepare(r, out)
	f.redirect(r.Rack)
	defer h.Tails.leave(f)

	timer := time.NewTimer(min(time.Duration(r.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	defer timer.Stop()
	for isOver := false; !isOver; {
		f.collect()
		if f.size == 0 && f.droppedPageBytes > 0 {
			isOver = f.AnswerMemory.Await(c.Ctx, memoryFor(f.droppedPageBytes)) != nil
			f.droppedPageBytes = 0
			continue
		}
		if f.mustAnswerNow || f.droppedPageBytes > 0 || f.size >= int(r.MinBytes) {
			break
		}
		if f.size == 0 {
			f.AnswerMemory.Set(0)
		}
		select {
		case <-f.wake:
		case <-timer.C:
			isOver = true
		case <-c.Ctx.Done():
			isOver = true
		}
	}
	f.fillMissingBounds()
	f.conclude()
}

// conclude hands the events over to the call, unless the client's token was revoked while it waited for them, or they
// were deleted after a tail had read them.
func (f *fetchRequest) conclude() {
	f.AnswerSize = f.entryBytes + f.size
	f.Records = map[*kmsg.FetchResponseTopicPartition]wire.Pieces{}
	f.Reauthenticate()
	for _, s := range f.slots {
		if !s.hasEvents() {
			continue
		}
		if s.answer.HighWatermark < int64(s.offset) { // the leader has stopped answering
			s.answer.HighWatermark = int64(s.offset)
			s.answer.LastStableOffset = int64(s.offset)
		}
		f.AnswerParts = append(f.AnswerParts, s.memory...)
		err := f.CheckConsume(s.key.Topic)
		if err == nil && (s.answer.ErrorCode == kerr.OffsetOutOfRange.Code || s.answer.LogStartOffset > int64(s.fetchOffset)) {
			err = kerr.OffsetOutOfRange
		}
		if err != nil {
			s.answer.LogStartOffset, s.answer.HighWatermark, s.answer.LastStableOffset = -1, -1, -1
			s.answer.ErrorCode = errcode.Of(err, nil)
			continue
		}
		f.Records[s.answer] = s.records
	}
}

// prepare fills the answer with an entry for each partition, and makes slots for those that can be read.
func (f *fetchRequest) prepare(r *kmsg.FetchRequest, out *kmsg.FetchResponse) {
	count := 0
	for _, t := range r.Topics {
		count += len(t.Partitions)
		f.entryBytes += len(t.Topic) + (len(t.Partitions)+1)*fetchEntryBytes
	}
	f.slots = make([]slot, 0, count)
	for _, t := range r.Topics {
		lookup := cluster.Lookup{Topics: f.Topics, Name: t.Topic}
		if f.IsRedirecting() {
			lookup.Err = errcode.ErrRedirected
		} else {
			lookup.Err = f.CheckConsume(t.Topic)
		}
		answers := make([]kmsg.FetchResponseTopicPartition, len(t.Partitions))
		out.Topics = append(out.Topics, kmsg.FetchResponseTopic{Topic: t.Topic, Partitions: answers})
		for i, p := range t.Partitions {
			answers[i].Default()
			answers[i].Partition = p.Partition
			answers[i].HighWatermark = -1
			s := slot{fetchOffset: uint64(p.FetchOffset), answer: &answers[i]}
			s.pageQuery = pageQuery{offset: s.fetchOffset, wantsAll: r.IsolationLevel == readUncommitted, maxBytes: min(max(int(p.PartitionMaxBytes), 0), storage.MaxBytes)}
			if info, err := lookup.Find(f.Ctx, p.Partition); err != nil {
				f.fail(&s, err)
			} else if p.FetchOffset < 0 {
				f.fail(&s, kerr.OffsetOutOfRange)
			} else {
				s.key = info.Key(p.Partition)
				s.newestCodec = f.newestCodec(info)
				s.isCompacted = info.IsCompacted
				f.slots = append(f.slots, s)
			}
		}
	}
}

// newestCodec follows the topic's present setting, so an operator who takes it back gets plain answers for old batches too.
func (f *fetchRequest) newestCodec(t *cluster.Topic) kafkabatch.Codec {
	const firstWithZstd = 10
	switch {
	case !t.KeepsBatches:
		return kafkabatch.None
	case f.Version < firstWithZstd:
		return kafkabatch.LZ4
	}
	return kafkabatch.Zstd
}

// fail leaves the error to the next request if the slot has events that still exist, because a client would drop them.
func (f *fetchRequest) fail(s *slot, err error) {
	if !s.hasEvents() || errors.Is(err, kerr.OffsetOutOfRange) {
		s.answer.ErrorCode = errcode.Of(err, kerr.NotLeaderForPartition)
	}
	f.finishSlot(s)
}

// finishSlot ends the work on a slot, and has the request answered without further waiting.
func (f *fetchRequest) finishSlot(s *slot) {
	s.isDone = true
	f.mustAnswerNow = true
}

// collect adds to the answer what the partitions have now. It begins anywhere, so that all get their turn in a full answer.
func (f *fetchRequest) collect() {
	var unread []*slot
	for i, first := 0, rand.IntN(len(f.slots)+1); i < len(f.slots); i++ {
		s := &f.slots[(first+i)%len(f.slots)]
		if s.isDone {
			continue
		}
		switch p, wasAwaited := f.Tails.join(f, s); {
		case wasAwaited:
			f.add(s, p)
		case p != nil: // it was read before this request, so the log may have grown since
			if f.take(s, p) {
				unread = append(unread, s)
			}
		case s.tail == nil:
			unread = append(unread, s)
		}
	}
	for some := range slices.Chunk(unread, maxQuestions) {
		if !f.readAll(f.askBeforeReading(some)) {
			return
		}
	}
}

// takeReaders returns how many of the node's readers the request has got. It waits only for the first, so that the queue
// has one place for each client. While memory is short it takes no more, because their pages would be dropped.
func (f *fetchRequest) takeReaders(wanted int) (count int) {
	if f.Readers.Take(f.Ctx) != nil {
		return 0
	}
	count = 1
	for count < wanted && !f.Answers.IsContended() && f.Readers.TakeSpare() {
		count++
	}
	return count
}

// readAll reads partitions without waiting for events, until the answer is full or the time is up. It reports whether
// the request may read further partitions.
func (f *fetchRequest) readAll(unread []*slot) bool {
	if len(unread) == 0 {
		return true
	}
	readers := f.takeReaders(min(len(unread), fetchReaders))
	ctx, cancel := context.WithCancel(f.Ctx)
	defer cancel()
	stragglers := time.AfterFunc(readTimeout, cancel)
	defer stragglers.Stop()
	hurry := sync.OnceFunc(func() { stragglers.Reset(stragglerTimeout) })
	if f.size > 0 {
		hurry()
	}
	f.InParallel(readers, func(int) {
		defer f.Readers.Release()
		for ctx.Err() == nil {
			s, room := f.reserveNext(&unread)
			if s == nil {
				return
			}
			if f.read(ctx, s, room) {
				hurry()
			}
		}
	})
	isCutShort := len(unread) > 0 || ctx.Err() != nil
	if isCutShort && f.droppedPageBytes == 0 { // the client should ask for the rest at once
		f.mustAnswerNow = true
	}
	return !isCutShort && f.droppedPageBytes == 0
}

// reserveNext takes the next partition from a list, and sets room aside for its page, so that no page is read only to be dropped.
// It returns nil if there is too little room. What running reads don't fill is used by their own goroutines.
func (f *fetchRequest) reserveNext(unread *[]*slot) (_ *slot, room int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(*unread) == 0 || f.droppedPageBytes > 0 {
		return nil, 0
	}
	s := (*unread)[0]
	wanted := max(withOverhead(s.maxBytes)-s.size, 1)
	room = min(wanted, max(f.maxBytes-f.size-f.reserved, 1))
	if room < wanted && (f.reserved > 0 || f.size > 0 && (room < minPageBytes || s.newestCodec != kafkabatch.None && room < s.maxBytes/2)) {
		return nil, 0
	}
	*unread = (*unread)[1:]
	f.reserved += room
	return s, room
}

// read reports whether the answer has events afterwards.
func (f *fetchRequest) read(ctx context.Context, s *slot, room int) bool {
	var p *page
	var err error = kerr.NotLeaderForPartition
	if !f.Topics.HasNoLeader(s.key) {
		q := s.pageQuery
		q.isFollowUp = s.hasEvents()
		q.takesPieces = f.HasWritev() && !s.isCompacted // compressCleaned needs one piece
		if q.newestCodec == kafkabatch.None {           // otherwise the log would unpack a batch to cut it
			q.maxBytes = min(q.maxBytes, room)
		}
		p, err = f.readConfirmed(ctx, q, room, s.confirmedAt)
		if err == nil && s.isCompacted {
			f.compressCleaned(ctx, q, p)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reserved -= room
	switch {
	case errors.Is(err, context.Canceled) && (f.size > 0 || f.Ctx.Err() != nil): // it may be no fault of this partition
		f.mustAnswerNow = true
	case err != nil:
		f.fail(s, err)
	case s.isCompacted && s.offset > p.highWaterMark:
		f.fail(s, kerr.OffsetOutOfRange)
	default:
		f.add(s, p)
	}
	return f.size > 0
}

// withOverhead returns how large a page of the log may become as Kafka's batches. Cutting it to the client's exact limit
// would make the next request begin within one of the log's batches, which costs the leader a second look at it.
func withOverhead(maxBytes int) int { return maxBytes + maxBytes/4 }

// memoryFor counts events twice, because encoding the answer may copy them.
func memoryFor(size int) int { return 2 * buffers.Cost(size) }

// add puts a page into the answer if there is room. If the page reaches the end of the log, the slot waits for more
// events, which count towards min_bytes too.
func (f *fetchRequest) add(s *slot, p *page) {
	s.setBounds(p.start, p.highWaterMark)
	s.confirmedAt = p.confirmedAt
	f.bounds.put(s.boundsKey(), logBounds{p.start, p.highWaterMark, p.confirmedAt, f.Began})
	switch {
	case !p.isEmpty() && !f.take(s, p):
	case p.isEmpty() || p.next >= p.highWaterMark:
		f.bounds.forgetKnown(s.key) // the next read of the log should get what has come since
		f.awaitMore(s, p.start)
	default:
		f.finishSlot(s) // waiting for min_bytes would only keep the client from the rest
	}
}

// take reports whether the answer had room for the events of a page.
func (f *fetchRequest) take(s *slot, p *page) bool {
	size := f.size + p.size()
	isSlotFull := s.hasEvents() && s.size+p.size() > withOverhead(s.maxBytes)
	switch {
	case isSlotFull, f.size > 0 && size > f.maxBytes:
		f.finishSlot(s)
		return false
	case memoryFor(size) > budget.Allowance && !f.AnswerMemory.TryGrow(memoryFor(size)):
		f.droppedPageBytes = max(f.droppedPageBytes, p.size(), withOverhead(s.maxBytes))
		return false
	}
	f.size = size
	s.take(p)
	f.Meters.FetchedRecords.Add(uint64(p.count))
	return true
}

// awaitMore has a tail wait at the slot's offset. start is the first offset of the log.
func (f *fetchRequest) awaitMore(s *slot, start uint64) {
	if f.Tails.ensure(s, start, f.Call) {
		f.signal() // the next round joins the tail
	} else {
		s.isDone = true
	}
}

// signal makes the request look at its partitions again.
func (f *fetchRequest) signal() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (s *slot) hasEvents() bool { return s.size > 0 }

func (s *slot) take(p *page) {
	if p.pieces != nil {
		s.records = append(s.records, p.pieces...)
		s.memory.Add(p.memory...)
	} else {
		s.records = append(s.records, p.batches)
		s.memory.Add(p.batches)
	}
	s.size += p.size()
	s.offset = p.next
	s.confirmedAt = p.confirmedAt
}

func (s *slot) setBounds(start, end uint64) {
	s.answer.LogStartOffset = int64(start)
	s.answer.HighWatermark = int64(end)
	s.answer.LastStableOffset = int64(end)
}
