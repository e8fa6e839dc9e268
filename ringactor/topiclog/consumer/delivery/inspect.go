package delivery

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/logcalls"
)

// measureTimeout is how long [Store.Measure] waits for a log.
const measureTimeout = 2 * time.Second

// Queue is a queue as operators see it.
type Queue struct {
	Name     string
	Settings []Setting
	// Partitions has all partitions of the queue's topics, in order.
	Partitions []Partition
	// deletedTopics are those in which the queue has progress, but that no longer exist.
	deletedTopics []string
	topicCount    int
}

// Partition is a queue's progress in one partition.
type Partition struct {
	Key topic.Key
	// HasBegun is false until a worker has asked for the partition. Its lag counts all of its records meanwhile.
	HasBegun bool
	// Offset is the offset of the first unfinished record, or of the next one.
	Offset uint64
	// Lag counts the unfinished records. It is nil unless [Store.Measure] has reached the log.
	Lag *uint64
	inspection.QueueFigures

	progress *pb.Progress
	// isYounger means that the partition was created after the queue had subscribed, so all its records are the queue's.
	isYounger bool
}

// Read returns a queue without its lags. One that doesn't exist has neither settings nor partitions.
func (st *Store) Read(ctx context.Context, name string) (*Queue, error) {
	states, err := st.states(ctx, headKey(name))
	if err != nil {
		return nil, err
	}
	var head *pb.Head
	var topics []string
	byKey := map[string]*pb.Progress{}
	for _, s := range states {
		head = cmp.Or(head, s.State.Head)
		if _, topic, _ := parseKey(s.Key); topic != "" {
			byKey[s.Key] = s.State.Progress
			topics = append(topics, topic)
		}
	}
	subscriptions := map[string]*pb.Subscription{}
	for _, s := range head.GetTopics() {
		subscriptions[s.Topic] = s
		topics = append(topics, s.Topic)
	}
	slices.Sort(topics)
	topics = slices.Compact(topics)
	q := &Queue{Name: name, Settings: settingsOf(head), topicCount: len(topics)}
	nowMs := actors.EnvOf(st.system.Root).Now().UnixMilli()
	for _, topicName := range topics {
		if err := logcalls.Refresh(ctx, st.system, topicName); err != nil {
			return nil, err
		}
		t, _ := st.view.Partition(topicName, 0)
		if !t.GetTracked() {
			q.deletedTopics = append(q.deletedTopics, topicName)
			continue
		}
		key := topic.Key{Topic: topicName, TopicID: hex.EncodeToString(t.Id)}
		for ; key.Partition < t.Partitions; key.Partition++ {
			p := partitionOf(key, byKey[partitionKey(name, topicName, key.Partition)], nowMs)
			p.isYounger = isYounger(key, subscriptions[topicName])
			q.Partitions = append(q.Partitions, p)
		}
	}
	return q, nil
}

// isYounger reports whether a partition was created after a subscription, which may be nil.
func isYounger(key topic.Key, first *pb.Subscription) bool {
	return first != nil && (first.TopicId != key.TopicID || key.Partition >= first.Partitions)
}

func partitionOf(key topic.Key, p *pb.Progress, nowMs int64) Partition {
	if p.GetTopicId() != key.TopicID {
		return Partition{Key: key}
	}
	out := Partition{Key: key, HasBegun: true, Offset: firstUnfinished(p), progress: p}
	out.QueueFigures = inspection.QueueFigures{Dead: p.Dead, Lost: p.Lost, Stopped: p.Stopped, CopyFailure: p.CopyFailure}
	for _, s := range p.Open {
		if s.Holder != 0 && s.UntilMs > nowMs {
			out.Locked += sizeOf(s)
		}
	}
	if p.Dead > 0 {
		out.FirstDead = &p.FirstDead
	}
	if p.Dead >= MaxDead && out.Stopped == "" {
		out.Stopped = fmt.Sprintf("it has %d dead records, and takes no new ones until you retry or drop them", p.Dead)
	}
	return out
}

// Measure adds the lags and the ages of the oldest records, as far as the logs answer. It also counts the records that
// the logs have removed as lost, and stores that, because a queue may have no worker that would notice.
func (st *Store) Measure(ctx context.Context, logs *topiclog.Client, q *Queue) error {
	return st.measure(ctx, logs, q, false)
}

// measure may use bounds that are a moment old if it takesHints. That spares each leader a round trip to its followers.
func (st *Store) measure(ctx context.Context, logs *topiclog.Client, q *Queue, takesHints bool) error {
	measured := slices.Clone(q.Partitions) // calls may outlive an error
	questions := make([]topiclog.BoundsQuestion, len(measured))
	for i := range measured {
		questions[i] = topiclog.BoundsQuestion{Key: measured[i].Key, TakesHint: takesHints}
	}
	known := topiclog.RawOf(logs).AskLeaders(ctx, questions)
	err := logcalls.ForEach(ctx, st, len(measured), measureTimeout, func(ctx context.Context, i int) error {
		p := &measured[i]
		start, end, isKnown := known[i].Cursors()
		if _, record := st.view.Partition(p.Key.Topic, p.Key.Partition); !isKnown && record.GetLeader() != 0 {
			var err error
			start, end, err = logs.Bounds(ctx, p.Key.Topic, p.Key.Partition)
			isKnown = err == nil && end.TopicID == p.Key.TopicID
		}
		if isKnown {
			st.countLosses(ctx, logs, q.Name, p, start.Offset)
			p.measure(ctx, logs, start, end)
		}
		return nil
	})
	if err == nil {
		q.Partitions = measured
	}
	return err
}

