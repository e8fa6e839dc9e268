package consumer

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

const (
	// queueTick is how often an agent looks at its locks and at the metadata.
	queueTick = 200 * time.Millisecond
	// queueReview is the pause between two reviews, which set the metrics and the findings.
	queueReview = 10 * time.Second
	// topicSetting tells operators which topic the app has given the queue. The name is a stored format.
	topicSetting = "topic"
)

// queueAgent runs one queue on one node. It is a single member of the queue, which polls for all of the node's workers
// (queue_jobs.go). Agents don't talk to each other, and any of them takes records from any partition.
type queueAgent struct {
	*config
	runner
	work JobFunc

	env        actors.Env
	log        *zap.Logger
	view       *topicview.View
	store      *delivery.Store
	dispatcher *delivery.Dispatcher
	// member is nil until the agent has joined the queue, and keys has the partitions that it was given.
	member *delivery.Member
	keys   []topic.Key
	// table is the copy of the metadata at the last tick, and hosts has the nodes that should take jobs according to it.
	table *topicview.Table
	hosts hosts
	// topicSeenAt is when the topic was last known to exist, or when the agent joined.
	topicSeenAt time.Duration

	jobs
	ticking            actors.Timer
	joining, reviewing task
	reviewAt           time.Duration
	isReviewer         bool
	logs               *topiclog.Client

	isDraining bool
	drainer    *actor.PID // waits until all jobs are acknowledged
	draining   task
}

// System makes the agent a ringactor.Node.
func (a *queueAgent) System() *actor.ActorSystem { return a.system }

// Receive handles one message.
func (a *queueAgent) Receive(ctx actor.Context) {
	a.ctx = ctx
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.system, a.env, a.view = ctx.ActorSystem(), actors.EnvOf(ctx), topicview.Of(ctx.ActorSystem())
		a.caller = "queue " + a.name
		a.log = actors.Of(ctx).Log().With(zap.String("queue", a.name), zap.String("topic", a.topic))
		a.store = delivery.NewStore(a, QueuePrefix+a.name)
		a.jobs.meters = newJobMeters(actors.Of(ctx).Metrics(), a.name)
		a.onTick()
	case *continuation:
		a.resume(m)
	case *router.Drain:
		a.drain()
	case *actor.Stopping, *actor.Restarting:
		a.stop()
	}
}

func (a *queueAgent) stop() {
	a.stopped = true
	if a.ticking != nil {
		a.ticking.Stop()
	}
	a.joining.stop()
	a.reviewing.stop()
	a.draining.stop()
	a.stopJobs()
	if a.dispatcher != nil {
		a.dispatcher.Close()
	}
	if a.isReviewer {
		a.store.Report(nil)
	}
	report(a.system, QueuePrefix+a.name, actors.Problem{})
}

func (a *queueAgent) onTick() {
	a.ticking = a.env.After(queueTick, a.ctx.Self(), &continuation{&a.runner, a.onTick})
	if table := a.view.Table(); table != a.table {
		a.table = table
		a.hosts = hostsOf(table.State, QueuePrefix+a.name)
	}
	isKnown := a.store.Exists() && a.table.Level >= featurelevel.Queues
	if isKnown && !a.joining.runs() && !a.isDraining && (a.member == nil || a.member.IsObsolete()) {
		a.join()
	}
	if a.member == nil {
		return
	}
	a.followTopic()
	a.review()
	a.tendLocks()
	a.proceed()
}

// join also replaces a member whose queue a repair has emptied.
func (a *queueAgent) join() {
	if a.dispatcher == nil {
		a.dispatcher = delivery.NewDispatcher(a.store, delivery.Config{Rules: a.rules, IsOneByOne: true})
		a.logs = topiclog.NewClient(a)
	}
	self := a.ctx.Self()
	wake := func() { a.system.Root.Send(self, &continuation{&a.runner, a.proceed}) }
	a.run(&a.joining, 0, func(ctx context.Context) func() {
		var member *delivery.Member
		err := a.announceTopic(ctx)
		if err == nil {
			member, err = a.dispatcher.Join(ctx, a.name, "", wake)
		}
		return func() {
			if err == nil {
				a.onJoined(member)
			}
		}
	})
}

