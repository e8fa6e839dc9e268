package survey

import (
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
)

const (
	pageSize    = 1024 // replicas in a report
	maxReports  = 64   // that a node makes at the same time
	maxProblems = 64   // of one cause
	maxText     = 500  // bytes

	// A member has caught up within these limits. Under load it is always a little behind.
	maxLag        = time.Second
	maxLagEntries = 16_384
	maxApplyLag   = 5 * time.Second // a checkpoint may make entries wait for a few seconds
	maxSilence    = 5 * time.Second
)

// problems are those of [actors.ReportProblem], the oldest first. The elements are immutable.
type problems []*Problem

// reporter describes the replicas and the problems of this node.
type reporter struct {
	cfg      Config
	problems *problems
	own      *ownProgram
	refused  actors.Counter
	open     int // reports in progress
}

// note adds, replaces or withdraws a problem.
func (r *reporter) note(ctx actor.Context, p *actors.Problem) {
	list := slices.DeleteFunc(r.currentProblems(ctx), func(old *Problem) bool {
		return old.Cause == p.Cause && old.Group == p.Group
	})
	switch {
	case p.Message == "":
	case count(list, func(old *Problem) bool { return old.Cause == p.Cause }) >= maxProblems:
		r.refused.Add(1)
	default:
		list = append(list, &Problem{Cause: p.Cause, Group: p.Group, Message: clip(p.Message), NextStep: clip(p.NextStep), Private: clip(p.Private)})
	}
	*r.problems = list
}

// currentProblems forgets the problems of replicas that were stopped, and copies the others.
func (r *reporter) currentProblems(ctx actor.Context) []*Problem {
	*r.problems = slices.DeleteFunc(*r.problems, func(p *Problem) bool {
		return p.Group != "" && !runs(ctx, actors.RaftName(p.Group))
	})
	return slices.Clone(*r.problems)
}

func (r *reporter) report(ctx actor.Context, request *GetReport, then func(*Report)) {
	if r.open >= maxReports {
		r.refused.Add(1)
		then(&Report{Failed: true})
		return
	}
	r.open++
	hostedGroups(ctx, func(groups []hosting.Group, err error) {
		groups = slices.DeleteFunc(append(groups, r.appGroups(ctx)...), func(g hosting.Group) bool { return g.Name <= request.GetAfter() })
		slices.SortFunc(groups, func(a, b hosting.Group) int { return strings.Compare(a.Name, b.Name) })
		out := &Report{More: len(groups) > pageSize, Failed: err != nil}
		if request.GetAfter() == "" {
			out.Problems, out.Program = r.currentProblems(ctx), r.describeProgram(ctx, request.GetProgram())
			out.Problems = slices.Concat(out.Problems, r.fileProblems(), r.tokenProblems())
		}
		describe(ctx, groups[:min(len(groups), pageSize)], func(replicas []*Replica) {
			out.Replicas = replicas
			local := r.cfg.Local()
			out.Stopping, out.Generation = local.Stopping, local.Generation
			if r.cfg.Tokens != nil {
				out.Tokens = r.cfg.Tokens()
			}
			r.addTCPFailures(ctx, request, out, func() {
				r.open--
				then(out)
			})
		})
	})
}

// hostedGroups calls then with the groups of kinds that have a replica on this node.
func hostedGroups(ctx actor.Context, then func([]hosting.Group, error)) {
	ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameGroups), &hosting.GetGroups{}, statusTimeout, func(res any, err error) {
		if list, ok := res.(*hosting.Groups); ok {
			then(list.Groups, nil)
			return
		}
		then(nil, err)
	})
}

// appGroups returns the running groups that the app has started itself.
func (r *reporter) appGroups(ctx actor.Context) []hosting.Group {
	var out []hosting.Group
	for _, name := range r.cfg.Groups() {
		if isAppGroup(name) && runs(ctx, actors.RaftName(name)) {
			out = append(out, hosting.Group{Name: name})
		}
	}
	return out
}

func isAppGroup(name string) bool {
	_, ofKind := partition.ParseGroup(name)
	return !ofKind && name != actors.GroupMeta
}

