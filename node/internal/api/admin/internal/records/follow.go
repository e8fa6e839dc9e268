package records

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// obstacle is why a forward read stands still in one partition, while it goes on in the others.
type obstacle uint8

const (
	noObstacle obstacle = iota
	openRecord
	lostRecord
	noAnswer
	lastObstacle = noAnswer
)

var obstacleTexts = map[obstacle]string{
	openRecord: "the record's transaction is open",
	lostRecord: "the record's transaction is lost, and an operator must decide it",
	noAnswer:   "it doesn't answer",
}

var obstacleOfFate = map[ledger.Fate]obstacle{ledger.Open: openRecord, ledger.Lost: lostRecord}

// waiting describes the partitions that stand still.
func (c *cursor) waiting() (all []client.SkippedRecords) {
	for _, p := range c.parts {
		if p.waitsFor == noObstacle {
			continue
		}
		note := client.SkippedRecords{
			Partition:   p.partition,
			Unavailable: p.waitsFor == noAnswer,
			Waiting:     true,
			From:        p.from,
			To:          p.from,
			Why:         obstacleTexts[p.waitsFor],
		}
		if note.Unavailable && p.fault != nil {
			note.Why = p.fault.Error()
		}
		all = append(all, note)
	}
	return all
}

// place returns where a forward read stands.
func (p *part) place(t Topic) topiclog.Cursor {
	return topiclog.Cursor{TopicID: t.ID, Epoch: p.epoch, Offset: p.from}
}

// moveTo sets the place of a forward read.
func (p *part) moveTo(at topiclog.Cursor) {
	p.from = at.Offset
	p.epoch = at.Epoch
	p.to = max(p.to, p.from)
}

// divergence returns an error's LostError if it says that records before a place no longer exist. After other losses,
// such as a trim, the log goes on at a higher offset.
func divergence(err error, at topiclog.Cursor) *topiclog.LostError {
	lost, ok := errors.AsType[*topiclog.LostError](err)
	if !ok || lost.Next.TopicID != at.TopicID || lost.Next.Offset > at.Offset || lost.Next == at {
		return nil
	}
	return lost
}

// goBack moves a forward read to where the log has gone on with other records.
func (p *part) goBack(lost *topiclog.LostError) client.SkippedRecords {
	note := client.SkippedRecords{Partition: p.partition, Replaced: true, From: lost.Next.Offset, To: p.from}
	note.Why = lost.Why
	p.moveTo(lost.Next)
	return note
}

// follow extends a cursor that has reached its end, and waits if there is nothing new. It returns what accepted losses
// have replaced.
func (s *Service) follow(ctx, patience context.Context, t Topic, c *cursor,
	wait time.Duration) ([]client.SkippedRecords, error) {
	user := fairshare.UserOf(ctx)
	if !s.followers.TryAdd(maxFollowers, user, 1) {
		return nil, fail(client.CodeBusy,
			"%d requests are following logs already: try again, or ask another node", maxFollowers)
	}
	defer s.followers.Add(user, -1)
	replaced, err := s.extend(ctx, t, c)
	hasNews := slices.ContainsFunc(c.parts, func(p part) bool { return p.remaining() > 0 && p.waitsFor == noObstacle })
	if err != nil || hasNews || len(replaced) > 0 {
		return replaced, err
	}
	// Half of the request's time must be left to read what has come.
	s.awaitRecords(patience, t, c, min(wait, live.Remaining(ctx, 2*wait)/2))
	return s.extend(ctx, t, c)
}

// extend moves the ends of a forward cursor to those of the logs, and adds the partitions that the topic has gained. A
// partition that doesn't answer keeps its place, so nothing is missed. It is an error only if none answers.
func (s *Service) extend(ctx context.Context, t Topic, c *cursor) ([]client.SkippedRecords, error) {
	for ; c.partitions != 0 && c.partitions < t.Partitions; c.partitions++ {
		c.parts = append(c.parts, part{partition: c.partitions, rank: unknownRank})
	}
	before := c.remaining()
	notes := make([]client.SkippedRecords, len(c.parts))
	faults := forEach(ctx, len(c.parts), func(ctx context.Context, i int) error {
		p := &c.parts[i]
		if p.fault == nil { // a request has no time to wait for a partition twice
			notes[i], p.fault = s.extendPart(ctx, t, p)
		}
		if p.fault != nil {
			p.waitsFor = noAnswer
			p.to = p.from
		} else if p.waitsFor == noAnswer || p.remaining() == 0 {
			p.waitsFor = noObstacle
		}
		return p.fault
	})
	c.total += c.remaining() - before
	if !slices.Contains(faults, nil) {
		return nil, faults[0]
	}
	return slices.DeleteFunc(notes, func(note client.SkippedRecords) bool { return !note.Replaced }), nil
}

// extendPart returns a note if it has found an accepted loss.
//
// Say that a follower stands at offset 10 in epoch 1, and that epoch 2 goes on from 5. If the log has grown beyond 10,
// the next fetch reports that. If it ends at 8, nothing would be fetched, so the place must be checked here.
func (s *Service) extendPart(ctx context.Context, t Topic, p *part) (note client.SkippedRecords, _ error) {
	_, end, err := s.logs.Bounds(ctx, t.Name, p.partition)
	if err != nil {
		return note, err
	}
	if end.Offset < p.from || end.Offset == p.from && end.Epoch != p.epoch {
		_, _, err := s.logs.Inspect(ctx, t.Name, p.partition, p.place(t), 1)
		if lost := divergence(err, p.place(t)); lost != nil {
			note = p.goBack(lost)
		} else if err != nil {
			return note, err
		}
	}
	if end.Offset <= p.from { // a cleaning can move the end back too
		p.moveTo(end)
	}
	p.to = end.Offset
	return note, nil
}

// awaitRecords returns when the read can go on in some partition, or when ctx ends.
func (s *Service) awaitRecords(ctx context.Context, t Topic, c *cursor, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var waiting sync.WaitGroup
	for _, p := range c.parts {
		// The least page will do, because it is thrown away. So a follower holds no records while it waits for its turn.
		how := kafkabatch.Reading{MaxBytes: 1, Wait: wait, KeepsBatches: true}
		how.WantsAll = p.waitsFor != openRecord && p.waitsFor != lostRecord
		waiting.Go(func() {
			found, _, err := s.logs.Fetch(ctx, t.Name, p.partition, p.place(t), how)
			if err == nil && found.Next.Offset > p.from || divergence(err, p.place(t)) != nil {
				cancel()
			}
		})
	}
	<-ctx.Done() // also if all have failed, or the caller would ask again at once
	waiting.Wait()
}
