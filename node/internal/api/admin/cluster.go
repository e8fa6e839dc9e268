package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// cluster collects what this node knows about the cluster, and diagnoses it (diagnosis.go).
type cluster struct {
	cfg       *Config
	backend   *backend.Client
	diagnosed lastDiagnosis
	ownSurvey *actor.PID // of startSurvey, or nil
}

// overview is what this node knows about the cluster, from its own actors and from the other nodes.
type overview struct {
	members []*membership.Member // by id
	view    *survey.View         // nil only with an error
	nodes   []*metadata.Node
	kinds   []*metadata.KindView
	// err says why the metadata could not be read.
	err error
}

// startSurvey starts an actor that collects views, for a server that was given none.
func (c *cluster) startSurvey() {
	cfg := c.cfg
	live.Install(cfg.System)
	c.ownSurvey = cfg.System.Root.SpawnPrefix(survey.Props(survey.Config{
		NodeID: cfg.Self.ID, Meta: cfg.PIDs.Meta, Swim: cfg.PIDs.Swim, Remote: cfg.PIDs.Remote, Groups: cfg.Store.Reader.Groups,
		Local: func() survey.Local {
			local := cfg.Health.Local()
			return survey.Local{ClusterID: cfg.Self.ClusterID(), Joined: cfg.Self.ClusterID() != "", Stopping: local.Stopping, Waits: local.Waits}
		},
	}), actors.NameHealth)
	cfg.PIDs.Health = c.ownSurvey
}

// overview asks the actors of this node and the replicas of the others. It returns what it learned, even if the node does not belong to a
// cluster yet.
func (c *cluster) overview(ctx context.Context) *overview {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.RequestTimeout)
	defer cancel()
	if c.cfg.Self.ClusterID() != "" && c.hasMembership() {
		if _, err := c.members(ctx); err != nil { // says sooner that the node starts or stops
			return &overview{err: err}
		}
	}
	res, err := live.Ask(ctx, c.cfg.System, c.cfg.PIDs.Health, &survey.GetView{})
	v, ok := res.(*survey.View)
	if !ok {
		return &overview{err: &client.Error{Code: client.CodeTimeout, Message: "the replicas did not answer in time: try again", Cause: err}}
	}
	return &overview{members: c.withSelf(v.Members), view: v, nodes: v.Records, kinds: v.Kinds, err: v.Err}
}

func (c *cluster) hasMembership() bool { return survey.SingleGroup(c.cfg.PIDs.Meta) == "" }

// members returns the members that the membership knows, or else the nodes of the single group.
// This node is always among them, even before it belongs to a cluster.
func (c *cluster) members(ctx context.Context) (*membership.Members, error) {
	if !c.hasMembership() {
		o := c.overview(ctx)
		return &membership.Members{Self: c.cfg.Self.ID, Members: o.members}, o.err
	}
	ctx, cancel := context.WithTimeout(ctx, c.backend.AttemptTimeout)
	defer cancel()
	res, err := live.Ask(ctx, c.cfg.System, c.cfg.PIDs.Swim, &membership.GetMembers{})
	members, ok := res.(*membership.Members)
	if err != nil || !ok {
		return nil, &client.Error{Code: client.CodeUnavailable, Message: "the membership does not answer: the node is starting or stopping, see /readyz?verbose", Cause: err}
	}
	return &membership.Members{Self: c.cfg.Self.ID, Members: c.withSelf(members.GetMembers())}, nil
}

// withSelf sorts members by id, and adds this node if it is missing.
func (c *cluster) withSelf(members []*membership.Member) []*membership.Member {
	sorted := slices.Clone(members)
	slices.SortFunc(sorted, func(a, b *membership.Member) int { return cmp.Compare(a.GetNodeId(), b.GetNodeId()) })
	self := c.cfg.Self
	i, found := slices.BinarySearchFunc(sorted, self.ID, func(m *membership.Member, id uint64) int { return cmp.Compare(m.GetNodeId(), id) })
	if !found {
		sorted = slices.Insert(sorted, i, &membership.Member{
			NodeId: self.ID, Name: self.Name, Address: self.Address, GossipAddress: self.GossipAddress, State: membership.StateAlive,
		})
	}
	return sorted
}

// askReplicas asks all alive members for the status of their replica of a group, at the same time and within statusTimeout. The result
// contains those that answered.
func (c *cluster) askReplicas(ctx context.Context, members []*membership.Member, id string) map[uint64]*consensus.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	up := slices.DeleteFunc(slices.Clone(members), func(m *membership.Member) bool { return !m.Up() })
	out := make(map[uint64]*consensus.Status, len(up))
	for i, status := range c.statuses(ctx, len(up), statusWorkers, func(i int) (*membership.Member, string) { return up[i], id }) {
		if status != nil { // otherwise the member is reported with an unknown role
			out[up[i].GetNodeId()] = status
		}
	}
	return out
}

// statuses asks n replicas, up to limit at a time. replica returns the node and the actor's id of each. The status of one that doesn't
// answer is nil.
func (c *cluster) statuses(ctx context.Context, n, limit int, replica func(i int) (*membership.Member, string)) []*consensus.Status {
	out := make([]*consensus.Status, n)
	fanout.Wait(n, limit, func(i int) (err error) {
		m, id := replica(i)
		pid := actor.NewPID(m.GetAddress(), id)
		if m.GetNodeId() == c.cfg.Self.ID {
			pid = actor.NewPID(c.cfg.PIDs.Meta.GetAddress(), id)
		}
		out[i], err = consensus.Reply[*consensus.Status](live.Ask(ctx, c.cfg.System, pid, &consensus.GetStatus{}))
		return err
	})
	return out
}
