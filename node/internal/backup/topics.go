package backup

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// This file has what files and restore points share for the logs of topics.
//
// A cursor or an actor knows only of events that were acknowledged. So a backup asks where the logs end once the copies
// of all groups are fixed, and saves each log up to there. Nothing has to pause for that.

// endsAtOnce is the number of logs that are asked for their ends at the same time.
const endsAtOnce = 32

// maxOvertaken keeps a slow backup of a compacted log from growing for ever.
const maxOvertaken = 8

// appendLogs adds the logs of a topic to a list, unless the topic stores nothing or has opted out.
func appendLogs(keys []logcopy.Key, t *metadata.Topic) []logcopy.Key {
	if !t.GetTracked() || !logcopy.IsWanted(t.SettingsMap()) {
		return keys
	}
	id := hex.EncodeToString(t.GetId())
	for partition := range t.GetPartitions() {
		keys = append(keys, logcopy.Key{Topic: t.GetName(), TopicID: id, Partition: partition})
	}
	return keys
}

// readTopics returns the logs that belong in a backup.
func (c *cluster) readTopics(ctx context.Context) (keys []logcopy.Key, _ error) {
	for after := ""; ; {
		request := &metadata.ListTopics{After: after}
		page, _, err := query[*metadata.TopicList](ctx, c, c.self.replica(c.own), request, c.timeout)
		if err != nil {
			return nil, fmt.Errorf("read the topics: %w", err)
		}
		for _, t := range page.GetTopics() {
			keys = appendLogs(keys, t.GetTopic())
			after = t.GetTopic().GetName()
		}
		if !page.GetMore() {
			return keys, nil
		}
	}
}

// deletions finds out whether the topics of failed logs have been deleted. It asks the metadata's majority.
type deletions struct {
	c       *cluster
	byTopic map[string]bool // by id: whether the topic is known to be deleted
}

// explain reports whether a log has failed because its topic no longer exists. In doubt, the topic exists.
func (d *deletions) explain(ctx context.Context, l *liveLog) bool {
	if l.err == nil {
		return false
	}
	if isDeleted := d.byTopic[l.TopicID]; isDeleted || !l.isHopeless() {
		return isDeleted
	}
	found, _, err := query[*metadata.TopicView](ctx, d.c, d.c.self.replica(d.c.own), &metadata.GetTopic{Name: l.Topic}, d.c.timeout)
	isReplaced := err == nil && hex.EncodeToString(found.GetTopic().GetId()) != l.TopicID
	d.byTopic[l.TopicID] = isReplaced || isRefusedAs(err, metadata.ReasonNotFound)
	return d.byTopic[l.TopicID]
}

func (c *cluster) newDeletions() *deletions { return &deletions{c: c, byTopic: map[string]bool{}} }

// liveLog is what a backup has learned about a log in the cluster.
type liveLog struct {
	logcopy.Log // only its key until hasEnd is set
	hasEnd      bool
	// err is the last failure.
	err error
	// overtaken counts how often the cleaner has made the backup begin the log again.
	overtaken int
}

func (l *liveLog) isHopeless() bool { return errors.Is(l.err, logcopy.ErrLasting) }

func (l *liveLog) isAwaited() bool { return !l.hasEnd && !l.isHopeless() }

// logReader reads logs for one backup. Its methods block.
type logReader struct {
	logcopy.Source
	system *actor.ActorSystem
	env    actors.Env
}

// askForEnds asks once for each end that is still unknown, but begins no request after a time of Env.Boot.
func (r *logReader) askForEnds(ctx context.Context, logs []*liveLog, until time.Duration) {
	unknown := slices.DeleteFunc(slices.Clone(logs), func(l *liveLog) bool { return l.hasEnd || l.isHopeless() })
	for batch := range slices.Chunk(unknown, endsAtOnce) {
		var answers []func() (logcopy.Log, error)
		for _, l := range batch {
			if r.env.Boot() < until {
				answers = append(answers, live.Ahead(r.system, func() (logcopy.Log, error) { return r.Describe(ctx, l.Key) }))
			}
		}
		for i, wait := range answers {
			described, err := wait()
			batch[i].err = err
			if err == nil {
				batch[i].Log = described
				batch[i].hasEnd = true
			}
		}
	}
}

// followCleaner is called when a read has begun at the log's start instead of where it was asked to. If a compacted log has
// been cleaned since its end was asked for, its older records now lie beyond that end.
func (r *logReader) followCleaner(ctx context.Context, l *liveLog, start logcopy.Position) error {
	if !l.IsCompacted || start == l.Start {
		return nil
	}
	l.overtaken++
	if l.overtaken > maxOvertaken {
		return fmt.Errorf("%w: it is cleaned more often than it can be copied", logcopy.ErrLasting)
	}
	described, err := r.Describe(ctx, l.Key)
	if err == nil {
		l.Log = described
	}
	return err
}

// mayRetry pauses, and reports whether another try can begin before a time of Env.Boot.
func (r *logReader) mayRetry(ctx context.Context, until time.Duration) bool {
	return r.env.Boot()+retryInterval < until && live.Sleep(ctx, r.system, retryInterval) == nil
}
