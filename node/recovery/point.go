package recovery

import (
	"bytes"
	"context"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/node/internal/start/statewiring"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// RestorePoint is [Restore] for a point of the backups on a schedule. It is for "rivven-node backup
// restore", which apps get with package node/cli.
func RestorePoint(ctx context.Context, point *points.Reader, t Target) (*NewCluster, error) {
	return restore(ctx, t, restorePoint{point, t.Logs.SkipDamaged})
}

type restorePoint struct {
	*points.Reader
	skipDamaged bool
}

func (point restorePoint) restoreAll(ctx context.Context, st *staging, logs *logcopy.Restore) (*NewCluster, error) {
	if err := point.beginLogs(ctx, logs); err != nil { // a refusal comes before the long download
		return nil, err
	}
	machine := &metadata.Machine{}
	cluster, err := st.readPoint(ctx, point.Reader, machine)
	if err != nil {
		return nil, err
	}
	cluster.Logs, err = point.writeLogs(ctx, logs)
	if err != nil {
		return nil, err
	}
	cluster.TrackedTopics = withoutLogs(cluster.TrackedTopics, cluster.Logs)
	keys, err := laterKeys(ctx, point.Reader, machine.State())
	if err != nil {
		return nil, err
	}
	var saved []Log // including those that another node gets
	for _, l := range point.Logs {
		saved = append(saved, logOf(logcopy.Result{Log: l.Log}))
	}
	return cluster, st.amendMetadata(machine.State(), cluster, append(keys, laterStarts(machine.State(), saved)...))
}

// readPoint writes the snapshot and the log of each group, which its replica applies when it starts. The
// metadata are needed here, so they are applied at once.
func (st *staging) readPoint(ctx context.Context, point *points.Reader, machine *metadata.Machine) (*NewCluster, error) {
	replayed, err := statewiring.Replay(ctx, point, point.Chains[0], machine, nil)
	if err != nil {
		return nil, err
	}
	if err := st.addReplayed(replayed); err != nil {
		return nil, err
	}
	state := machine.State()
	if err := st.continueAfter(state.Node(st.target.NodeID).GetGeneration()); err != nil {
		return nil, err
	}
	cluster, err := st.writeIdentity(point.Voters)
	if err != nil {
		return nil, err
	}
	for _, chain := range point.Chains[1:] {
		if err := st.addChain(ctx, point, chain); err != nil {
			return nil, err
		}
		cluster.Groups = append(cluster.Groups, chain.Group)
	}
	cluster.Gaps = Gaps{Missing: statewiring.MissingInPoint(point, state), SilentNodes: point.SilentNodes, TrackedTopics: trackedTopics(state)}
	cluster.Unconfirmed = unconfirmedIn(state)
	return cluster, nil
}

func (st *staging) addReplayed(r *applier.Replayer) error {
	var data bytes.Buffer
	ref, err := checkpoint.WriteSnapshot(&data, r.At(), r)
	if err != nil {
		return err
	}
	return st.addSnapshot(ref, &data)
}

// addChain makes changes of the membership empty entries, because the group has members of its own.
func (st *staging) addChain(ctx context.Context, point *points.Reader, chain *points.Chain) error {
	if err := st.addSnapshot(chain.Ref(), point.Snapshot(ctx, chain)); err != nil {
		return err
	}
	if err := st.write(st.groups[len(st.groups)-1]); err != nil {
		return err
	}
	for entries, err := range point.Log(ctx, chain) {
		if err != nil {
			return err
		}
		entries, _ = members.WithoutChanges(entries)
		last := entries[len(entries)-1]
		hard := &raftpb.HardState{Term: new(last.GetTerm()), Vote: new(uint64(0)), Commit: new(last.GetIndex())}
		if err := st.write(logstore.GroupWrite{Group: chain.Group, Entries: entries, HardState: hard}); err != nil {
			return fmt.Errorf("write the log of group %s: %w", chain.Group, err)
		}
	}
	return nil
}
