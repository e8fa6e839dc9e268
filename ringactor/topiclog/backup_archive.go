package topiclog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/tiering"
)

// UseArchive is for package node, and apps don't need it. It gives a node that starts the destination of its archive.
func UseArchive(system *actor.ActorSystem, d archive.Destination) {
	tiering.Of(system).Use(d, func() tiering.Logs { return backupSource{newClient(system)} })
}

// ArchivesOf is for backups, and apps don't need it.
func ArchivesOf(system *actor.ActorSystem) *archive.Catalog { return &tiering.Of(system).Catalog }

// StableEnd implements [tiering.Logs].
func (s backupSource) StableEnd(ctx context.Context, key logcopy.Key) (uint64, error) {
	end, err := RawOf(s.client).StableEnds()(ctx, key.Topic, key.Partition)
	return end.Offset, err
}

// WholeBackupSource is for backups, and apps don't need it. Unlike [BackupSource], it includes the logs' archives.
func WholeBackupSource(system *actor.ActorSystem) logcopy.Source {
	return wholeSource{backupSource{newClient(system)}}
}

// wholeSource makes a log look as if the disks had dropped nothing.
type wholeSource struct{ backupSource }

// Describe implements [logcopy.Source].
func (s wholeSource) Describe(ctx context.Context, key logcopy.Key) (logcopy.Log, error) {
	l, err := s.backupSource.Describe(ctx, key)
	r := s.client.archiveOf(key)
	if err != nil || r == nil || r.Index.Start >= l.Start.Offset {
		return l, err
	}
	first, err := s.Read(ctx, key, logcopy.Position{}, l.End)
	l.Start, l.Floor = first.From, r.Index.Start
	l.Bytes = max(r.Index.Bytes()+l.UnarchivedBytes, l.Bytes)
	return l, err
}

// Read implements [logcopy.Source].
func (s wholeSource) Read(ctx context.Context, key logcopy.Key, after, through logcopy.Position) (logcopy.Piece, error) {
	r := s.client.archiveOf(key)
	if r == nil || max(after.Offset, r.Index.Start) >= r.Index.Released {
		piece, err := s.backupSource.Read(ctx, key, after, through)
		r = s.client.archiveOf(key)
		if err != nil || r == nil || piece.From.Offset <= max(after.Offset, r.Index.Start) {
			return piece, err
		}
	}
	offset := max(after.Offset, r.Index.Start)
	piece, err := s.client.archives().Read(ctx, r, offset, tiering.Reading{Until: r.Index.Released})
	if loss, isLost := errors.AsType[*archive.LossError](err); isLost {
		if gap := r.Index.GapAt(offset); gap == nil || !gap.IsAccepted {
			return piece, fmt.Errorf("%w: %w", logcopy.ErrLasting, err)
		}
		return s.readAfterGap(ctx, key, after, through, loss)
	}
	if err != nil {
		return piece, archiveUnavailable(err)
	}
	piece = piece.After(after)
	if i := slices.IndexFunc(piece.Batches, func(b logcopy.Batch) bool { return !b.End().Before(through) }); i >= 0 {
		piece.Batches = piece.Batches[:i+1]
	}
	return piece, nil
}

// readAfterGap turns a loss that was accepted in the archive into one on the disks.
func (s wholeSource) readAfterGap(
	ctx context.Context, key logcopy.Key, after, through logcopy.Position, loss *archive.LossError,
) (logcopy.Piece, error) {
	const leastSkip = 4 << 10
	piece, err := s.Read(ctx, key, loss.End, through)
	if err != nil || after == (logcopy.Position{}) || piece.From != loss.End {
		return piece, err
	}
	if len(piece.Batches) == 0 {
		return piece, fmt.Errorf("%w: it ends in an accepted gap, until another event is appended", logcopy.ErrLasting)
	}
	piece.From, piece.Batches = after, slices.Clone(piece.Batches)
	piece.Batches[0].Skip += max(loss.Bytes, leastSkip)
	return piece, nil
}
