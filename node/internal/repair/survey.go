package repair

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	pageCopies    = 500
	statusTimeout = 2 * time.Second
	// lostTimeout is how long a node that is said to be lost has to prove the opposite.
	lostTimeout = 3 * time.Second
)

// survey is what the nodes have.
type survey struct {
	replicas map[uint64]uint64   // of the nodes that answered, by node id
	holders  map[string][]Holder // by group
	examines map[uint64]bool     // see CopyList
	silent   []uint64            // the other nodes
}

// makePlan reads the metadata and asks the nodes.
func (r *repairer) makePlan(ctx actor.Context, m *MakePlan, answer func(*Plan)) {
	if r.planning >= maxPlans {
		r.refused.Add(1)
		answer(&Plan{Err: fmt.Errorf("%w: this node makes %d plans already, try again", ErrRefused, r.planning)})
		return
	}
	r.planning++
	done := func(p *Plan) {
		r.planning--
		p.Self = r.cfg.Self
		if p.Err != nil || !m.Reserve {
			answer(p)
			return
		}
		r.reserve(ctx, func(id uint64, err error) {
			p.groupID, p.Err = id, err
			answer(p)
		})
	}
	r.readMetadata(ctx, func(state metadata.State, err error) {
		if i := slices.IndexFunc(m.Lost, func(id uint64) bool { return state.Node(id) == nil }); err == nil && i >= 0 {
			err = fmt.Errorf("%w: node %d does not belong to this cluster", ErrRefused, m.Lost[i])
		}
		if err != nil {
			done(&Plan{Err: err})
			return
		}
		r.surveyTwice(ctx, state, m.Lost, func(p *Plan) {
			if p.Err != nil {
				done(p)
				return
			}
			r.examineCopies(ctx, p, m.Group, func() { done(p) })
		})
	})
}

func (r *repairer) readMetadata(ctx actor.Context, done func(metadata.State, error)) {
	actors.Ask(ctx, r.cfg.Meta, consensus.NewQuery(&metadata.GetExport{}), askTimeout, func(res any, err error) {
		export, err := consensus.Reply[*metadata.Export](res, err)
		if err != nil {
			done(metadata.State{}, err)
			return
		}
		done(metadata.StateFrom(export))
	})
}

// reserve returns an id for new groups: a log index of the metadata that nobody else gets.
func (r *repairer) reserve(ctx actor.Context, done func(uint64, error)) {
	actors.Ask(ctx, r.cfg.Meta, consensus.NewPropose(&metadata.Noop{}), askTimeout, func(res any, err error) {
		proposed, err := consensus.Reply[*consensus.Proposed](res, err)
		done(proposed.GetIndex(), err)
	})
}

// surveyTwice plans from two surveys. Nodes answer at different moments, so a single one can miss
// the voters of a group that moves.
func (r *repairer) surveyTwice(ctx actor.Context, state metadata.State, lost []uint64, done func(*Plan)) {
	nodes := slices.Collect(state.Nodes())
	r.survey(ctx, nodes, lost, func(s *survey) {
		first := newPlan(state, s, lost)
		if first.Err != nil || len(first.Lost) == 0 {
			done(first)
			return
		}
		nodes = slices.DeleteFunc(nodes, func(n *metadata.Node) bool { return slices.Contains(s.silent, n.GetNodeId()) })
		r.survey(ctx, nodes, nil, func(s *survey) { done(newPlan(state, s, nil).confirmedBy(first)) })
	})
}

// survey asks nodes for all their pages.
func (r *repairer) survey(ctx actor.Context, nodes []*metadata.Node, lost []uint64, done func(*survey)) {
	s := &survey{replicas: map[uint64]uint64{}, holders: map[string][]Holder{}, examines: map[uint64]bool{}}
	var ask func(n *metadata.Node, copies []*Copy, finished func())
	ask = func(n *metadata.Node, copies []*Copy, finished func()) {
		request, timeout := &ListCopies{}, askTimeout
		if len(copies) > 0 {
			request.After = copies[len(copies)-1].GetGroup()
		} else if slices.Contains(lost, n.GetNodeId()) {
			timeout = lostTimeout
		}
		actors.Ask(ctx, r.pidOf(ctx, n), request, timeout, func(res any, _ error) {
			list, ok := res.(*CopyList)
			copies = append(copies, list.GetCopies()...)
			switch {
			case !ok || len(copies) > 10*metadata.MaxKindPartitionsTotal:
				s.silent = append(s.silent, n.GetNodeId())
			case list.GetMore() && len(list.GetCopies()) > 0:
				ask(n, copies, finished)
				return
			default:
				s.replicas[n.GetNodeId()], s.examines[n.GetNodeId()] = list.GetReplica(), list.GetExamines()
				for _, c := range copies {
					s.holders[c.GetGroup()] = append(s.holders[c.GetGroup()], Holder{Node: n.GetNodeId(), Replica: list.GetReplica(), Copy: c})
				}
			}
			finished()
		})
	}
	fanout.Each(nodes, len(nodes), func(n *metadata.Node, finished func()) { ask(n, nil, finished) }, func() { done(s) })
}

// listCopies describes a page of this node's groups. It doesn't unquiesce them.
func (r *repairer) listCopies(ctx actor.Context, last string, done func(*CopyList)) {
	list := &CopyList{Replica: r.cfg.Self.Replica, Examines: true}
	for _, group := range logstore.GroupsWithState(r.cfg.Store.Reader) {
		if _, ok := partition.ParseGroup(group); !ok || group <= last {
			continue
		}
		if list.More = len(list.Copies) == pageCopies; list.More {
			break
		}
		list.Copies = append(list.Copies, r.stored(group))
	}
	fanout.Each(list.Copies, pageCopies, func(c *Copy, finished func()) {
		name := actors.RaftName(c.Group)
		if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(name); !runs {
			finished()
			return
		}
		actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(name), &consensus.GetStatus{}, statusTimeout, func(res any, _ error) {
			status, _ := res.(*consensus.Status)
			c.addStatus(status)
			if c.Halted == "" {
				finished()
				return
			}
			r.check(ctx, c, finished)
		})
	}, func() { done(list) })
}

// stored describes a group as the store has it.
func (r *repairer) stored(group string) *Copy {
	log := r.cfg.Store.Reader
	state := log.State(group)
	c := &Copy{Group: group, LastIndex: state.LastIndex, Commit: state.HardState.GetCommit()}
	c.LastTerm, _ = log.Term(group, state.LastIndex) // at 0 every other copy is preferred
	if state.Snapshot != nil {
		c.Bytes = state.Snapshot.Size
	}
	if sized, ok := log.(logstore.Sized); ok {
		c.Bytes += sized.LogBytes(group)
	}
	return c
}

// addStatus adds what only the running replica knows. The status may be nil.
func (c *Copy) addStatus(s *consensus.Status) {
	c.Halted = fmt.Sprintf("%.300s", s.GetHalted())
	c.Leads = s.GetRole() == consensus.RoleLeader && c.Halted == ""
	c.Commit = max(c.Commit, s.GetCommit())
	c.Voters, c.OutgoingVoters = s.GetIncomingVoters(), s.GetOutgoingVoters()
	if len(c.Voters) == 0 {
		for _, p := range s.GetVoters() {
			c.Voters = append(c.Voters, p.GetReplica())
		}
	}
}
