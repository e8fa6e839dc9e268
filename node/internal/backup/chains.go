package backup

import (
	"context"
	"errors"
	"fmt"
	"hash/crc64"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// snapshotRounds is how often new groups may appear while the snapshots of others are uploaded, before
// that counts as a failure.
const snapshotRounds = 4

var (
	errLogGone = errors.New("its log was removed before it was uploaded: unless its replicas have just moved, the destination is too slow or budget.log_mib too low")
	dataTable  = crc64.MakeTable(crc64.ECMA)
)

// extendChains gives each group a chain that ends at a cut. The cut comes after all snapshots, so
// that nothing has to be kept for them but the logs. After an error the chains are shorter, but valid.
func (a *attempt) extendChains(ctx context.Context) (*view, error) {
	v, err := a.extendToCut(ctx)
	// What patches cost is known only once they have been read.
	if err == nil && slices.ContainsFunc(v.marks, a.isSlowToReplay) {
		return a.extendToCut(ctx)
	}
	return v, err
}

func (a *attempt) isSlowToReplay(m *mark) bool {
	return !a.renewed[m.name] && a.chains[m.name].SlowToReplay()
}

func (a *attempt) extendToCut(ctx context.Context) (*view, error) {
	for range snapshotRounds {
		v, err := a.look(ctx)
		if err != nil {
			return nil, err
		}
		if due := slices.DeleteFunc(slices.Clone(v.marks), func(m *mark) bool { return a.continues(ctx, m) }); len(due) > 0 {
			if err := a.saveSnapshots(ctx, due); err != nil {
				return nil, err
			}
			continue
		}
		switch err := a.markCursorsFirst(ctx, v); {
		case errors.Is(err, errGroupsChanged):
			continue
		case err != nil:
			return nil, err
		}
		if a.needsCut(ctx, v) {
			if err := a.cutStage(ctx, v, effectStage); err != nil {
				return nil, err
			}
		}
		return v, a.saveLogs(ctx, v)
	}
	return nil, errors.New("new groups appear faster than their snapshots are uploaded")
}

func (a *attempt) cutStage(ctx context.Context, v *view, s stage) error {
	return a.c.cutView(ctx, v, s, a.scheduler.meters.hold)
}

func (a *attempt) look(ctx context.Context) (*view, error) {
	v, previous := &view{}, a.previous
	if err := a.c.findNodes(ctx); err != nil {
		return nil, err
	}
	stamp := func() error {
		v.time = a.c.env.Now()
		v.at = a.c.env.Boot()
		v.elapsed = a.scheduler.elapsedAt(previous, v.at)
		return nil
	}
	if err := a.await(ctx, &cutBegins{job{a.task, stamp}}); err != nil {
		return nil, err
	}
	return v, a.c.fillView(ctx, v)
}

// continues reports whether a group has a chain that is worth extending.
func (a *attempt) continues(ctx context.Context, m *mark) bool {
	chain := a.chains[m.name]
	if chain == nil || chain.End.Index > m.index { // an app may have replaced its group
		return false
	}
	if a.isSlowToReplay(m) {
		return false
	}
	further := int64(m.entryBytes * (m.index - chain.End.Index))
	if a.renewed[m.name] || chain.End.Index == m.index || !chain.Outgrown(further) {
		return true
	}
	return !chain.Outgrown(-idleSlack) && a.isIdle(ctx, m)
}

func (a *attempt) saveSnapshots(ctx context.Context, marks []*mark) error {
	for batch := range slices.Chunk(marks, snapshotsMax) {
		groups := make([]*group, len(batch))
		for i, m := range batch {
			groups[i] = m.group
		}
		a.c.findSources(ctx, groups) // the snapshots before a group without a source are still saved
		for _, m := range batch {
			chain, err := a.saveSnapshot(ctx, m.group)
			if err != nil {
				return fmt.Errorf("group %s: %w", m.name, err)
			}
			a.chains[m.name], a.renewed[m.name] = chain, true
		}
	}
	return nil
}

func (a *attempt) saveSnapshot(ctx context.Context, g *group) (*points.Chain, error) {
	if g.source == nil {
		return nil, g.err
	}
	d, chain := a.c.newDownload(g), &points.Chain{Group: g.name}
	var data []byte
	for !d.isComplete() {
		chunk, err := a.c.fetch(ctx, d)
		if err != nil {
			g.skip++ // another replica is asked first next time
			return nil, err
		}
		data = append(data, chunk...)
		if len(data) >= points.ExtentBytes || d.isComplete() && len(data) > 0 {
			extent, err := a.writer.Add(ctx, g.name, data)
			if err != nil {
				return nil, err
			}
			s := &chain.Snapshot
			s.Extents, s.Checksum, data = append(s.Extents, extent), crc64.Update(s.Checksum, dataTable, data), data[:0]
		}
	}
	if d.ref.Size > 0 && chain.Snapshot.Checksum != d.ref.Checksum {
		return nil, errors.New("its snapshot doesn't have its checksum")
	}
	chain.Snapshot.Index, chain.Snapshot.Term = d.ref.Index, d.ref.Term
	chain.End = points.Position{Index: d.ref.Index, Term: d.ref.Term}
	return chain, nil
}

// saveLogs goes on after a log that is gone, so that one more round replaces all such chains.
func (a *attempt) saveLogs(ctx context.Context, v *view) (gone error) {
	for _, m := range v.marks {
		switch err := a.saveLog(ctx, m, v.held); {
		case errors.Is(err, errLogGone):
			delete(a.chains, m.name)
			gone = fmt.Errorf("group %s: %w", m.name, errLogGone)
		case err != nil:
			return fmt.Errorf("group %s: %w", m.name, err)
		}
	}
	return gone
}

func (a *attempt) saveLog(ctx context.Context, m *mark, held bool) error {
	chain := a.chains[m.name]
	mayWait := held && m.durable && chain.Digest != 0 && m.index-chain.End.Index < idleEntriesMax
	var data []byte
	patched := chain.Patched
	for at := chain.End; at.Index < m.index; {
		chunk, err := a.c.fetchLog(ctx, m, at)
		if err != nil {
			return err
		}
		if mayWait && hasOnlyHolds(chunk, at, m) {
			return nil
		}
		mayWait, chain.Digest = false, 0
		if m.durable {
			patched += patchedBytes(chunk, at)
		}
		last := chunk.GetLast()
		data, at = append(data, chunk.GetData()...), points.Position{Index: last.GetIndex(), Term: last.GetTerm(), Sum: last.GetSum()}
		if len(data) >= points.ExtentBytes || at.Index == m.index {
			extent, err := a.writer.Add(ctx, m.name, data)
			if err != nil {
				return err
			}
			chain.Log, chain.End, chain.Patched, data = append(chain.Log, extent), at, patched, data[:0]
		}
	}
	chain.Digest = m.digest
	return nil
}

// patchedBytes returns the size of the states that a chunk of a durable partition's log has as patches. It is only an
// estimate of work, so it skips what it can't decode.
func patchedBytes(chunk *Chunk, after points.Position) (size int64) {
	entries, _ := points.DecodeEntries(chunk.GetData(), after)
	machine := new(durable.Replica).NewMachine().(stored.Expander)
	for _, e := range entries {
		if logged, err := wire.DecodeEntry(e.GetData()); err == nil {
			size += machine.ExpandedBytes(logged.Command.Value)
		}
	}
	return size
}
