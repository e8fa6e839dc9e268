package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/destructive"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// RemoveGroup stops this node's replica of an app's own group and removes its log and snapshots. It also removes the data of a group
// that no longer runs here. If ctx ends first, call it again to continue.
//
// A replica that loses its vote while other voters still count on it could let the group lose acknowledged writes. So the replica must
// have been removed from the group (consensus.ChangeMembership) or be its only voter. Otherwise RemoveGroup returns a
// [*StillVoterError] and changes nothing. Don't make the replica a voter again while RemoveGroup runs.
//
// If the group has other members, the node keeps a record of the removal: a replica that is started again waits until the leader adds
// it, whatever its Peers say. To remove a group from all nodes, see [Node.ForceRemoveGroup].
func (n *Node) RemoveGroup(ctx context.Context, group string) error {
	if err := n.checkAppGroup(group); err != nil {
		return err
	}
	goesOn, err := n.checkNotVoting(ctx, group)
	if err != nil {
		return err
	}
	left := !slices.Contains(logstore.GroupsWithState(n.Store().Reader), group) // removed by an earlier call
	err = n.removeReplica(ctx, group, goesOn || left)
	destructive.LogCall(ctx, n.System(), destructive.Line{Operation: "node.Node.RemoveGroup", Target: group}, err)
	return err
}

// ForceRemoveGroup does the same as RemoveGroup without checking that the replica has no vote. Use it to remove a group from all nodes if its
// name won't be used again. If the group continues on other nodes with this replica as a voter, acknowledged writes may be lost.
func (n *Node) ForceRemoveGroup(ctx context.Context, group string) error {
	if err := n.checkAppGroup(group); err != nil {
		return err
	}
	err := n.removeReplica(ctx, group, false)
	destructive.LogCall(ctx, n.System(), destructive.Line{Operation: "node.Node.ForceRemoveGroup", Target: group}, err)
	return err
}

func (n *Node) checkAppGroup(group string) error {
	if group == n.opts.group {
		return fmt.Errorf("group %s is the node's own: stop the node instead", group)
	}
	g, ok := partition.ParseGroup(group)
	if ok && slices.ContainsFunc(n.opts.kinds, func(k ringactor.Kind) bool { return k.Name == g.Kind }) {
		return fmt.Errorf("group %s is a partition of kind %q: drain the node or delete the kind instead", group, g.Kind)
	}
	return nil
}

// removeReplica removes a group's log and snapshots. With keepVote the replica's term and vote stay, from which a later start knows
// that the group exists elsewhere.
func (n *Node) removeReplica(ctx context.Context, group string, keepVote bool) error {
	pid := n.system.NewLocalPID(actors.RaftName(group))
	if _, runs := n.system.ProcessRegistry.GetLocal(pid.Id); runs {
		if err := n.system.Root.StopFuture(pid).Wait(); err != nil {
			return fmt.Errorf("stop group %s: %w", group, err)
		}
	}
	store := n.Store()
	if _, err := live.Ask(ctx, n.System(), store.Writer, &logstore.Open{Group: group}); err != nil { // clears an earlier write error of the group
		return fmt.Errorf("remove the log of group %s: %w", group, err)
	}
	w := members.RemovalWrite(group, store.Reader.State(group), keepVote)
	res, err := live.Ask(ctx, n.System(), store.Writer, &logstore.Write{GroupWrite: w})
	if written, ok := res.(*logstore.Written); err == nil && ok {
		err = written.Err
	}
	if err != nil {
		return fmt.Errorf("remove the log of group %s: %w", group, err)
	}
	res, err = live.Ask(ctx, n.System(), store.Snapshots, &snapshots.Remove{Group: group})
	if removed, ok := res.(*snapshots.Removed); err == nil && ok {
		err = removed.Err
	}
	if err != nil {
		return fmt.Errorf("remove the snapshots of group %s: %w", group, err)
	}
	return nil
}
