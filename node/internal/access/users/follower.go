package users

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Name is the id of the follower on every node.
const Name = actors.ReservedPrefix + "users"

const (
	askTimeout = 2 * time.Second
	// retryPause follows a failed read or write. It is short, because clients wait for the first read.
	retryPause = 100 * time.Millisecond
)

// Config of a follower.
type Config struct {
	Meta      *actor.PID // answers like a replica of the metadata
	NodeID    uint64
	ClusterID string
	// Tokens must follow the cluster.
	Tokens *access.Tokens
	// Confirmation counts only if it names this cluster.
	Confirmation Confirmation
}

// FileChanged tells a follower to report the fingerprint of the token file again.
type FileChanged struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet before the node has joined.
func (*FileChanged) IgnoreDeadLetterLogging() {}

// Props returns the props of a follower, whose id is [Name].
func Props(cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &follower{cfg: cfg, reserve: newReserveKeeper()} }, actors.Named(Name))
}

// follower hands the users in its node's copy of the metadata to the node's tokens.
//
// That copy can be days old when the node starts, so the follower asks the majority once for its commit index, and
// doubts the copy until it has reached that index. From then on it asks nobody: a node that loses the majority goes on
// with the users that it knows. An idle follower has no timer.
type follower struct {
	cfg       Config
	env       actors.Env
	log       *zap.Logger
	reportKey string

	state metadata.State
	index uint64 // of state
	// wanted is the index up to which events may be missing, so that the state has to be asked for.
	wanted uint64
	// startIndex is the majority's answer, or 0.
	startIndex uint64

	// directory has the users of the revision loaded. It is nil before the first load.
	directory  *access.Directory
	loaded     uint64
	isCaughtUp bool
	file       uint64 // the fingerprint

	reserve reserveKeeper
	heldLog backoff.LogLimit

	isSubscribed, isStepDue, isReportDue, isReading, isWriting, isStopped bool
}

// step names its follower, because a restarted one has the same address.
type step struct{ owner *follower }

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (*step) IgnoreDeadLetterLogging() {}

func (f *follower) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		f.env = actors.EnvOf(ctx)
		f.log = actors.Of(ctx).Log().Named("users")
		root, self := ctx.ActorSystem().Root, ctx.Self()
		f.cfg.Tokens.OnUsage(func() { root.Send(self, &usageBegun{}) })
		f.cfg.Tokens.SetHeldBack(nil) // nobody would end the lists of a follower that has failed
		f.reportKey = ReportKey(f.cfg.NodeID)
		f.file = f.cfg.Tokens.Fingerprint()
		f.step(ctx)
	case *actor.Stopping, *actor.Restarting:
		f.isStopped = true
	case *step:
		if m.owner == f {
			f.isStepDue = false
			f.step(ctx)
		}
	case *FileChanged:
		f.file = f.cfg.Tokens.Fingerprint()
		f.stepAfter(ctx, 0)

	case *usageBegun:
		f.reportSoon(ctx)
	case *usageDue:
		f.reportUsage(ctx)
	case *actors.Inbound:
		if usage, isUsage := m.Message.(*Usage); isUsage && m.Peer != nil {
			f.onUsage(ctx, m.Peer.NodeID, usage)
		}

	case *actor.Terminated: // another actor takes the group's place
		f.isSubscribed = false
		f.stepAfter(ctx, retryPause)
	case *consensus.Subscribed:
		f.want(ctx, m.GetApplied())
	case *consensus.Restored:
		f.want(ctx, m.Index)
	case *consensus.Applied:
		f.see(ctx, m.Entry.Index, m.State)
	case *nodeview.State:
		f.see(ctx, m.Index, m.View)
	}
}

func (f *follower) want(ctx actor.Context, index uint64) {
	f.wanted = max(f.wanted, index)
	f.stepAfter(ctx, 0)
}

// see ignores what a restarted group applies again.
func (f *follower) see(ctx actor.Context, index uint64, view any) {
	state, isMetadata := view.(metadata.State)
	if !isMetadata || index <= f.index {
		return
	}
	before := f.state
	f.state = state
	f.index = index
	if !f.isCaughtUp || revisionOf(state) != f.loaded {
		ctx.Send(ctx.Self(), &step{f}) // after the events that wait, so that a replay of the log loads the users once
	} else if !state.SameNodes(before) || state.Config(f.reportKey) != before.Config(f.reportKey) {
		// The feature level may have risen, or a delayed report may have replaced a newer one.
		f.stepAfter(ctx, 0)
	}
}

func (f *follower) stepAfter(ctx actor.Context, pause time.Duration) {
	if !f.isStepDue {
		f.isStepDue = true
		f.env.After(pause, ctx.Self(), &step{f})
	}
}

