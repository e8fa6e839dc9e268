package repair

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Name is the id of the actor on every node.
const Name = actors.ReservedPrefix + "repair"

const (
	askTimeout  = 10 * time.Second
	seedTimeout = 10 * time.Minute
	// maxPlans and maxSeeds limit what a node does at the same time. More is refused.
	maxPlans = 2
	maxSeeds = 16
)

// ErrRefused is wrapped by the errors about which the operator has to do something.
var ErrRefused = errors.New("can't repair")

// Config is what the actor needs of its node.
type Config struct {
	Self  raftactor.Peer
	Store raftactor.NodeStorage
	Meta  *actor.PID
}

// MakePlan asks for a [*Plan]. It changes no partition. Local message.
type MakePlan struct {
	// Lost are the nodes that need not answer. Those that do count like all others.
	Lost []uint64
	// Reserve makes the plan one that can be carried out, once.
	Reserve bool
}

// Replace replaces the group of a partition. The answer is a [*Done]. Local message.
type Replace struct {
	Plan      *Plan
	Partition *metadata.KindPartition
	// From is the node that writes the new group, and the copy that it begins with. Without a copy
	// the group is empty.
	From Holder
	// Snapshot takes the place of From. Its file is already among this node's, under the name that
	// [Plan.NewGroup] returns.
	Snapshot *logstore.SnapshotRef
}

// WireTypes returns the messages that the actor accepts from other nodes.
func WireTypes() []proto.Message {
	return []proto.Message{&ListCopies{}, &Seed{}, &DeleteSetAside{}}
}

// Props returns the Props of the actor.
func Props(cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &repairer{cfg: cfg, seeding: map[string]bool{}} }, actors.Named(Name))
}

type repairer struct {
	cfg      Config
	log      *zap.Logger
	repaired actors.Counter
	refused  actors.Counter
	planning int
	seeding  map[string]bool // the groups that are being written
}

func (r *repairer) Receive(ctx actor.Context) {
	message, sender := ctx.Message(), ctx.Sender()
	if in, ok := message.(*actors.Inbound); ok {
		message = in.Message
	}
	if _, ok := message.(*actor.Started); ok {
		s := actors.Of(ctx)
		r.log = s.Log().Named("repair")
		r.repaired = s.Metrics().Counter("rivven_repair_partitions_total", "Partitions that this node has given a new group.")
		r.refused = s.Metrics().Counter("rivven_repair_busy_total", "Plans and repairs that were refused because too many were running.")
	}
	if sender == nil {
		return
	}
	done := func(err error) {
		answer := &Done{}
		if err != nil {
			answer.Error = err.Error()
		}
		ctx.Send(sender, answer)
	}
	switch m := message.(type) {
	case *MakePlan:
		r.makePlan(ctx, m, func(p *Plan) { ctx.Send(sender, p) })
	case *FromReplicas:
		r.fromReplicas(ctx, m, func(result *Result) { ctx.Send(sender, result) })
	case *ListCopies:
		r.listCopies(ctx, m.GetAfter(), func(l *CopyList) { ctx.Send(sender, l) })
	case *Replace:
		r.replace(ctx, m, done)
	case *Seed:
		r.seed(ctx, m, nil, done)
	case *DeleteSetAside:
		ctx.Send(ctx.ActorSystem().NewLocalPID(actors.NameGroups), &hosting.DeleteFenced{})
		done(nil)
	}
}

// Outcome returns the error of a request whose answer is a [*Done].
func Outcome(res any, err error) error {
	done, ok := res.(*Done)
	switch {
	case err != nil:
		return err
	case !ok:
		return fmt.Errorf("unexpected answer %T", res)
	case done.GetError() != "":
		return errors.New(done.GetError())
	}
	return nil
}

// pidOf returns the actor of a node.
func (r *repairer) pidOf(ctx actor.Context, n *metadata.Node) *actor.PID {
	if n.GetNodeId() == r.cfg.Self.NodeID {
		return ctx.Self()
	}
	return actor.NewPID(n.GetAddress(), Name)
}

// replace has the new group written, and then names it in the metadata.
func (r *repairer) replace(ctx actor.Context, m *Replace, done func(error)) {
	p, from := m.Partition, m.From
	if m.Snapshot != nil {
		from = Holder{Node: r.cfg.Self.NodeID, Replica: r.cfg.Self.Replica}
	}
	kind, node := m.Plan.State.Kind(p.GetKind()), m.Plan.State.Node(from.Node)
	if !canRun(node, kind) {
		done(fmt.Errorf("node %d doesn't run kind %s: start it with the kind, or use another node", from.Node, kind.GetName()))
		return
	}
	seed := &Seed{Group: m.Plan.NewGroup(p), Replica: from.Replica, From: from.Copy}
	commit := func(err error) {
		if err != nil {
			done(fmt.Errorf("node %d did not write the new group, nothing has changed: %w", from.Node, err))
			return
		}
		command := &metadata.RepairKindPartition{
			Kind: p.GetKind(), Id: kind.GetId(), Partition: p.GetPartition(), OldGroupId: p.GetGroupId(), GroupId: m.Plan.groupID,
			Replica: &metadata.KindReplica{NodeId: from.Node, Replica: from.Replica},
		}
		actors.Ask(ctx, r.cfg.Meta, consensus.NewPropose(command), askTimeout, func(res any, err error) {
			if _, err = consensus.Reply[*consensus.Proposed](res, err); err == nil {
				r.repaired.Add(1)
				r.log.Warn("partition repaired, its last writes may be lost",
					zap.String("old_group", kind.Group(p).Name()), zap.String("group", seed.GetGroup()), zap.Uint64("node_id", from.Node))
			}
			done(err)
		})
	}
	if m.Snapshot != nil {
		r.seed(ctx, seed, m.Snapshot, commit)
		return
	}
	actors.Ask(ctx, r.pidOf(ctx, node), seed, seedTimeout, func(res any, err error) { commit(Outcome(res, err)) })
}
