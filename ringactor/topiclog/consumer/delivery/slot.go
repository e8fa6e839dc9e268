package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

const (
	never = time.Duration(math.MaxInt64)
	// failurePause follows a failed request or read of a slot.
	failurePause = 200 * time.Millisecond
	logInterval  = 10 * time.Second
)

// slot is what a node knows about one partition of a queue. All of it is a hint, because only the key decides who gets
// a record. A wrong hint costs a step that takes nothing, and the answer to that step corrects it.
type slot struct {
	*queue
	key     topic.Key
	members int
	leader  uint64

	// status is nil until the key has answered. statusAt is the value of Dispatcher.answers at that moment.
	status   *pb.Status
	statusAt uint64
	// dueAt is when an open record can be taken, and suspectDueAt the same for a suspect.
	dueAt, suspectDueAt time.Duration
	// isStale means that the key may have changed in a way that this node can't foresee.
	isStale, isLoading bool

	buffer buffer
	// end is where the log ended at the last read.
	end     uint64
	reading *reading
	// claimed counts the buffered records that steps are about to take, and isDueClaimed says that one is about to take
	// those that are due. Both keep the polls of a node from competing.
	claimed      int
	isDueClaimed bool

	isCopying bool
	copyAt    time.Duration

	pausedUntil         time.Duration
	isActive, isDropped bool
}

// reading is a read of a slot's log that is under way. At the end of the log it waits for the next record.
type reading struct {
	from       topiclog.Cursor
	isOnDemand bool
	cancel     func()
}

func compareKeys(a, b topic.Key) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.TopicID, b.TopicID))
}

func (s *slot) next() topiclog.Cursor { return cursorOf(s.key.TopicID, s.status.GetNext()) }

func (s *slot) isUsable(now time.Duration) bool {
	return s.status != nil && !s.isDropped && now >= s.pausedUntil
}

// freshCount returns how many buffered records a further step could take.
func (s *slot) freshCount() int {
	return max(min(len(s.buffer.events), int(s.status.GetRoom()))-s.claimed, 0)
}

// hasFresh is also true if the buffer has only holes, which a step has to pass.
func (s *slot) hasFresh() bool {
	return s.freshCount() > 0 || s.claimed == 0 && s.status.GetRoom() > 0 && !s.buffer.isEmpty()
}

// isDue is false without a leader, because the records couldn't be read.
func (s *slot) isDue(now time.Duration, allowsSuspect bool) bool {
	return !s.isDueClaimed && s.leader != 0 && (s.dueAt <= now || allowsSuspect && s.suspectDueAt <= now)
}

// needsRead reports whether the buffer has fewer unclaimed records than wanted, although the log has more.
func (s *slot) needsRead(wanted int) bool {
	return s.reading == nil && s.status.GetRoom() > 0 && s.end > s.buffer.to.Offset &&
		len(s.buffer.events)-s.claimed < wanted
}

func (s *slot) hasDeadLetters() bool {
	return s.rules.DeadLetters.Topic != "" && s.status.GetDead() > 0
}

func (s *slot) isIdle() bool {
	return s.status != nil && !s.isStale && s.status.Open == 0 && !s.hasDeadLetters() &&
		s.reading != nil && s.buffer.isEmpty() && s.end <= s.buffer.to.Offset
}

func (s *slot) hasMissed(n *pb.Notice) bool {
	isNewer := n.Version == 0 || n.Version > s.status.GetVersion()
	return n.Partition == s.key.Partition && n.Topic == s.key.Topic && isNewer
}

func (s *slot) stopReading() {
	if s.reading != nil {
		s.reading.cancel()
		s.reading = nil
	}
}

func (q *queue) drop(s *slot) {
	s.stopReading()
	q.dropBuffer(s)
	s.isDropped = true
	delete(q.slots, s.key)
}

func (q *queue) reload(s *slot) {
	s.isStale = true
	q.advance(s)
}

// advance follows each change of a slot. It starts the tasks that the slot needs, and wakes members.
func (q *queue) advance(s *slot) {
	now := q.env.Boot()
	if s.isDropped {
		return
	}
	if s.hasDeadLetters() && !s.isCopying && now >= s.copyAt {
		q.startCopy(s)
	}
	if s.members == 0 && !s.isCopying {
		q.drop(s)
		return
	}
	if (s.status == nil || s.isStale) && !s.isLoading && now >= s.pausedUntil {
		q.startLoad(s)
	}
	if s.reading != nil && s.reading.from != s.buffer.to {
		s.stopReading()
	}
	isAtEnd := s.end <= s.buffer.to.Offset && s.buffer.bytes < minPageBytes
	if s.reading == nil && isAtEnd && s.isUsable(now) && !s.status.IsStopped {
		q.startRead(s, minPageBytes, false)
	}
	if !s.isActive && !s.isIdle() {
		s.isActive = true
		q.active = append(q.active, s)
	}
	q.wakeFor(s)
}

// setStatus takes the status from an answer, whose request was sent when Dispatcher.answers was askedAt. Concurrent steps
// are answered in any order, so a lower version counts only if its request came after the last answer.
func (q *queue) setStatus(s *slot, status *pb.Status, askedAt uint64) {
	if askedAt < s.statusAt && status.GetVersion() < s.status.GetVersion() {
		return
	}
	q.answers++
	s.status, s.statusAt = status, q.answers
	s.dueAt, s.suspectDueAt = never, never
	now := q.env.Boot()
	if status != nil && status.DueInMs != nil {
		s.dueAt = now + time.Duration(*status.DueInMs)*time.Millisecond
	}
	if status != nil && status.SuspectDueInMs != nil {
		s.suspectDueAt = now + time.Duration(*status.SuspectDueInMs)*time.Millisecond
	}
	q.trimBuffer(s)
}

