package logcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// Store is a storage of logs that can take them from a backup.
type Store interface {
	// OpenFolder returns the logs of a stopped node. It first deletes those of a restore that was interrupted.
	OpenFolder(ctx context.Context, node uint64, dataDir string) (Folder, error)
}

// Folder is where one node keeps logs. Different logs can be used concurrently.
type Folder interface {
	// Path returns "" in a simulation.
	Path() string
	// Had reports whether the folder contained a copy of a log when it was opened.
	Had(key Key) bool
	// Open opens a copy, or creates one with an id. An empty copy is marked as unfinished, and no node uses the folder
	// while it contains such a mark.
	Open(ctx context.Context, key Key, id uint64) (Copy, error)
	// Commit removes the marks, and Abort also deletes the marked copies.
	Commit(ctx context.Context) error
	Abort(ctx context.Context) error
}

// Copy is an open log. Its changes are durable when they return.
type Copy interface {
	End() Position
	// EpochEnd returns the end of the last batch whose epoch is at most epoch, or the log's start if there is none.
	EpochEnd(ctx context.Context, epoch uint64) (Position, error)
	// Reset removes all batches, and lets the log start at a position.
	Reset(ctx context.Context, start Position) error
	// Append also accepts the gaps among the batches.
	Append(ctx context.Context, batches []Batch) error
	// RaiseFloor hides the events before an offset from readers, if the copy has that offset.
	RaiseFloor(ctx context.Context, offset uint64) error
	Close() error
}

// Result describes a log of a backup, and what a restore has done with it.
type Result struct {
	Log
	Folder string
	// Survived means that the node still had a copy. It has at most gained batches at its end.
	Survived bool
}

// Restore writes logs on a stopped node. Call Begin, then Write for each log that it Writes, and End in any case.
type Restore struct {
	Selection
	// StoreOf returns nil if the program doesn't know where the logs of a topic belong.
	StoreOf func(topic string) Store
	Node    uint64
	DataDir string
	// Seed is random, so that the copies get ids that no earlier ones had.
	Seed string

	byTopic map[string]Folder
	folders []Folder
}

// Begin makes sure that the wanted logs of a backup have a folder with enough room.
func (r *Restore) Begin(ctx context.Context, logs []Log) error {
	if err := r.checkAgainst(logs); err != nil {
		return err
	}
	r.byTopic = map[string]Folder{}
	byStore := map[Store]Folder{}
	for _, l := range logs {
		if !r.Wants(l.Key) || r.byTopic[l.Topic] != nil {
			continue
		}
		store := r.StoreOf(l.Topic)
		if store == nil && l.End == (Position{}) { // there is nothing to write, as with a topic that the app stores itself
			continue
		}
		if store == nil {
			return fmt.Errorf("the backup has the logs of topic %.249q, and this program doesn't know their folder: "+
				"use the app's program, or set logs.topics and logs.dir, or leave the logs out with --without-logs '*'", l.Topic)
		}
		if byStore[store] == nil {
			folder, err := store.OpenFolder(ctx, r.Node, r.DataDir)
			if err != nil {
				return err
			}
			byStore[store] = folder
			r.folders = append(r.folders, folder)
		}
		r.byTopic[l.Topic] = byStore[store]
	}
	return r.checkRoom(logs)
}

// Writes reports whether a log is selected, and has got a folder in Begin.
func (r *Restore) Writes(k Key) bool { return r.byTopic[k.Topic] != nil && r.Wants(k) }

func (r *Restore) checkRoom(logs []Log) error {
	const filesOfALog = 16 << 10 // its state and its tables of writers take whole blocks
	byFolder := map[Folder]int64{}
	for _, l := range logs {
		if folder := r.byTopic[l.Topic]; r.Writes(l.Key) && !folder.Had(l.Key) {
			byFolder[folder] += l.Bytes + filesOfALog
		}
	}
	needed := map[string]int64{}
	for _, folder := range r.folders {
		if folder.Path() == "" {
			continue
		}
		v, isKnown := filesystem.VolumeOf(folder.Path())
		needed[v.ID] += byFolder[folder]
		if free := max(v.Free-room.Margin(v.Size), 0); isKnown && needed[v.ID] > free {
			return fmt.Errorf("the logs need %d MiB in %s, which has room for %d MiB: leave some out with --without-logs, and write those on other nodes with --only-logs",
				needed[v.ID]>>20+1, folder.Path(), free>>20)
		}
	}
	return nil
}

