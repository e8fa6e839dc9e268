package wipe

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// turnsMax is how many replicas wipe at a time. A replica that takes longer than turnLength goes on, but no longer
	// counts, because it may be stuck.
	turnsMax   = 16
	turnLength = time.Minute
	// retryPause follows a group's failure to name its index.
	retryPause = time.Second
)

// replicas wipes the node's replicas of the partitions in the scope of a pass.
type replicas struct {
	*local
	pass       pass
	scope      wiping.Scope
	byGroup    map[string]*replica
	rewrote    bool          // in this pass
	busy       bool          // a replica was at work during the last visit
	progressAt time.Duration // when the pass began, or a replica last finished
}

type replica struct {
	ignored bool // its kind isn't durable, so it can't exchange data with erased keys
	spared  bool // it is outside the scope of this pass
	id      partition.Group
	family  wiping.Scope
	// index is a log index by which the group had deleted all that the round covers, or 0. It stays the same in all
	// passes of a round, so a replica that is already wiped has nothing to do.
	index     uint64
	indexedIn pass
	wipedIn   pass

	// These are read with the index, and decide whether the replica belongs in the scope.
	peers             []string
	uncheckedErasures uint64
	hasLateErasure    bool

	turnEnds, retryAt time.Duration
	waits             string
}

func (rs *replicas) begin(p pass, scope wiping.Scope) {
	rs.rewrote = rs.rewrote && p == rs.pass
	rs.pass, rs.scope, rs.progressAt = p, scope, rs.system.Env().Boot()
}

// visit asks the unfinished replicas to go on. It returns what the first of them waits for, and the groups whose copies
// a repair has set aside.
func (rs *replicas) visit(ctx context.Context) (waits string, setAside []string) {
	rs.busy = false
	groups, err := rs.list(ctx)
	if err != nil {
		return "it can't read the metadata", nil
	}
	// This comes after the list, so a replica that is being removed shows up in at least one of the two.
	left, err := ask[*wiping.Leftovers](ctx, rs.local, actors.NameGroups, &wiping.GetLeftovers{}, answerTimeout)
	if err != nil {
		return "it hasn't started its replicas", nil
	}
	groups = slices.DeleteFunc(groups, func(group string) bool {
		_, found := slices.BinarySearch(left.SetAside, group)
		if found {
			setAside = append(setAside, group)
		}
		return found
	})
	for _, group := range groups {
		rs.survey(ctx, group, rs.byGroup[group])
	}
	if waits := rs.widen(ctx, groups); waits != "" {
		return waits, nil
	}
	var unfinished []string
	turns, members := 0, rs.scope.Members()
	for _, group := range groups {
		r := rs.byGroup[group]
		isSurveyed := r.indexedIn == rs.pass.round()
		r.spared = isSurveyed && !members.Has(group)
		if isSurveyed && !r.spared && r.wipedIn != rs.pass && turns < turnsMax {
			rs.drive(ctx, group, r)
		}
		if r.spared || r.wipedIn == rs.pass {
			continue
		}
		unfinished = append(unfinished, "group "+group+" isn't wiped yet: "+r.waits)
		if rs.system.Env().Boot() < r.turnEnds {
			turns++
		}
	}
	for _, group := range left.Removing {
		unfinished = append(unfinished, "its replica of group "+group+" isn't removed yet")
	}
	if len(unfinished) > 0 {
		return firstOf(unfinished), nil
	}
	return "", setAside
}

// list returns the groups of durable kinds that may have files here. Those that were wiped longest ago come first, so
// each gets its turn even if new rounds keep replacing unfinished ones.
func (rs *replicas) list(ctx context.Context) (groups []string, err error) {
	var kinds map[string]*metadata.KindView
	present := map[string]*replica{}
	running := slices.DeleteFunc(slices.Clone(rs.Store.Reader.Groups()), func(group string) bool { return !rs.runs(actors.RaftName(group)) })
	for _, group := range append(running, logstore.GroupsWithState(rs.Store.Reader)...) {
		id, ofKind := partition.ParseGroup(group)
		if !ofKind || present[group] != nil {
			continue
		}
		r := rs.byGroup[group]
		if r == nil && kinds == nil {
			if kinds, err = rs.cluster.stale().kinds(ctx); err != nil {
				return nil, err
			}
		}
		if r == nil {
			kind := kinds[id.Kind].GetKind()
			r = &replica{ignored: kind != nil && kind.GetId() <= id.KindID && kind.GetType() != metadata.KindDurable, id: id, family: familyOf(id, kinds)}
		}
		present[group] = r
		if !r.ignored {
			groups = append(groups, group)
		}
	}
	rs.byGroup = present
	slices.SortFunc(groups, func(a, b string) int {
		return cmp.Or(cmp.Compare(present[a].wipedIn.Round, present[b].wipedIn.Round), cmp.Compare(a, b))
	})
	return groups, nil
}

// survey reads a replica's index once in each round.
func (rs *replicas) survey(ctx context.Context, group string, r *replica) {
	env := rs.system.Env()
	if r.indexedIn == rs.pass.round() || env.Boot() < r.retryAt {
		return
	}
	index, info, waits := rs.findIndex(ctx, actors.RaftName(group))
	if r.index, r.waits = index, waits; waits != "" {
		r.retryAt = env.Boot() + retryPause
		return
	}
	// All kinds share the hidden kind of unique values, which passes nothing on from one of them to another.
	r.peers = slices.DeleteFunc(info.GetPeers(), func(kind string) bool { return metadata.IsRuntimeKind(kind) && kind != r.id.Kind })
	r.indexedIn, r.uncheckedErasures, r.hasLateErasure = rs.pass.round(), info.GetErasures(), false
	r.turnEnds, r.waits = 0, "it waits for its turn"
}

func (rs *replicas) drive(ctx context.Context, group string, r *replica) {
	env, name := rs.system.Env(), actors.RaftName(group)
	r.turnEnds = cmp.Or(r.turnEnds, env.Boot()+turnLength)
	switch progress, err := ask[*wiping.Progress](ctx, rs.local, name, &wiping.Replica{Index: r.index}, answerTimeout); {
	case err != nil:
		rs.rewrote, r.waits = true, "the replica doesn't answer"
	case progress.Done:
		r.wipedIn, rs.progressAt = rs.pass, env.Boot()
	default:
		rs.rewrote, rs.busy, r.waits = true, true, progress.Waits
	}
}

// findIndex makes a linearizable read, which includes every erasure that had ended when the round began. It passes on no
// error of the replica, because that may quote the app.
func (rs *replicas) findIndex(ctx context.Context, name string) (index uint64, _ *durable.Info, waits string) {
	switch status, err := ask[*consensus.Status](ctx, rs.local, name, &consensus.GetStatus{}, answerTimeout); {
	case err != nil:
		return 0, nil, "the replica doesn't run"
	case status.GetHalted() != "":
		return 0, nil, "the replica has halted"
	case status.GetLeader() == nil: // the read would wait for its timeout, and there may be thousands
		return 0, nil, "the replica knows no leader"
	}
	answer, err := ask[*consensus.Answer](ctx, rs.local, name, consensus.NewQuery(&durable.GetInfo{Remains: true}), answerTimeout)
	info, err := consensus.Reply[*durable.Info](answer, err)
	switch {
	case err != nil:
		return 0, nil, "the replica hasn't caught up with a leader"
	case info.GetRemains():
		return 0, nil, "a split is still copying or deleting its records"
	}
	return answer.GetIndex(), info, ""
}