// step does whatever is left to do.
func (f *follower) step(ctx actor.Context) {
	if !f.isSubscribed {
		f.isSubscribed = true
		ctx.Watch(f.cfg.Meta)
		ctx.Request(f.cfg.Meta, &consensus.Subscribe{})
	}
	if f.startIndex == 0 {
		f.readIndex(ctx)
	}
	if f.index < f.wanted {
		ctx.Request(f.cfg.Meta, &nodeview.GetState{})
		f.stepAfter(ctx, retryPause)
	}
	f.publish(ctx)
	if f.isCaughtUp && !f.isWriting && f.state.MinFeatureLevel() >= featurelevel.ClusterUsers {
		f.write(ctx, f.nextCommand())
	}
}

func (f *follower) readIndex(ctx actor.Context) {
	if f.isReading {
		return
	}
	f.isReading = true
	actors.Ask(ctx, f.cfg.Meta, &consensus.ReadIndex{}, askTimeout, func(res any, _ error) {
		f.isReading = false
		switch answer, isAnswered := res.(*consensus.ReadIndexed); {
		case f.isStopped:
		case isAnswered:
			f.startIndex = answer.GetIndex()
			f.wanted = max(f.wanted, f.startIndex)
			f.step(ctx)
		default:
			f.stepAfter(ctx, retryPause)
		}
	})
}

func (f *follower) publish(ctx actor.Context) {
	isCaughtUp := f.startIndex != 0 && f.index >= f.startIndex
	isLoaded := f.directory != nil && f.loaded == revisionOf(f.state)
	if isLoaded && isCaughtUp == f.isCaughtUp {
		return
	}
	if !isLoaded {
		var err error
		f.loaded = revisionOf(f.state)
		if f.directory, err = DirectoryOf(f.state, f.cfg.ClusterID); err != nil {
			f.log.Error("can't read some users, so they are refused", zap.Error(err))
		}
	}
	f.isCaughtUp = isCaughtUp
	next, doubt := *f.directory, f.cfg.Tokens.Doubt()
	switch {
	case isCaughtUp:
		if errors.Is(doubt, access.ErrUnconfirmed) == f.isConfirmed() {
			f.reportProblem(ctx)
		}
	case errors.Is(doubt, access.ErrCatchingUp):
		next.Doubt = doubt
	default: // this follower was restarted, and its predecessor knew more
		return
	}
	f.cfg.Tokens.SetDirectory(&next)
}

func (f *follower) isConfirmed() bool { return f.directory.Doubt == nil }

func (f *follower) reportProblem(ctx actor.Context) {
	problem := actors.Problem{Cause: string(client.CauseUsersUnconfirmed)}
	if !f.isConfirmed() {
		problem.Message = "the users come from a restore or a recovery, so only the admins of token files are served"
		problem.NextStep = `check them with "rivven-node access list", revoke again what was revoked since, ` +
			`and run "rivven-node access confirm"`
		f.log.Warn("the restored users count only once they are confirmed", zap.String("next_step", problem.NextStep))
	}
	actors.ReportProblem(ctx.ActorSystem(), problem)
}

// nextCommand returns nil if there is nothing to write. Both commands may be repeated.
func (f *follower) nextCommand() proto.Message {
	if !f.isConfirmed() && f.cfg.Confirmation.Cluster == f.cfg.ClusterID {
		command, err := f.confirmation()
		if err == nil {
			return command
		}
		f.cfg.Confirmation = Confirmation{}
		f.log.Error("the offline confirmation of the users is refused", zap.Error(err))
	}
	report := Report{Revision: f.loaded, File: f.file}
	if ReportIn(f.state.Config(f.reportKey)) == report {
		return nil
	}
	return &metadata.SetConfig{Key: f.reportKey, Value: encode(report)}
}

func (f *follower) confirmation() (*metadata.Batch, error) {
	draft, err := Read(f.state, f.cfg.ClusterID, f.cfg.Tokens.Lines(), f.env.Now())
	if err != nil {
		return nil, err
	}
	if err := draft.Confirm(f.cfg.Confirmation.Revoke); err != nil {
		return nil, err
	}
	return draft.Command()
}

// write looks again afterwards, whatever the outcome is.
func (f *follower) write(ctx actor.Context, command proto.Message) {
	if command == nil {
		return
	}
	f.isWriting = true
	actors.Ask(ctx, f.cfg.Meta, consensus.NewPropose(command), askTimeout, func(any, error) {
		f.isWriting = false
		if !f.isStopped {
			f.stepAfter(ctx, retryPause)
		}
	})
}
