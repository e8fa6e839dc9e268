package topiclog

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// maxQuestionsTime limits [Raw.AskLeaders], because the other partitions wait for the slowest.
const maxQuestionsTime = time.Second

// BoundsQuestion asks for the bounds of a log. Apps don't need it.
type BoundsQuestion struct {
	Key topic.Key
	// TakesHint spares the leader the round trip to its followers, by which it makes sure that it still leads.
	TakesHint bool
	// ForStableEnd makes the answer fit for [Raw.StableEnds], and overrides TakesHint.
	ForStableEnd bool
}

// LeaderBounds is a leader's answer to a [BoundsQuestion]. The zero value stands for no answer. Apps don't need it.
type LeaderBounds struct {
	question BoundsQuestion
	bounds   *logpb.Bounds
}

// IsZero reports whether the leader hasn't answered.
func (b LeaderBounds) IsZero() bool { return b.bounds == nil }

// Offsets returns those of [Client.Bounds]. ok is false without an answer, and also for a compacted log, whose readers
// see other bounds than its replicas.
func (b LeaderBounds) Offsets() (start, end uint64, ok bool) {
	if b.IsZero() || logsettings.IsCompactedHex(b.question.Key.TopicID) {
		return 0, 0, false
	}
	return b.bounds.Start.GetOffset(), b.bounds.End.GetOffset(), true
}

// Cursors is like Offsets, but returns the cursors of [Client.Bounds].
func (b LeaderBounds) Cursors() (start, end Cursor, ok bool) {
	if _, _, ok := b.Offsets(); !ok {
		return Cursor{}, Cursor{}, false
	}
	return cursorIn(b.question.Key, b.bounds.Start), cursorIn(b.question.Key, b.bounds.End), true
}

// Covers reports whether the leader has said that it stores a committed event at an offset.
func (b LeaderBounds) Covers(offset uint64) bool {
	return b.bounds.GetStart().GetOffset() <= offset && offset < b.bounds.GetEnd().GetOffset()
}

// AskLeaders asks about many logs in one round trip, with one request to each leader for up to 1,024 of them.
//
// It makes a single attempt, and takes at most a second, or three quarters of the time that ctx has left. The result
// has an element for each question. That is zero if anything has kept the leader from answering, such as an election,
// a cut link or an older release. The caller then uses the methods for one partition, which retry and report errors.
func (k Raw) AskLeaders(ctx context.Context, questions []BoundsQuestion) []LeaderBounds {
	c, all := k.client, make([]LeaderBounds, len(questions))
	if len(questions) == 0 || ctx.Err() != nil || c.ready() != nil {
		return all
	}
	limit := min(live.Remaining(ctx, 2*maxQuestionsTime)/4*3, maxQuestionsTime)
	batches := c.groupByLeader(questions)
	if len(batches) == 0 {
		return all
	}
	ask := &exchange.AskAll{Timeout: limit}
	for _, b := range batches {
		request := &logpb.Request{Questions: b.questions}
		// The leader gives a slow partition up early enough for the answers of the others to arrive.
		to := c.node.AddressDirectly(b.route, request, limit/3*2)
		ask.Requests = append(ask.Requests, exchange.Addressed{To: to, Request: request})
	}
	res, _ := c.node.Life.Ask(ctx, c.node.Exchange, ask, 2*limit)
	answers, _ := res.(exchange.Answers)
	for i, result := range answers {
		b := batches[i]
		answer, _ := c.node.AnswerOf(b.route.Record.Leader, result.Answer, result.Err)
		if len(answer.GetBounds()) != len(b.indexes) {
			continue
		}
		for j, bounds := range answer.Bounds {
			if bounds.GetEnd() != nil {
				all[b.indexes[j]] = LeaderBounds{questions[b.indexes[j]], bounds}
			}
		}
	}
	return all
}

// A questionBatch goes to the leader of its route. indexes has the places of its questions in the caller's list.
type questionBatch struct {
	route     dispatch.Route
	questions []*logpb.Question
	indexes   []int
}

// groupByLeader leaves out the logs whose leaders are unknown, cut off, or too old.
func (c *Client) groupByLeader(questions []BoundsQuestion) (batches []*questionBatch) {
	open := map[uint64]*questionBatch{}
	for i, q := range questions {
		r, err := c.node.Find(dispatch.Name{Topic: q.Key.Topic, Partition: q.Key.Partition}, false)
		if err != nil || r.Key != q.Key {
			continue
		}
		leader := r.Record.Leader
		b := open[leader]
		if b == nil || len(b.indexes) == exchange.MaxQuestions {
			if r.Table.State.Node(leader).GetFeatureLevel() < featurelevel.ManyBounds || c.node.IsCut(leader) {
				continue
			}
			b = &questionBatch{route: r}
			open[leader] = b
			batches = append(batches, b)
		}
		b.indexes = append(b.indexes, i)
		b.questions = append(b.questions, &logpb.Question{
			TopicId:        q.Key.TopicID,
			Partition:      q.Key.Partition,
			Hint:           q.TakesHint,
			WantsUndecided: q.ForStableEnd,
		})
	}
	return batches
}

// FollowsHere reports whether this node has an in-sync replica of a log that another node leads.
func (k Raw) FollowsHere(key topic.Key) bool {
	if k.client.err != nil {
		return false
	}
	_, p := k.client.node.View.Partition(key.Topic, key.Partition)
	own := k.client.node.View.Table().Node
	return p.GetLeader() != own && slices.Contains(p.GetIsr(), own)
}

// FetchWithin is Fetch for a caller who already has the leader's bounds, which may be zero. Where those suffice, it
// doesn't ask the leader again, and the page's End is theirs.
func (k Raw) FetchWithin(
	ctx context.Context, known LeaderBounds, key topic.Key, offset uint64, how kafkabatch.Reading,
) (Page, []kafkabatch.Stored, error) {
	n := dispatch.Name{Topic: key.Topic, Partition: key.Partition}
	return k.client.fetchPage(ctx, n, Cursor{TopicID: key.TopicID, Offset: offset}, how, known)
}

// useKnownBounds returns the answer that the leader's bounds allow without another question, or nil. It uses them up,
// so a second attempt asks the leader.
//
// Say that the leader has reported the bounds 100 and 500. A read from 300 goes straight to this node's replica, which
// serves the events below 500 if it has them all. A read from 500 that doesn't wait gets an empty page. Only the leader
// can judge any other offset, or a cursor from an earlier epoch.
func (f *fetch) useKnownBounds(ctx context.Context) *logpb.Answer {
	known, r := f.known, f.route
	f.known = LeaderBounds{}
	start, end := known.bounds.GetStart(), known.bounds.GetEnd()
	switch {
	case known.question.Key != r.Key, end.GetEpoch() != r.Record.GetLeaderEpoch():
		return nil
	case f.from.Epoch != 0 && f.from.Epoch != end.GetEpoch():
		return nil
	case f.from.Offset == end.GetOffset() && f.waitUntil <= f.node.Env.Boot():
		return &logpb.Answer{Start: start, End: end, At: f.from.mark()}
	case known.Covers(f.from.Offset) && RawOf(f.Client).FollowsHere(r.Key):
		return f.askCopy(ctx, r.Table.Node, nil, end)
	}
	return nil
}
