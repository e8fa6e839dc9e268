package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// file collects one backup file, in a task of its [collector].
type file struct {
	*cluster
	partial     bool
	withoutLogs bool
	// withoutArchive saves only what the disks have of each log.
	withoutArchive bool
	// deliver returns once the caller has a part.
	deliver func(context.Context, *Part) error

	sent int // groups[:sent] are in the backup, or are omitted
	// The cuts whose copies wait to be sent. effectCut is nil unless keys exchange messages.
	cursorCut, effectCut *cut

	// The metadata in the backup. They are final once the caller has been sent anything.
	metadata     metadata.State
	metadataRef  *logstore.SnapshotRef
	metadataData []byte

	hasShortLogs bool
	// early is empty, and stopKeeping nil, unless the cluster uses transactions (compaction.go).
	early       earlyLogs
	stopKeeping func()
}

var (
	// errSourceLost means that no byte of a group was sent, so that another replica can take over.
	errSourceLost   = errors.New("the snapshot of a group can't be opened")
	errOutsideOfCut = errors.New("its copy doesn't fit those of the other partitions, because its node failed during " +
		"the backup, keys sent their first messages, or it began its first split: take the backup again")
)

// run passes all parts but the last to the caller.
func (f *file) run(ctx context.Context) error {
	defer func() {
		f.endCuts()
		if f.stopKeeping != nil {
			f.stopKeeping()
		}
	}()
	for {
		if err := f.prepare(ctx); err != nil {
			return err
		}
		err := f.sendGroups(ctx)
		if err == nil {
			f.endCuts()
			return f.sendLogs(ctx)
		}
		if !errors.Is(err, errSourceLost) {
			return err
		}
		if err := f.sleep(ctx, retryInterval); err != nil {
			return err
		}
	}
}

// summary returns the last part of a backup that has succeeded, and whether it is "whole" or "partial".
func (f *file) summary() (last *Part, result string) {
	last = &Part{Done: true, SilentNodes: f.silentNodes()}
	for _, g := range f.groups {
		if g.omitted {
			last.Omitted = append(last.Omitted, g.name)
		}
	}
	if f.hasShortLogs || len(last.Omitted) > 0 {
		return last, "partial"
	}
	return last, "whole"
}

// send passes a part to the caller. The time that the caller takes doesn't count as a stall.
func (f *file) send(ctx context.Context, p *Part) error {
	defer f.noteProgress()
	return f.deliver(ctx, p)
}

// sendGroups passes the groups that are left to the caller.
func (f *file) sendGroups(ctx context.Context) error {
	f.countGroups()
	if err := f.send(ctx, f.progress()); err != nil {
		return err
	}
	for ; f.sent < len(f.groups); f.sent++ {
		var err error
		switch g := f.groups[f.sent]; {
		case g.omitted:
		case g == f.own && f.metadataRef != nil:
			err = f.sendMetadata(ctx)
		default:
			err = f.sendGroup(ctx, g)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *file) sendMetadata(ctx context.Context) error {
	part := &Part{Snapshot: f.metadataRef, Data: f.metadataData, HasLogs: len(f.topicLogs()) > 0}
	part.RefersToArchives = part.HasLogs && f.withoutArchive && len(f.archives.Logs()) > 0
	f.metadataData = nil
	return f.send(ctx, part)
}

func (f *file) sendGroup(ctx context.Context, g *group) error {
	for d := f.newDownload(g); !d.isComplete(); {
		isFirst := d.ref == nil
		data, err := f.fetchPatiently(ctx, d)
		if err != nil {
			return err
		}
		part := &Part{Data: data}
		if isFirst {
			part.Snapshot = d.ref
		}
		if err := f.send(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// fetchPatiently repeats the read of a chunk if no other replica can take over, which is so after the first chunk,
// and for a copy of a cut.
func (f *file) fetchPatiently(ctx context.Context, d *download) ([]byte, error) {
	g := d.group
	for isRetry := false; ; isRetry = true {
		isFirst := d.ref == nil
		data, err := f.fetch(ctx, d)
		if isFirst && err == nil {
			err = f.checkOutsideOfCut(ctx, d)
		}
		if !isRetry { // the time for retries begins with the first failure
			f.noteProgress()
		}
		switch {
		case err == nil:
			return data, nil
		case errors.Is(err, errOutsideOfCut):
			return nil, fmt.Errorf("group %s: %w", g.name, err)
		case isFirst && (g.pinned == nil || f.isStalled()):
			g.source = nil
			g.pinned = nil
			g.unread = append(g.unread, err)
			g.skip++
			return nil, errSourceLost
		case !isFirst && f.isStalled():
			const text = "group %s broke off after %d of %d bytes: %w: take the backup again"
			return nil, fmt.Errorf(text, g.name, d.offset, d.ref.Size, err)
		}
		if err := f.sleep(ctx, retryInterval); err != nil {
			return nil, err
		}
	}
}

// checkOutsideOfCut is called once the source of a group has opened a snapshot.
func (f *file) checkOutsideOfCut(ctx context.Context, d *download) error {
	g := d.group
	if !g.durable || g.pinned != nil {
		return nil
	}
	if g.stage == cursorStage { // this snapshot may be newer than the effects
		return errOutsideOfCut
	}
	info, index, err := replica{f.cluster, g, g.source}.info(ctx, consensus.NewStaleQuery(&durable.GetInfo{}))
	switch {
	case info.GetMessages():
		return errOutsideOfCut
	case info != nil && index < d.ref.Index:
		return fmt.Errorf("the replica on node %d is behind its snapshot", g.source.id)
	}
	return err
}
