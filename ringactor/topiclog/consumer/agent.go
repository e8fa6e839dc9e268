package consumer

import (
	"bytes"
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/cursorpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/logcalls"
)

const (
	// retryPause follows a failed request for the metadata or the subscription.
	retryPause = 250 * time.Millisecond
	// idleCheck is the time in which each idle partition adds one check of the claims.
	idleCheck = 15 * time.Second
)

// agent runs one consumer on one node. It follows the node's copy of the metadata, and keeps a worker for each partition
// that falls to this node. Agents don't talk to each other: while two disagree, the claims decide who may commit.
//
// Whatever blocks runs as a task, which returns a continuation. Only continuations touch the agent and its workers.
type agent struct {
	*config
	runner
	env  actors.Env
	log  *zap.Logger
	logs *topiclog.Client
	view *topicview.View

	subscription *cursorpb.Subscription
	state        metadata.State
	hosts        hosts
	workers      map[uint32]*worker
	// lastRevoked is the value for which all claims have been compared. A new claim clears it.
	lastRevoked string

	isDraining bool
	drainer    *actor.PID // waits until no worker is left

	following, watching, checking task
	commitRound, restoring        task
	health                        health
}

// Receive handles one message.
func (a *agent) Receive(ctx actor.Context) {
	a.ctx = ctx
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.system, a.env, a.view = ctx.ActorSystem(), actors.EnvOf(ctx), topicview.Of(ctx.ActorSystem())
		a.log = actors.Of(ctx).Log().With(zap.String("consumer", a.name), zap.String("topic", a.topic))
		a.caller = "consumer " + a.name
		a.workers = map[uint32]*worker{}
		a.health = newHealth(actors.Of(ctx).Metrics(), a.name)
		a.subscribe()
	case *continuation:
		a.resume(m)
	case *router.Drain:
		a.drain()
	case *actor.Stopping, *actor.Restarting:
		a.stopped = true
		a.following.stop()
		a.watching.stop()
		a.checking.stop()
		a.commitRound.stop()
		a.restoring.stop()
		a.noteTopic(true)
		a.releaseAll()
		a.review()
	}
}

// subscribe stores which partitions are older than the consumer, unless an earlier agent has done so.
func (a *agent) subscribe() {
	again := func() { a.after(&a.following, retryPause, a.subscribe) }
	if a.view.Table().State.Kind(a.cursors.Name) == nil {
		again()
		return
	}
	a.run(&a.following, 0, func(ctx context.Context) func() {
		if logcalls.Refresh(ctx, a.system, a.topic) != nil {
			return again
		}
		t, _ := a.view.Partition(a.topic, 0)
		r, err := request(ctx, a, a.cursors, subscriptionKey, &cursorpb.Subscription{Topic: a.topic, TopicId: hex.EncodeToString(t.GetId()), Partitions: t.GetPartitions()})
		if err != nil {
			return again
		}
		return func() {
			if t == nil {
				a.log.Info("the consumer waits for its topic to be created")
			}
			a.subscription, a.logs = r.Subscription, topiclog.NewClient(a)
			a.follow(&nodeview.AwaitTopics[metadata.State]{})
		}
	})
}

// restoreSubscription stores this agent's topic again if another has replaced it, as that of a canary does.
func (a *agent) restoreSubscription() {
	if a.isDraining || !slices.Contains(a.hosts, a.view.Table().Node) {
		return
	}
	own := a.subscription
	a.run(&a.restoring, 0, func(ctx context.Context) func() {
		r, err := request(ctx, a, a.cursors, subscriptionKey, &cursorpb.Read{})
		if err == nil && r.Subscription != nil && r.Subscription.Topic != a.topic {
			_, err = request(ctx, a, a.cursors, subscriptionKey, own)
		}
		return func() {
			if err != nil {
				a.after(&a.restoring, storePauses.Max, a.restoreSubscription)
			}
		}
	})
}

// follow waits for the next change of the topics or the nodes.
func (a *agent) follow(next *nodeview.AwaitTopics[metadata.State]) {
	a.run(&a.following, 0, func(ctx context.Context) func() {
		res, _ := live.AskWithin(ctx, a.system, a.system.NewLocalPID(actors.NameRing), next, 2*nodeview.MaxTopicsWait)
		return func() {
			answer, ok := res.(*nodeview.TopicsAnswer[metadata.State])
			if !ok || answer.Err != nil || answer.State == nil {
				a.after(&a.following, retryPause, func() { a.follow(next) })
				return
			}
			a.advance(*answer.State)
			a.follow(&nodeview.AwaitTopics[metadata.State]{Seen: answer.State, MayBeStale: answer.MayBeStale})
		}
	})
}