// Write stores one log. It doesn't read the pieces if the node's own copy reaches as far. It is safe for concurrent use.
func (r *Restore) Write(ctx context.Context, l Log, pieces iter.Seq2[Piece, error]) (Result, error) {
	folder := r.byTopic[l.Topic]
	c, err := folder.Open(ctx, l.Key, xxhash.Sum64String(fmt.Sprint(r.Seed, l.TopicID, l.Partition))|1)
	if err != nil {
		return Result{}, fmt.Errorf("%v: %w", l.Key, err)
	}
	result := Result{Log: l, Folder: folder.Path(), Survived: c.End() != Position{}}
	switch {
	case !result.Survived:
		err = fill(ctx, c, l.Start, l.Floor, pieces)
	case c.End().Before(l.End):
		err = extend(ctx, c, l.Start, pieces)
	default:
		err = checkContains(ctx, c, l)
	}
	if end := c.End(); end.Offset < l.End.Offset && end.Before(l.End) { // a gap needs a batch after it
		result.End = end
		result.Missing += l.End.Offset - end.Offset
		result.Short = cmp.Or(l.Short, "its last objects are lost")
	}
	if err := errors.Join(err, c.Close()); err != nil {
		return Result{}, fmt.Errorf("%v: %w", l.Key, err)
	}
	return result, nil
}

func fill(ctx context.Context, c Copy, start Position, floor uint64, pieces iter.Seq2[Piece, error]) error {
	if start != c.End() {
		if err := c.Reset(ctx, start); err != nil {
			return err
		}
	}
	for piece, err := range pieces {
		if err == nil && piece.From != c.End() {
			floor = 0 // its batch was removed during the backup
			err = c.Reset(ctx, piece.From)
		}
		if err == nil {
			err = c.Append(ctx, piece.Batches)
		}
		if err != nil {
			return err
		}
	}
	return c.RaiseFloor(ctx, floor)
}

// extend lets a surviving copy catch up. It never deletes events, because they may exist nowhere else.
func extend(ctx context.Context, c Copy, start Position, pieces iter.Seq2[Piece, error]) error {
	misfit := fmt.Errorf("this node has an older copy, which ends at offset %d and can't be continued from the backup: "+
		"move its files away, or leave the log out with --without-logs and write it on another node with --only-logs", c.End().Offset)
	if c.End().Before(start) {
		return misfit
	}
	for piece, err := range pieces {
		if err != nil {
			return err
		}
		if !c.End().Before(piece.End()) {
			continue
		}
		rest := piece.After(c.End())
		if rest.From != c.End() {
			return misfit
		}
		if err := c.Append(ctx, rest.Batches); err != nil {
			return err
		}
	}
	return nil
}

// checkContains fails if a newer copy has gone on without some of the backup's events, as it does after an accepted
// loss. That copy would lead, so the events would stay lost. Damage in the copy is left to its node.
func checkContains(ctx context.Context, c Copy, l Log) error {
	own, err := c.EpochEnd(ctx, l.End.Epoch)
	if from := max(own.Offset, l.Start.Offset); err == nil && from < l.End.Offset {
		return fmt.Errorf("this node has a newer copy, which has gone on without the backup's events from offset %d up to %d: to get those "+
			"instead of the later ones, move the log's files away on all nodes; to keep the copy, leave the log out with --without-logs", from, l.End.Offset)
	}
	return nil
}

// End keeps the new copies if failure is nil. Otherwise it deletes them, and returns failure.
func (r *Restore) End(ctx context.Context, failure error) error {
	ctx = context.WithoutCancel(ctx)
	for _, folder := range r.folders {
		if failure == nil {
			failure = folder.Commit(ctx)
		} else {
			failure = errors.Join(failure, folder.Abort(ctx))
		}
	}
	return failure
}
