package repair

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Name is the id of the actor on every node.
const Name = actors.ReservedPrefix + "repair"

const (
	askTimeout  = 10 * time.Second
	seedTimeout = 10 * time.Minute
	// These limit what a node does at the same time. More is refused.
	maxPlans    = 2
	maxSeeds    = 16
	maxExamined = 16
)

// ErrRefused is wrapped by the errors about which the operator has to do something.
var ErrRefused = errors.New("can't repair")

// Config is what the actor needs of its node.
type Config struct {
	Self  raftactor.Peer
	Store raftactor.NodeStorage
	Meta  *actor.PID
	// ClusterID returns that of the node.
	ClusterID func() string
}

// MakePlan asks for a [*Plan]. It changes no partition. Local message.
type MakePlan struct {
	// Lost are the nodes that need not answer. Those that do count like all others.
	Lost []uint64
	// Reserve makes the plan one that can be carried out, once.
	Reserve bool
	// Group is that of Options.
	Group string
}

// WireTypes returns the messages that the actor accepts from other nodes.
func WireTypes() []proto.Message {
	return []proto.Message{&ListCopies{}, &Examine{}, &Seed{}, &DeleteSetAside{}}
}

// Props returns the Props of the actor.
func Props(cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &repairer{cfg: cfg, seeding: map[string]bool{}} }, actors.Named(Name))
}

type repairer struct {
	cfg       Config
	log       *zap.Logger
	repaired  actors.Counter
	refused   actors.Counter
	planning  int
	examining int
	seeding   map[string]bool // the groups that are being written
	checker   *actor.PID      // nil until a replica has halted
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
		r.all(ctx, m, func(result *Result) { ctx.Send(sender, result) })
	case *ListCopies:
		r.listCopies(ctx, m.GetAfter(), func(l *CopyList) { ctx.Send(sender, l) })
	case *Examine:
		r.examine(ctx, m.GetGroup(), func(e *Examined) { ctx.Send(sender, e) })
	case *Apply:
		r.apply(ctx, m, func() { done(nil) })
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