// advance looks at all partitions only if the topic or the hosts have changed.
func (a *agent) advance(state metadata.State) {
	before, formerHosts := a.state, a.hosts
	a.state, a.hosts = state, hostsOf(state, a.cursors.Name)
	old, now := before.Topic(a.topic), state.Topic(a.topic)
	if !bytes.Equal(old.GetId(), now.GetId()) {
		a.releaseAll()
	}
	a.noteTopic(now != nil)
	if slices.ContainsFunc(formerHosts, func(id uint64) bool { return !slices.Contains(a.hosts, id) }) {
		a.restoreSubscription()
	}
	switch {
	case now == nil:
	case old != now || !slices.Equal(formerHosts, a.hosts):
		for p := range state.PartitionsOf(a.topic) {
			a.place(p)
		}
	default:
		for _, p := range state.ChangedPartitions(before) {
			if p.GetTopic() == a.topic {
				a.place(p)
			}
		}
	}
	if !a.watching.runs() {
		a.watch()
	}
}

func (a *agent) isMine(p *metadata.Partition) bool {
	return p != nil && !a.isDraining && a.hosts.choose(p.Partition, p.Leader, p.Isr) == a.view.Table().Node
}

func (a *agent) place(p *metadata.Partition) {
	switch w, isMine := a.workers[p.Partition], a.isMine(p); {
	case w == nil && isMine:
		w = &worker{agent: a, partition: p.Partition, key: keyOf(a.topic, p.Partition), leader: p.Leader, pace: newPace(a.handover, a.timeout)}
		a.workers[p.Partition] = w
		w.takeOver()
	case w == nil:
	case !isMine:
		w.leave()
	case w.leader != p.Leader:
		w.leader = p.Leader
		if w.phase == fetching { // a dead leader would never answer
			w.fetch()
		}
	}
}

func (a *agent) release(w *worker) {
	w.dropClaim()
	delete(a.workers, w.partition)
	a.reviewSoon()
	a.answerIfDrained()
}

func (a *agent) releaseAll() {
	for _, w := range a.sortedWorkers() {
		a.release(w)
	}
}

func (a *agent) sortedWorkers() (all []*worker) {
	for _, partition := range slices.Sorted(maps.Keys(a.workers)) {
		all = append(all, a.workers[partition])
	}
	return all
}

// watch looks for resets, which an idle worker would otherwise notice only with its next commit.
func (a *agent) watch() {
	if len(a.workers) == 0 {
		return
	}
	a.after(&a.watching, max(idleCheck/time.Duration(len(a.workers)), time.Second), func() {
		a.checkClaims()
		a.watch()
	})
}

// checkClaims takes one read for all partitions, unless a claim has been revoked since the last check.
func (a *agent) checkClaims() {
	if a.checking.runs() {
		return
	}
	a.run(&a.checking, 0, func(ctx context.Context) func() {
		r, err := request(ctx, a, a.cursors, subscriptionKey, &cursorpb.Read{})
		return func() {
			switch {
			case err != nil:
			case r.Subscription == nil: // a repair has emptied the kind
				a.watching.stop()
				a.releaseAll()
				a.state = metadata.State{}
				a.subscribe()
			case r.LastRevoked != a.lastRevoked:
				a.compareClaims(r.LastRevoked)
			}
		}
	})
}

func (a *agent) compareClaims(lastRevoked string) {
	held := map[*worker]string{}
	for _, w := range a.sortedWorkers() {
		if w.token != "" {
			held[w] = w.token
		}
	}
	a.lastRevoked = lastRevoked
	a.run(&a.checking, 0, func(ctx context.Context) func() {
		records, err := readAll(ctx, a, a.cursors)
		return func() {
			if err != nil {
				a.lastRevoked = ""
				return
			}
			for _, w := range a.sortedWorkers() {
				if w.token != "" && held[w] == w.token && records[w.key].GetToken() != w.token {
					w.onRevoked()
				}
			}
		}
	})
}
