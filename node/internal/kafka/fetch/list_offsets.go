package fetch

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// These stand for the bounds of a log, in place of a time or an offset.
	latest, earliest = -1, -2
	// highest asks for the record with the highest time.
	highest = -3
	// seekTimeout is long, because the first search in a log from an older release reads it. It is below the clients' 30 seconds.
	seekTimeout = 25 * time.Second
)

// ListOffsets serves versions 1 to 7.
//
// Kafka returns a partition's start offset, its high-water mark, or the first record whose timestamp isn't before a given one
// (KIP-79). Version 7 can also ask for the record with the highest timestamp (KIP-734). With read_committed, the log
// ends before the first record of an open transaction, also for those searches.
//
// We do the same. We also answer a partition that is named twice, which Kafka refuses, and leader epochs are -1.
func (h *Handlers) ListOffsets(c *wire.Call, r *kmsg.ListOffsetsRequest, out *kmsg.ListOffsetsResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, readTimeout)
	defer cancel()
	seeking, stop := context.WithTimeout(c.Ctx, seekTimeout)
	defer stop()
	var queries []offsetQuery
	for _, t := range r.Topics {
		lookup := cluster.Lookup{Topics: h.Topics, Name: t.Topic}
		if c.IsRedirecting() {
			lookup.Err = errcode.ErrRedirected
		} else if !c.MayDescribeTopic(t.Topic) {
			lookup.Err = c.Forbid(kerr.TopicAuthorizationFailed, t.Topic)
		}
		answers := make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))
		out.Topics = append(out.Topics, kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: answers})
		for i, p := range t.Partitions {
			info, err := lookup.Find(ctx, p.Partition)
			answer := &answers[i]
			*answer = kmsg.ListOffsetsResponseTopicPartition{
				Partition: p.Partition, ErrorCode: errcode.Of(err, kerr.NotLeaderForPartition), Timestamp: records.NoTimestamp, Offset: -1, LeaderEpoch: records.NoEpoch,
			}
			if err == nil {
				queries = append(queries, offsetQuery{key: info.Key(p.Partition), millis: p.Timestamp, answer: answer})
			}
		}
	}
	wantsAll := r.IsolationLevel == readUncommitted
	queries, known := h.answerAtOnce(ctx, queries, wantsAll)
	var stableEnd stableEndFinder
	if !wantsAll {
		stableEnd = topiclog.RawOf(h.Logs).StableEnds(known...)
	}
	var jobs []func()
	for _, q := range queries {
		ctx := ctx
		if q.isSearch() {
			ctx = seeking
		}
		jobs = append(jobs, func() {
			err := h.findOffset(ctx, c, q.key, q.millis, stableEnd, q.answer)
			q.answer.ErrorCode = errcode.Of(err, kerr.NotLeaderForPartition)
		})
	}
	c.RunAll(jobs)
}

// An offsetQuery is one partition of a ListOffsets request.
type offsetQuery struct {
	key    topic.Key
	millis int64
	answer *kmsg.ListOffsetsResponseTopicPartition
}

func (q offsetQuery) isSearch() bool { return q.millis != latest && q.millis != earliest }

// answerAtOnce answers the queries for bounds with one request to each leader. It returns the queries that need more,
// and what the leaders have said.
func (h *Handlers) answerAtOnce(
	ctx context.Context, queries []offsetQuery, wantsAll bool,
) (rest []offsetQuery, known []topiclog.LeaderBounds) {
	var asked []offsetQuery
	var questions []topiclog.BoundsQuestion
	for _, q := range queries {
		if q.isSearch() || h.Topics.HasNoLeader(q.key) {
			rest = append(rest, q)
			continue
		}
		asked = append(asked, q)
		questions = append(questions, topiclog.BoundsQuestion{Key: q.key, ForStableEnd: q.millis == latest && !wantsAll})
	}
	known = topiclog.RawOf(h.Logs).AskLeaders(ctx, questions)
	for i, q := range asked {
		switch start, end, ok := known[i].Offsets(); {
		case !ok || questions[i].ForStableEnd:
			rest = append(rest, q)
		case q.millis == earliest:
			q.answer.Offset = int64(start)
		default:
			q.answer.Offset = int64(end)
		}
	}
	return rest, known
}

// stableEndFinder is nil for a client that wants all records.
type stableEndFinder func(ctx context.Context, topic string, partition uint32) (topiclog.Cursor, error)

// findOffset goes by the times that consumers see. It leaves the answer as it is if no event is that late.
func (h *Handlers) findOffset(ctx context.Context, c *wire.Call, key topic.Key, millis int64, stableEnd stableEndFinder,
	answer *kmsg.ListOffsetsResponseTopicPartition,
) error {
	if h.Topics.HasNoLeader(key) {
		return kerr.NotLeaderForPartition
	}
	logs := topiclog.RawOf(h.Logs)
	if millis == latest && stableEnd != nil {
		end, err := stableEnd(ctx, key.Topic, key.Partition)
		if err == nil {
			answer.Offset = int64(end.Offset)
		}
		return err
	}
	if millis == latest || millis == earliest {
		start, end, err := h.Logs.Bounds(ctx, key.Topic, key.Partition)
		if millis == earliest {
			end = start
		}
		if err == nil {
			answer.Offset = int64(end.Offset)
		}
		return err
	}
	if millis == highest && c.Version >= 7 {
		millis = kafkabatch.HighestTime
	} else if millis < 0 {
		return kerr.UnsupportedVersion
	}
	found, err := logs.FindTime(ctx, key.Topic, key.Partition, millis)
	if err != nil || found == nil {
		return err
	}
	if stableEnd != nil {
		if end, err := stableEnd(ctx, key.Topic, key.Partition); err != nil || found.Offset >= end.Offset {
			return err
		}
	}
	answer.Offset, answer.Timestamp = int64(found.Offset), found.Millis
	return nil
}
