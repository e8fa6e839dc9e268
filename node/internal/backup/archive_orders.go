package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// archiveOrderTimeout limits an order, and describeTime the part of it in which leaders are asked.
const archiveOrderTimeout, describeTime = time.Minute, 2 * time.Second

// GetArchives asks for an [Archives]. Local message.
type GetArchives struct{}

// Archives answers [GetArchives].
type Archives struct {
	client.Archives
	Err error
}

// ResumeArchive lets the disks drop events again after a loss. The answer is a [Noted]. Local message.
type ResumeArchive struct{ AcceptsMissing bool }

// AdoptArchive takes over the archives that a restored cluster has inherited. The answer is a [Noted]. Local message.
type AdoptArchive struct{}

func (s *service) serveArchives(ctx actor.Context, order any) {
	c, sender, destination := newPublicCluster(ctx, s.cfg), ctx.Sender(), s.cfg.Schedule.Destination(ctx.ActorSystem())
	actors.Go(ctx, archiveOrderTimeout, func(ctx context.Context) {
		var err error = &client.Error{Code: client.CodeRefused, Message: "this node runs no topics"}
		if c.cfg.HoldsMetadata {
			err = c.catchUp(ctx)
		}
		switch m := order.(type) {
		case *GetArchives:
			answer := &Archives{Err: err}
			if err == nil {
				answer.Archives = c.describeArchives(ctx)
			}
			c.system.Root.Send(sender, answer)
			return
		case *ResumeArchive:
			if err == nil {
				err = c.archives.Resume(ctx, m.AcceptsMissing)
			}
		case *AdoptArchive:
			if err == nil {
				_, err = c.archives.Adopt(ctx, destination, c.env.Now())
			}
		}
		if errors.Is(err, archive.ErrRefused) {
			err = &client.Error{Code: client.CodeRefused, Message: err.Error()}
		}
		c.system.Root.Send(sender, &Noted{err})
	})
}

func (c *cluster) describeArchives(ctx context.Context) client.Archives {
	state, logs := c.archives.State(), c.archives.Logs()
	all := client.Archives{
		Topics:        []client.ArchivedTopic{},
		Paused:        cmp.Or(state.Pause, state.Rule),
		Loss:          state.Loss,
		BorrowedBytes: state.Check.BorrowedBytes,
		Adopted:       state.Adopted,
	}
	if state.Check.Ended != 0 {
		all.Checked = time.Unix(state.Check.Ended, 0).UTC()
	}
	lives := make([]*liveLog, len(logs))
	for i, l := range logs {
		lives[i] = &liveLog{Log: logcopy.Log{Key: l.Key}, hasEnd: !c.archives.HasTopic(l.Key)}
	}
	if len(logs) > 0 {
		r := c.newLogReader()
		r.askForEnds(ctx, lives, c.env.Boot()+describeTime)
	}
	for i, l := range logs {
		if i == 0 || l.TopicID != logs[i-1].TopicID {
			all.Topics = append(all.Topics, client.ArchivedTopic{Topic: l.Key.Topic, TopicID: l.TopicID, Deleted: !c.archives.HasTopic(l.Key)})
		}
		t := &all.Topics[len(all.Topics)-1]
		t.Partitions++
		t.LocalBytes += lives[i].Bytes
		t.PendingBytes += lives[i].UnarchivedBytes
		t.ArchivedBytes += l.Bytes()
		t.UnreleasedBytes += l.UnreleasedBytes()
		if !lives[i].hasEnd {
			t.Unanswered++
		}
		for _, g := range l.OpenGaps() {
			t.LostEvents += g.End.Offset - max(g.From, l.Start)
			t.Damaged = slices.Compact(append(t.Damaged, l.Partition))
		}
	}
	slices.SortStableFunc(all.Topics, func(a, b client.ArchivedTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	return all
}