func (p *Partition) readAt(ctx context.Context, logs *topiclog.Client, at topiclog.Cursor) (topiclog.Page, error) {
	how := kafkabatch.Reading{MaxBytes: 1, WantsAll: true}
	page, _, err := topiclog.RawOf(logs).Fetch(ctx, p.Key.Topic, p.Key.Partition, at, how)
	return page, err
}

// countLosses tells a partition's key of the records below the start of its log, and applies the same to p. It ignores
// the errors of these requests, because the next measurement repeats them.
func (st *Store) countLosses(ctx context.Context, logs *topiclog.Client, queue string, p *Partition, start uint64) {
	hasLostDead := p.FirstDead != nil && *p.FirstDead < start
	if !p.HasBegun && !p.isYounger || p.Offset >= start && !hasLostDead {
		return
	}
	key, id := partitionKey(queue, p.Key.Topic, p.Key.Partition), p.Key.TopicID
	local := &partition{Progress: &pb.Progress{TopicId: id, Next: &pb.Position{}}, now: actors.EnvOf(st.system.Root).Now().UnixMilli()}
	if p.HasBegun {
		local.Progress = proto.CloneOf(p.progress)
	}
	if next := cursorOf(id, local.Next); next.Offset < start && local.Stopped == "" {
		_, err := p.readAt(ctx, logs, next)
		if lost, ok := errors.AsType[*topiclog.LostError](err); ok && lost.Next.TopicID == id && lost.Next.Offset > next.Offset {
			if !p.HasBegun {
				_, _ = st.request(ctx, key, &pb.Move{TopicId: id, To: positionOf(next), OnlyBegins: true})
			}
			gap := &pb.Break{TopicId: id, At: positionOf(next), Resumes: positionOf(lost.Next), Outcome: pb.Outcome_OUTCOME_LOST}
			_, _ = st.request(ctx, key, gap)
			local.crossBreak(gap)
		}
	}
	local.loseOpen(start)
	if !local.isChanged && !hasLostDead {
		return
	}
	answer, _ := st.request(ctx, key, &pb.Decide{TopicId: id, Outcome: pb.Outcome_OUTCOME_LOST, Below: start})
	if expired := min(answer.GetNumber(), local.Dead); expired > 0 {
		local.Dead -= expired
		local.Lost += expired
		local.FirstDead = start // a lower bound
	}
	*p = partitionOf(p.Key, local.Progress, local.now)
}

func (p *Partition) measure(ctx context.Context, logs *topiclog.Client, start, end topiclog.Cursor) {
	next := cursorOf(p.Key.TopicID, p.progress.GetNext())
	// Without workers, nobody else would notice that the log has gone back in time.
	if p.HasBegun && p.progress.Stopped == "" && (next.Epoch != end.Epoch || next.Offset > end.Offset) {
		_, err := p.readAt(ctx, logs, next)
		if lost, ok := errors.AsType[*topiclog.LostError](err); ok && lost.Next.Offset < next.Offset {
			p.Stopped = whyStopped(p.progress, lost.Next.Offset)
		}
	}
	lag := countOpen(p.progress) + end.Offset - min(max(next.Offset, start.Offset), end.Offset)
	p.Lag = &lag
	if lag == 0 {
		return
	}
	page, _ := p.readAt(ctx, logs, topiclog.Cursor{TopicID: p.Key.TopicID, Offset: max(p.Offset, start.Offset)}) // the age is optional
	if len(page.Events) > 0 {
		p.Oldest = page.Events[0].Time.UTC()
	}
}

// Totals sums up some partitions.
type Totals struct {
	// Lag counts the unfinished records where that is known, and Unknown the other partitions.
	Lag     uint64
	Unknown int
	// Failing counts the partitions that are stopped.
	Failing int
	inspection.QueueFigures
}

// Sum returns the totals of some partitions. Its texts are those of the first partition that has one.
func Sum(partitions []Partition) (t Totals) {
	for i := range partitions {
		p := &partitions[i]
		if p.Lag == nil {
			t.Unknown++
		} else {
			t.Lag += *p.Lag
		}
		t.Locked += p.Locked
		t.Dead += p.Dead
		t.Lost += p.Lost
		if !p.Oldest.IsZero() && (t.Oldest.IsZero() || p.Oldest.Before(t.Oldest)) {
			t.Oldest = p.Oldest
		}
		if p.Stopped != "" {
			t.Failing++
			t.Stopped = cmp.Or(t.Stopped, fmt.Sprintf("%s/%d: %s", p.Key.Topic, p.Key.Partition, p.Stopped))
		}
		t.CopyFailure = cmp.Or(t.CopyFailure, p.CopyFailure)
	}
	return t
}

// Review returns a measured queue, and does its upkeep. If the queue nears its limit of topics, it forgets the deleted
// ones. Otherwise it keeps them, since a deletion can be undone.
func (st *Store) Review(ctx context.Context, logs *topiclog.Client, name string) (*Queue, error) {
	q, err := st.Read(ctx, name)
	if err == nil {
		err = st.measure(ctx, logs, q, true)
	}
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(q.deletedTopics) && q.topicCount > MaxTopics/2 && err == nil; i++ {
		err = st.Forget(ctx, name, q.deletedTopics[i])
	}
	return q, nil
}