func (q *queue) pause(s *slot, err error) {
	now := q.env.Boot()
	s.pausedUntil = now + failurePause
	if count := q.logged.Add(now, logInterval); count > 0 {
		q.system.Log().Warn("a queue can't hand out records, and tries again", zap.String("kind", q.store.kind.Name),
			zap.String("topic", s.key.Topic), zap.Uint32("partition", s.key.Partition),
			zap.Int("failures", count), zap.Error(err))
	}
}

// startLoad reads a slot's status, and begins the partition if the queue has no progress there.
func (q *queue) startLoad(s *slot) {
	s.isLoading = true
	s.isStale = false
	askedAt, isFirst, start := q.answers, s.status == nil, q.rules.Start
	look := &pb.Step{TopicId: s.key.TopicID, Rules: q.stepRules}
	q.start(requestTimeout, func(ctx context.Context) {
		answer, err := q.ask(ctx, s.key, look)
		if err == nil && answer.Status == nil {
			answer, err = q.begin(ctx, s.key, start, look)
		}
		var end topiclog.Cursor
		if err == nil && isFirst {
			_, end, err = q.logs.Bounds(ctx, s.key.Topic, s.key.Partition)
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		s.isLoading = false
		switch {
		case s.isDropped:
		case err != nil:
			s.isStale = true
			q.pause(s, err)
		default:
			s.end = max(s.end, end.Offset)
			q.setStatus(s, answer.Status, askedAt)
		}
		q.advance(s)
	})
}

func (q *queue) ask(ctx context.Context, key topic.Key, message request) (*pb.Answer, error) {
	return q.store.request(ctx, partitionKey(q.name, key.Topic, key.Partition), message)
}

// begin stores where a partition starts. Otherwise a queue that starts at the end of its log would skip the records that
// arrive while no worker runs. It returns the answer to look.
func (q *queue) begin(ctx context.Context, key topic.Key, start Start, look *pb.Step) (*pb.Answer, error) {
	first, err := q.store.subscribe(ctx, q.name, key.Topic)
	if err != nil {
		return nil, err
	}
	if isYounger(key, first) {
		start = Start{}
	}
	at, err := start.locate(ctx, q.logs, key, q.env.Now())
	if err == nil && at.TopicID != key.TopicID {
		err = fmt.Errorf("%w: the topic has been deleted", ringactor.ErrNotFound)
	}
	if err == nil {
		_, err = q.ask(ctx, key, &pb.Move{TopicId: key.TopicID, To: positionOf(at), OnlyBegins: true})
	}
	if err != nil {
		return nil, err
	}
	return q.ask(ctx, key, look)
}

// startRead reads the records after a slot's buffer.
func (q *queue) startRead(s *slot, bytes int, isOnDemand bool) {
	r := &reading{from: s.buffer.to, isOnDemand: isOnDemand}
	how := kafkabatch.Reading{MaxBytes: bytes, Wait: never, WantsAll: q.rules.WantsAll}
	if isOnDemand { // an empty page corrects the end, as when an open transaction comes next
		how.Wait = 0
	}
	s.reading = r
	r.cancel = q.start(0, func(ctx context.Context) {
		page, _, err := topiclog.RawOf(q.logs).Fetch(ctx, s.key.Topic, s.key.Partition, r.from, how)
		lost, isLost := errors.AsType[*topiclog.LostError](err)
		if isLost {
			err = q.reportBreak(ctx, s.key, r.from, lost)
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		if s.reading != r {
			return
		}
		s.stopReading()
		if isOnDemand {
			q.demandUntil = 0
		}
		switch {
		case isLost && err == nil: // the key ignores a break after the buffer, so the next read begins at its cursor
			q.dropBuffer(s)
			s.status = nil
		case err != nil:
			q.pause(s, err)
		default:
			s.end = max(page.End.Offset, page.Next.Offset)
			q.fillBuffer(s, page)
		}
		q.advance(s)
	})
}

// reportBreak tells a partition's key that its log can't be continued at a cursor.
func (q *queue) reportBreak(ctx context.Context, key topic.Key, at topiclog.Cursor, lost *topiclog.LostError) error {
	if lost.Next.TopicID != key.TopicID || lost.Next.Offset == at.Offset { // the topic is gone, or its log has just grown
		return lost
	}
	outcome, err := q.outcomeOfLoss(ctx, key, at.Offset, lost)
	if err == nil {
		message := &pb.Break{TopicId: key.TopicID, At: positionOf(at), Resumes: positionOf(lost.Next), Outcome: outcome}
		_, err = q.ask(ctx, key, message)
	}
	return err
}

// outcomeOfLoss tells a record that is malformed, and should stay listed, from those that the log has given up.
func (d *Dispatcher) outcomeOfLoss(
	ctx context.Context, key topic.Key, offset uint64, lost *topiclog.LostError,
) (pb.Outcome, error) {
	if lost.Next.Offset != offset+1 {
		return pb.Outcome_OUTCOME_LOST, nil
	}
	start, _, err := d.logs.Bounds(ctx, key.Topic, key.Partition)
	if start.Offset > offset {
		return pb.Outcome_OUTCOME_LOST, err
	}
	return pb.Outcome_OUTCOME_UNREADABLE, err
}