// announceTopic writes nothing unless the queue is new, or an agent with another topic has run since, as a canary's does.
func (a *queueAgent) announceTopic(ctx context.Context) error {
	if err := a.store.Configure(ctx, a.name, []delivery.Setting{{Name: topicSetting, Value: a.topic}}, nil); err != nil {
		return err
	}
	return a.store.Subscribe(ctx, a.name, a.topic)
}

func (a *queueAgent) onJoined(member *delivery.Member) {
	if old := a.member; old != nil {
		actors.Go(a.ctx, 0, func(ctx context.Context) { _ = old.Leave(ctx, delivery.Return) }) // jobs hold their own locks
	}
	a.member, a.keys = member, nil
	a.topicSeenAt = a.env.Boot()
	a.followTopic()
	a.proceed()
}

// followTopic gives the member the partitions that the topic has now.
func (a *queueAgent) followTopic() {
	t, now := a.table.State.Topic(a.topic), a.env.Boot()
	id := hex.EncodeToString(t.GetId())
	if len(a.keys) > 0 && a.keys[0].TopicID != id {
		a.member.Remove(a.keys...)
		a.keys = nil
	}
	known := len(a.keys)
	for number := uint32(known); number < t.GetPartitions() && t.Tracked; number++ {
		a.keys = append(a.keys, topic.Key{Topic: a.topic, TopicID: id, Partition: number})
	}
	a.member.Add(a.keys[known:]...)

	var p actors.Problem
	if len(a.keys) > 0 {
		a.topicSeenAt = now
	} else if now-a.topicSeenAt >= stuckAfter {
		p.Message = fmt.Sprintf("queue %s waits for the topic %s, which doesn't exist", a.name, a.topic)
		p.NextStep = `compare the name with "rivven-node topics list"; create the topic, or deploy the app with the right name`
	}
	report(a.system, QueuePrefix+a.name, p)
}

// review runs on the first of the queue's hosts, so each figure is reported once.
func (a *queueAgent) review() {
	isReviewer := len(a.hosts) > 0 && a.hosts[0] == a.table.Node && !a.isDraining
	if a.isReviewer && !isReviewer {
		a.reviewing.stop()
		a.store.Report(nil)
	}
	a.isReviewer = isReviewer
	if !isReviewer || a.reviewing.runs() || a.env.Boot() < a.reviewAt {
		return
	}
	a.run(&a.reviewing, 2*queueReview, func(ctx context.Context) func() {
		var q *delivery.Queue
		err := a.announceTopic(ctx)
		if err == nil {
			q, err = a.store.Review(ctx, a.logs, a.name)
		}
		return func() {
			a.reviewAt = a.env.Boot() + queueReview
			if err != nil {
				return
			}
			a.store.Report([]delivery.Summary{{Name: a.name, Totals: delivery.Sum(partitionsOf(q))}})
			if a.queue.deadLetters == "" { // an earlier version of the app may have left the failure of a copy
				a.dispatcher.MoveDead(q)
			}
		}
	})
}

// mayTake is false on a node that an operator drains, unless no other node has the queue.
func (a *queueAgent) mayTake() bool { return !a.isDraining && slices.Contains(a.hosts, a.table.Node) }

// drain lets the running jobs finish, because the node is about to stop. After the handover it ends their contexts, and
// returns their records without counting the attempts. The sender gets an answer when all are acknowledged.
func (a *queueAgent) drain() {
	a.drainer = a.ctx.Sender()
	if !a.isDraining {
		a.isDraining = true
		a.after(&a.draining, a.handover, func() {
			a.interruptJobs()
			a.after(&a.draining, cancelGrace, a.giveUpJobs)
		})
	}
	a.proceed()
}

func (a *queueAgent) answerIfDrained() {
	if a.drainer != nil && a.isAtRest() {
		a.ctx.Send(a.drainer, &router.Drain{})
		a.drainer = nil
	}
}
