package backup

import (
	"context"
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A point refers to the archives of logs through their indexes, which are a part of its metadata. It saves such a log only
// from where the index ended before the cut. Once the point is finished, the disks may drop the log up to there
// (archive_release.go). So each point has an index that reaches the start of its log, and a restore has no hole:
//
//	before the cut   the index ends at 800
//	in the point     it ends at 800 or later, and the log has the events from 800 on
//	after the point  the disks may start at 800, and every later point has an index that reaches there
//
// The sections up to 800 were uploaded before the ledger was cut too, so that knows the fates of all their transactions.

// archiveCut is what an attempt knows of the indexes around its cut.
type archiveCut struct {
	// before has the indexes as they were before the cut, and after as they were after it.
	before, after map[logcopy.Key]*archive.Index
	// wanted is the request for a point that this one meets, or 0.
	wanted uint64
}

func indexesOf(c *archive.Catalog) map[logcopy.Key]*archive.Index {
	indexes := map[logcopy.Key]*archive.Index{}
	for _, l := range c.Logs() {
		if !l.IsPurged && l.Err == nil {
			indexes[l.Key] = l.Index
		}
	}
	return indexes
}

// known returns an index all of whose entries the point has, or nil. That of another cluster will be cut back.
func (k *archiveCut) known(key logcopy.Key, owner string) *archive.Index {
	before, after := k.before[key], k.after[key]
	if before == nil || after == nil || before.Generation != after.Generation || before.Owner != owner {
		return nil
	}
	return before
}

// cutWithArchives is extendChains, and looks at the indexes before and after.
func (a *attempt) cutWithArchives(ctx context.Context) (*view, error) {
	a.archives = archiveCut{wanted: a.c.archives.PointWanted()}
	a.archives.before = indexesOf(a.c.archives)
	cut, err := a.extendChains(ctx)
	if err == nil && a.hasArchives() {
		err = a.c.awaitMetadata(ctx, cut.marks[0].index)
		a.archives.after = indexesOf(a.c.archives)
	}
	return cut, err
}

func (a *attempt) hasArchives() bool {
	for _, l := range a.logs {
		if l.Archive != nil {
			return true
		}
	}
	return len(a.c.archives.Logs()) > 0
}

// awaitMetadata waits until the node's copy of the metadata has reached a log index.
func (c *cluster) awaitMetadata(ctx context.Context, index uint64) error {
	for pause := time.Millisecond; c.archives.Index() < index; pause *= 2 {
		if pause > 4*answerTimeout {
			return errors.New("this node's copy of the metadata lags")
		}
		if err := c.sleep(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

// catchUp waits until that copy has all changes from before the call.
func (c *cluster) catchUp(ctx context.Context) error {
	_, index, err := query[*metadata.NodeList](ctx, c, c.self.replica(c.own), &metadata.ListNodes{}, c.timeout)
	if err != nil {
		return err
	}
	return c.awaitMetadata(ctx, index)
}

// continueAfterArchive makes a saved log fit the index in this point.
func (a *attempt) continueAfterArchive(saved *points.Log) {
	after := a.archives.after[saved.Key]
	if saved.Archive != nil && (after == nil || after.Generation != saved.Archive.Generation) {
		saved.Reset(logcopy.Position{}) // the index may no longer reach its start
	}
	if x := a.archives.known(saved.Key, a.note.Series); x != nil && saved.End.Before(x.End) {
		saved.Reset(x.End)
	}
}

// afterArchives is a source whose logs start where the point's indexes end.
type afterArchives struct {
	logcopy.Source
	cut   *archiveCut
	owner string
}

func (s afterArchives) Describe(ctx context.Context, key logcopy.Key) (logcopy.Log, error) {
	l, err := s.Source.Describe(ctx, key)
	if x := s.cut.known(key, s.owner); x != nil && l.Start.Before(x.End) && !l.End.Before(x.End) {
		l.Start = x.End
	}
	return l, err
}

// noteArchives follows the upload of the logs, and describes their indexes in the manifest.
func (a *attempt) noteArchives(ctx context.Context) error {
	if !a.hasArchives() {
		return nil
	}
	if err := a.c.catchUp(ctx); err != nil {
		return err
	}
	for _, l := range a.logs {
		now := a.c.archives.IndexOf(l.Key)
		l.Archive = nil
		if now == nil {
			continue
		}
		l.Archive = &logcopy.Archive{Removed: now.Start}
		if before := a.archives.before[l.Key]; before != nil {
			l.Archive.Start, l.Archive.Generation = before.Start, before.Generation
		}
		if now.DeletedAt == 0 {
			continue
		}
		// The topic was adopted again, so this point needs its objects.
		err := a.c.archives.Update(ctx, l.Key, archive.Fence{}, func(x *archive.Index) error { x.DeletedAt = 0; return nil })
		if err != nil {
			return err
		}
	}
	return nil
}
