package wipe

import (
	"context"
	"fmt"
	"io/fs"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/raftactor"
)

// answerTimeout limits the requests that rewrite no file.
const answerTimeout = 5 * time.Second

// pauses lie between two reviews while a wipe is owed. They start over with all news.
var pauses = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// Config describes the node.
type Config struct {
	NodeID    uint64
	ClusterID string
	Store     raftactor.NodeStorage
	// Within is the time after an erasure by which the data must have left the files.
	Within time.Duration
	// Backups says that the node has a schedule of backups.
	Backups bool
	// DataDir is nil if the node has another storage.
	DataDir fs.FS
}

// Props returns the props of a node's wiper, which takes [wiping.News]. A node needs none before the first news.
func Props(cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &wiper{cfg: cfg, marks: map[string]string{}} })
}

// wiper runs the steward and the worker as tasks, each at most once at a time. They are separate, so that a long rewrite
// delays neither the note of an erasure nor a finding. While no wipe is owed, the wiper has no task and no timer.
type wiper struct {
	cfg     Config
	steward steward
	worker  worker
	// These cancel the tasks, and are nil while the task doesn't run. The actor must not touch the state of a running task.
	stopSteward, stopWorker func()

	marks   map[string]string // by group, for the next review; a partition's leader repeats a mark that gets lost
	hasNews bool              // since the last review began
	pause   time.Duration
	alarm   actors.Alarm

	restEnds time.Duration // news waits until then, so that many erasures share a write to the metadata
}

type (
	reviewDue struct{}
	// taskEnded carries the last step of a task to the instance of the actor that has started it.
	taskEnded struct {
		owner *wiper
		then  func()
	}
)

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*taskEnded) IgnoreDeadLetterLogging() {}

func (w *wiper) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		self := newLocal(actors.Of(ctx), w.cfg)
		w.steward, w.worker = newSteward(self), newWorker(self)
		w.review(ctx)
	case *actor.Stopping, *actor.Restarting:
		w.alarm.Stop()
		for _, stop := range []func(){w.stopSteward, w.stopWorker} {
			if stop != nil {
				stop()
			}
		}
	case *wiping.News:
		if m.Group != "" {
			w.marks[m.Group] = m.Mark
		}
		w.hasNews, w.pause = true, 0
		w.alarm.Set(ctx, max(actors.EnvOf(ctx).Boot(), w.restEnds), &reviewDue{})
	case *reviewDue:
		w.alarm.Stop()
		w.review(ctx)
	case *taskEnded:
		if m.owner == w {
			m.then()
		}
	}
}

// start runs work as a task, and afterwards calls then in the actor.
func (w *wiper) start(ctx actor.Context, work func(context.Context), then func()) (cancel func()) {
	root, self := ctx.ActorSystem().Root, ctx.Self()
	return actors.Go(ctx, 0, func(task context.Context) {
		defer root.Send(self, &taskEnded{w, then})
		work(task)
	})
}

func (w *wiper) review(ctx actor.Context) {
	if w.stopSteward != nil {
		return
	}
	marks := w.marks
	w.marks, w.hasNews, w.restEnds = map[string]string{}, false, actors.EnvOf(ctx).Boot()+pauses.Min
	var err error
	w.stopSteward = w.start(ctx, func(task context.Context) { err = w.steward.review(task, marks) }, func() {
		w.stopSteward = nil
		n := w.steward.note
		if err != nil {
			w.steward.log.Debug("the review of wipes has failed", zap.Error(err))
		}
		if n.isOpen() && !n.Open.Wiped {
			w.work(ctx, n.pass(), n.Open.Scope)
		}
		if err != nil || w.hasNews || n.owedSince() != 0 {
			w.pause = pauses.After(w.pause)
			w.alarm.Set(ctx, actors.EnvOf(ctx).Boot()+w.pause, &reviewDue{})
		}
	})
}

func (w *wiper) work(ctx actor.Context, p pass, scope wiping.Scope) {
	if w.stopWorker == nil && !w.worker.reported.finishes(p) {
		w.stopWorker = w.start(ctx, func(task context.Context) { w.worker.work(task, p, scope) }, func() { w.stopWorker = nil })
	}
}

// local is how the tasks reach their node. It never changes.
type local struct {
	Config
	system  *actors.System
	log     *zap.Logger
	cluster Cluster
}

func newLocal(system *actors.System, cfg Config) *local {
	l := &local{Config: cfg, system: system, log: system.Log().Named("wipe")}
	l.cluster = Cluster{
		ID: cfg.ClusterID,
		Read: func(ctx context.Context, q *consensus.Query) (*consensus.Answer, error) {
			return ask[*consensus.Answer](ctx, l, actors.NameMetadata, q, answerTimeout)
		},
		Propose: func(ctx context.Context, command proto.Message) error {
			_, err := ask[*consensus.Proposed](ctx, l, actors.NameMetadata, consensus.NewPropose(command), answerTimeout)
			return err
		},
	}
	return l
}

func (l *local) runs(name string) bool {
	_, runs := l.system.ProcessRegistry.GetLocal(name)
	return runs
}

// ask sends a request to an actor of this node, and waits for the answer.
func ask[Answer, Request any](ctx context.Context, l *local, name string, request *Request, limit time.Duration) (none Answer, _ error) {
	if !l.runs(name) { // the request would end in the log as a dead letter
		return none, fmt.Errorf("actor %s doesn't run", name)
	}
	answer, err := live.AskWithin(ctx, l.system.ActorSystem, l.system.NewLocalPID(name), request, limit)
	switch answer := answer.(type) {
	case Answer:
		return answer, nil
	case *consensus.Failed:
		return none, answer.AsError()
	}
	if err == nil {
		err = fmt.Errorf("actor %s has answered with %T", name, answer)
	}
	return none, err
}