// describe asks this node's replicas of the groups, and keeps their order.
func describe(ctx actor.Context, groups []hosting.Group, then func([]*Replica)) {
	out := make([]*Replica, 0, len(groups))
	fanout.Each(groups, window, func(g hosting.Group, done func()) {
		i := len(out)
		out = append(out, nil)
		askStatus(ctx, ctx.ActorSystem().NewLocalPID(actors.RaftName(g.Name)), func(st *consensus.Status, err error) {
			r := replicaOf(g.Name, st)
			if g.Waits != "" {
				r.Waits, r.WaitedMs = clip(g.Waits), g.Waited.Milliseconds()
			}
			if g.Wanted && errors.Is(err, actors.ErrDeadLetter) {
				r.Halted = r.Waits // why it could not be started, if that was tried
			}
			out[i] = r
			findObstacle(ctx, r, done)
		})
	}, func() { then(out) })
}

// findObstacle asks the server beside a replica that leads a partition whether it handles requests.
func findObstacle(ctx actor.Context, r *Replica, done func()) {
	if _, ofKind := partition.ParseGroup(r.Group); !ofKind || r.Id == 0 || r.Id != r.Leader {
		done()
		return
	}
	ask(ctx, ctx.ActorSystem().NewLocalPID(actors.DurablePrefix+r.Group), &vitals.GetServing{}, servingTimeout, func(res any, err error) {
		if serving, ok := res.(*vitals.Serving); ok {
			r.Obstacle = serving.Obstacle
		} else if errors.Is(err, actors.ErrDeadLetter) {
			r.Obstacle = "it runs no server for the partition"
		}
		stalled := vitals.PulsesOf(ctx.ActorSystem()).StalledFor(r.Group, actors.EnvOf(ctx).Boot())
		if r.Obstacle == "" && stalled >= vitals.Patience {
			r.Obstacle = "it has made no progress for " + stalled.Truncate(time.Second).String()
		}
		done()
	})
}

// replicaOf condenses a status, which may be nil.
func replicaOf(group string, st *consensus.Status) *Replica {
	r := &Replica{
		Group:         group,
		Id:            st.GetSelf().GetReplica(),
		Term:          st.GetTerm(),
		Leader:        st.GetLeader().GetReplica(),
		Commit:        st.GetCommit(),
		Applied:       st.GetApplied(),
		ApplyLagMs:    st.GetApplyLagMs(),
		Loading:       st.GetLoading(),
		LastIndex:     st.GetLastIndex(),
		Quiesced:      st.GetQuiesced(),
		ChangePending: st.GetMembershipPending(),
		Incoming:      st.GetIncomingVoters(),
		Outgoing:      st.GetOutgoingVoters(),
		Halted:        clip(st.GetHalted()),
		SnapshotError: clip(st.GetSnapshotError()),
		Problem:       clip(strings.Join(st.GetProblems(), "; ")),
	}
	for _, p := range st.GetVoters() {
		r.Voters = append(r.Voters, p.GetReplica())
		r.VoterNodes = append(r.VoterNodes, p.GetNodeId())
	}
	for _, p := range st.GetProgress() {
		r.Copying = r.Copying || p.GetSnapshotting() || awaitsSnapshot(p, st)
		if id := p.GetPeer().GetReplica(); id != r.Id && isBehind(p, st) {
			r.Behind = append(r.Behind, id)
		}
	}
	return r
}

// awaitsSnapshot reports whether a new replica answers but has no state yet. Taking, checking and
// installing a large snapshot take time too, and show no progress.
func awaitsSnapshot(p *consensus.Progress, leader *consensus.Status) bool {
	answers := p.GetSilentMs() >= 0 && p.GetSilentMs() <= maxSilence.Milliseconds()
	return p.GetLearner() && p.GetMatch() == 0 && answers && leader.GetSnapshotError() == ""
}

func isBehind(p *consensus.Progress, leader *consensus.Status) bool {
	if p.GetSnapshotting() || p.GetMatch() == 0 || p.GetSilentMs() > maxSilence.Milliseconds() {
		return true
	}
	return p.GetMatch() < leader.GetCommit() && (p.GetLagMs() > maxLag.Milliseconds() || p.GetLagEntries() > maxLagEntries)
}

// clip makes one short line of valid UTF-8 of a text, which may have an app's data in it.
func clip(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text[:min(len(text), maxText)], ""))
}

func count[T any](items []T, matches func(T) bool) int {
	n := 0
	for _, item := range items {
		if matches(item) {
			n++
		}
	}
	return n
}

// IgnoreDeadLetterLogging keeps a report that came too late out of the log.
func (*Report) IgnoreDeadLetterLogging() {}
