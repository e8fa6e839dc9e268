package topiclog

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/tiering"
)

// A reader always asks the leader first, which alone says where the log starts and ends. If the leader's disk has dropped
// the events, the reader's own node takes them from the archive. Whatever goes wrong there is a reason for another attempt,
// and never the end of the log, or a cursor that is lost.

func archiveUnavailable(cause error) error {
	return fmt.Errorf("%w: its archive can't be read: %s", partition.ErrUnavailable, cause.Error())
}

func (c *Client) archives() *tiering.Node { return tiering.Of(c.system) }

// archiveOf returns nil unless this node knows an index of the log.
func (c *Client) archiveOf(key logcopy.Key) *archive.Reader {
	if x := c.archives().IndexOf(key); x != nil {
		return c.archives().Reader(key, x)
	}
	return nil
}

// archiveFor returns the archive to which a leader's answer refers.
func (c *call) archiveFor(answer *logpb.Answer) (*archive.Reader, error) {
	r := c.archiveOf(logcopy.Key(c.route.Key))
	switch {
	case r == nil:
		return nil, archiveUnavailable(archive.ErrNotArchived)
	case r.Index.Err != nil:
		return nil, archiveUnavailable(r.Index.Err)
	case r.Index.Start > answer.Start.GetOffset():
		return nil, fmt.Errorf("%w: its start is moving", partition.ErrUnavailable)
	}
	return r, nil
}

func (c *call) lostAt(next archive.Position, why string, number uint64) *LostError {
	return &LostError{Why: fmt.Sprintf(why, number), Next: c.cursorAt(logpb.MarkOf(topic.Position(next)))}
}

func (c *call) partedAt(at archive.Position) *LostError {
	return c.lostAt(at, "a loss of events was accepted, and the log has gone on differently from offset %d", at.Offset)
}

func (c Cursor) position() archive.Position {
	return archive.Position{Epoch: c.Epoch, Offset: c.Offset}
}

// attemptWithArchive is attempt, and completes an answer that refers to the archive.
func (f *fetch) attemptWithArchive(ctx context.Context) (*logpb.Answer, error) {
	answer, err := f.attempt(ctx)
	if lost, ok := errors.AsType[*LostError](err); ok {
		return nil, f.findParting(ctx, lost)
	}
	if err != nil || answer.ArchivedTo == 0 {
		return answer, err
	}
	r, err := f.archiveFor(answer)
	if err != nil {
		return nil, err
	}
	answer = &logpb.Answer{Start: answer.Start, End: answer.End, At: answer.At, ArchivedTo: answer.ArchivedTo}
	for {
		err := f.readArchive(ctx, r, answer)
		lost, isLost := errors.AsType[*LostError](err)
		if !isLost || f.from != (Cursor{}) {
			return answer, err
		}
		if lost.Next.Offset >= answer.ArchivedTo { // a reader of the oldest event passes over accepted gaps
			f.from = lost.Next
			return f.attemptWithArchive(ctx)
		}
		answer.At = lost.Next.mark()
	}
}

// readArchive adds a page or a gap to an answer.
func (f *fetch) readArchive(ctx context.Context, r *archive.Reader, answer *logpb.Answer) error {
	const accepted = "the next %d of its events were damaged in all copies, and their loss was accepted"
	at := archive.Position(answer.At.Position())
	piece, err := f.archives().Read(ctx, r, at.Offset, tiering.Reading{Until: answer.ArchivedTo, IsHasty: f.defersArchive})
	loss, isLost := errors.AsType[*archive.LossError](err)
	switch gap := r.Index.GapAt(at.Offset); {
	case isLost && gap != nil && gap.IsAccepted:
		next := loss.End
		if gap.End.Offset < next.Offset {
			next = gap.End
		}
		return f.lostAt(next, accepted, next.Offset-at.Offset)
	case isLost:
		from, to := &logpb.Mark{Offset: at.Offset}, logpb.MarkOf(topic.Position(loss.End))
		answer.At, answer.Gap = to, &logpb.Gap{From: &logpb.Place{Mark: from}, To: &logpb.Place{Mark: to}}
		return nil
	case err != nil && f.defersArchive:
		f.isDeferred = true
		return nil
	case err != nil:
		return archiveUnavailable(err)
	}
	switch parted, err := r.Parted(ctx, at, piece); {
	case err != nil:
		return archiveUnavailable(err)
	case parted != nil:
		return f.partedAt(*parted)
	}
	var batches []*logpb.Batch
	for i := range piece.Batches {
		if b := &piece.Batches[i]; b.Count > 0 {
			batches = append(batches, tiering.Packed(b))
		}
	}
	if first := batches[0]; first.Offset > at.Offset {
		return f.lostAt(archive.Position{Epoch: first.Epoch, Offset: first.Offset}, accepted, first.Offset-at.Offset)
	}
	f.borrow()
	f.pageMemory = nil
	answer.Batches, err = replica.PageOf(batches, at.Offset, max(f.share(), f.loan.bytes), f.keepsKafka)
	return err
}

