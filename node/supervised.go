package node

import (
	"fmt"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// Props returns the props of a node's root actor, for apps that spawn it under their own supervisor. The error contains
// all faults of the config, or else of the kinds.
//
// A node that fails stops, and its parent gets *actor.Terminated. The parent may then spawn the props again, or restart
// the actor at any time. Each start makes a new [Node]; see [WithStarted] and [Get]. PIDs stay valid, and so does
// membership.Follow. Other subscriptions and the app's own Raft groups end with their node.
//
// No other actor may send messages while the first node of a system starts, because protoactor keeps the system's address,
// which that node sets, in a field without a lock. Later nodes must have the same address.
func Props(cfg Config, opts ...Option) (*actor.Props, error) {
	p, err := newPlan(cfg, opts)
	if err != nil {
		return nil, err
	}
	restarting := new(atomic.Pointer[root])
	return actor.PropsFromProducer(func() actor.Actor {
		return &supervised{root: newRoot(p.newNode()), restarting: restarting}
	}, actors.Named(actors.NameNode)), nil
}

// supervised is one instance of a root actor that may be restarted. A restart keeps the mailbox, whose messages were
// meant for the previous node. So the new instance discards them before it starts its own node.
type supervised struct {
	*root
	restarting *atomic.Pointer[root] // passes a root to the next instance, which closes it once its children have stopped
	discarding bool
}

// mailboxCleared follows the last message for the previous node.
type mailboxCleared struct{ of *supervised }

func (s *supervised) Receive(ctx actor.Context) {
	returned := false
	defer func() {
		if !returned { // the supervisor gets the panic itself
			s.node.setErr(fmt.Errorf("the root actor of node %d has panicked", s.node.cfg.ID))
		}
	}()
	s.receive(ctx)
	returned = true
}

func (s *supervised) receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Restarting:
		// The mailbox is already suspended only if this actor itself has failed. The restart resumes it.
		actors.MailboxOf(ctx).PostSystemMessage(&actor.SuspendMailbox{})
		s.discarding = true
		s.node.setErr(fmt.Errorf("node %d was restarted by its supervisor", s.node.cfg.ID))
		s.stopGroups(ctx)
		s.restarting.Store(s.root)
	case *actor.Started:
		previous := s.restarting.Swap(nil)
		if previous == nil {
			s.start(ctx)
			return
		}
		s.discarding = true
		previous.close()
		ctx.Send(ctx.Self(), &mailboxCleared{s})
	case *mailboxCleared:
		if m.of == s {
			s.discarding = false
			s.start(ctx)
		}
	case *actor.Stopped:
		s.close()
	case *Get, *Drain, *GetDiagnosis, *GetRedundancy, *ReadBackup, *Repair: // the app's requests are for whichever node runs
		if s.discarding {
			ctx.Forward(ctx.Self())
		} else {
			s.root.Receive(ctx)
		}
	default:
		if !s.discarding {
			s.root.Receive(ctx)
		}
	}
}