// findParting corrects a leader's verdict on a cursor from before an accepted loss. If its disk starts after the place at
// which the logs have parted, it names its start.
func (f *fetch) findParting(ctx context.Context, lost *LostError) error {
	next := lost.Next
	if f.from.Epoch == 0 || next.Epoch <= f.from.Epoch || next.Offset > f.from.Offset || next.TopicID != f.from.TopicID {
		return lost
	}
	r := f.archiveOf(logcopy.Key(f.route.Key))
	if r == nil || next.Offset <= r.Index.Start || next.Offset > r.Index.End.Offset {
		return lost
	}
	at, err := r.EpochEnd(ctx, f.from.Epoch)
	if err != nil {
		return archiveUnavailable(err)
	}
	return f.partedAt(*at)
}

// seekInArchive continues a search that has ended at the start of the leader's disk.
func (c *call) seekInArchive(ctx context.Context, answer *logpb.Answer, ms int64) (*logpb.Answer, error) {
	r, err := c.archiveFor(answer)
	if err != nil {
		return nil, err
	}
	if r.Index.End.Offset < answer.ArchivedTo {
		return nil, archiveUnavailable(archive.ErrNotArchived)
	}
	at, err := r.Seek(ctx, ms, answer.ArchivedTo)
	switch {
	case err != nil:
		return nil, archiveUnavailable(err)
	case at == nil || at.Offset >= answer.ArchivedTo:
		return answer, nil
	case at.Offset < answer.Start.Offset:
		return &logpb.Answer{At: answer.Start}, nil
	}
	return &logpb.Answer{At: logpb.MarkOf(topic.Position(*at))}, nil
}

// checkInArchive returns a *LostError for the cursor of a trim if that comes from before an accepted loss. The leader
// checks only those that its disk has.
func (c *call) checkInArchive(ctx context.Context, at Cursor) error {
	r := c.archiveOf(logcopy.Key(c.route.Key))
	if r == nil || at.Epoch == 0 || at.Offset <= r.Index.Start || at.Offset >= r.Index.Released {
		return nil
	}
	for _, e := range r.Index.Entries {
		if e.From.Epoch == at.Epoch && e.End.Epoch == at.Epoch && at.Offset <= e.End.Offset {
			return nil
		}
	}
	piece, err := r.At(ctx, at.Offset)
	if _, isLost := errors.AsType[*archive.LossError](err); isLost {
		return nil
	}
	var parted *archive.Position
	if err == nil {
		parted, err = r.Parted(ctx, at.position(), piece)
	}
	switch {
	case err != nil:
		return archiveUnavailable(err)
	case parted != nil:
		return c.partedAt(*parted)
	}
	return nil
}

func (c *call) acceptGapsInArchive(ctx context.Context) error {
	key := logcopy.Key(c.route.Key)
	if c.archives().IndexOf(key) == nil {
		return nil
	}
	return c.archives().Update(ctx, key, archive.Fence{}, func(x *archive.Index) error { x.AcceptGaps(); return nil })
}

// inArchive repeats a search until it succeeds, unless the log has no archive.
func (s *timeSearch) inArchive(ctx context.Context, search func(*archive.Reader) error) error {
	key := logcopy.Key{Topic: s.topic, TopicID: s.topicID, Partition: s.partition}
	if s.client.archives().IndexOf(key) == nil {
		return nil
	}
	_, err := s.client.callFor(ctx, s.topic, s.partition).repeat(ctx, func() (*logpb.Answer, error) {
		if r := s.client.archiveOf(key); r != nil {
			if err := search(r); err != nil {
				return nil, archiveUnavailable(err)
			}
		}
		return nil, nil
	})
	return err
}

// skipInArchive is skip for what the disks may have dropped. isInArchive means that the search has to read there.
func (s *timeSearch) skipInArchive(ctx context.Context, from uint64, ms int64) (next uint64, isInArchive bool, _ error) {
	next = from
	err := s.inArchive(ctx, func(r *archive.Reader) (err error) {
		if from >= r.Index.Released || ms == math.MaxInt64 { // that time only asks the leader for its peak
			next = max(from, r.Index.Released)
			return nil
		}
		next, err = r.SkipOlder(ctx, from, ms)
		isInArchive = next < r.Index.Released
		return err
	})
	return next, isInArchive, err
}

// raiseToArchive spares a search for the highest time all archived records below the highest of them.
func (s *timeSearch) raiseToArchive(ctx context.Context) error {
	return s.inArchive(ctx, func(r *archive.Reader) error {
		if !logsettings.HasRecordsHex(s.topicID) {
			return nil
		}
		latest, err := r.LatestProduced(ctx)
		if err == nil {
			s.least = max(s.least, latest)
		}
		return err
	})
}
