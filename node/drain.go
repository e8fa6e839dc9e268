package node

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/checkup"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/internal/start/raftwiring"
	"github.com/hupe1980/rivven-cluster/node/internal/start/swimwiring"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// Drain tells the root actor to stop the node in an orderly way:
//
//  1. /readyz reports the node as draining. The admin API refuses new requests and finishes the running ones, and Kafka's clients are sent to other nodes.
//     Ordinary actors and singletons stop, and their successors get the messages that they haven't begun.
//  2. Other replicas take over the leadership of every Raft group that this node leads. Its running activities
//     have until five seconds before Timeout to finish. Its consumers finish their calls and store their
//     cursors by then too. After that, new requests of this node to kinds are refused, and open ones have five seconds.
//  3. The producers of logs refuse new events. Those that they have accepted have until five seconds before Timeout to
//     be stored, and at least a second. [Node.Err] counts the events that have failed during the stop, or are left at its end.
//  4. The node leaves the membership, and other nodes take over the partitions that it leads. It waits for as long
//     as that makes progress, until two seconds before Timeout.
//  5. The partition manager, the membership, bootstrap and all Raft groups stop, including an app's own.
//  6. The remote sends what is queued and closes its connections. Then the storage closes.
//
// Each step has a time limit, after which the next one starts. Only the storage stays open for as long as one of the
// node's actors blocks. [Node.Shutdown] sends Drain and waits. Actors must not block, so they send it themselves.
type Drain struct {
	// Timeout is the time within which the node should have stopped. The default is 30 s, plus twice the longest
	// [ringactor.StopTimeout] that a kind of the node has set. A node that has just taken a partition over waits for the
	// actors of its predecessor, and then for its own.
	Timeout time.Duration
}

const (
	defaultDrainTimeout = 30 * time.Second
	// drainReserve is the part of the timeout that activities don't get, unless that is more than half of it.
	drainReserve = 5 * time.Second
	// stopReserve is the part of the timeout that is kept for stopping the actors and closing the storage.
	stopReserve = 2 * time.Second
	// consumersReserve is enough for consumers to end their calls and store their cursors, unless they ask for longer handovers.
	consumersReserve = 8 * time.Second
	// leastFlush is the time that producers get if the steps before them have used up theirs.
	leastFlush = time.Second
	// flushInterval is the time between two looks at the producers.
	flushInterval = 20 * time.Millisecond
	// attemptsInterval is the time between two looks at the activities.
	attemptsInterval = 100 * time.Millisecond
	// transferInterval is the time after which a node that waits for activities gives away the groups that it has got back.
	transferInterval = 2 * time.Second
)

// attemptsCheck checks again whether activities are running.
type attemptsCheck struct{}

// flushCheck checks again whether producers have events without an outcome.
type flushCheck struct{ until time.Duration }

// stopOverdue ends the wait for the actors that must stop before the remote does.
type stopOverdue struct{}

// requestsDone reports that all running requests to the admin API are answered.
type requestsDone struct{}

// handOverCheck checks again whether the node still leads a partition.
type handOverCheck struct {
	until time.Duration
	// left is the lowest number of partitions that the node was seen to lead.
	left int
}

// drainer carries out a [Drain]. Its methods run in the root actor.
type drainer struct {
	root *root
	// attemptsUntil ends the wait for activities, during which transferAt is the time of the next transfers. Both are on Env.Boot.
	attemptsUntil, transferAt time.Duration
	// handOverUntil ends the wait for the partitions of topics, however well it goes.
	handOverUntil time.Duration
	// notTransferred counts the groups whose leadership no other replica took over, and transferErr is the error of the last one.
	notTransferred int
	transferErr    error
	stopping       map[string]bool // actors that must stop before the remote does; nil unless stopActors has run
	stopTimer      actors.Timer    // limits the wait for them
}

// transfersMax is the number of groups whose leadership is transferred at the same time.
const transfersMax = 64

func (d *drainer) begin(ctx actor.Context, timeout time.Duration) {
	if d.root.draining {
		return
	}
	d.root.draining = true
	d.root.backlog().BeginStop()
	var longestStop time.Duration
	for _, k := range d.root.node.opts.kinds {
		longestStop = max(longestStop, k.StopTimeout())
	}
	timeout = cmp.Or(timeout, defaultDrainTimeout+2*longestStop)
	d.attemptsUntil = actors.EnvOf(ctx).Boot() + timeout - min(drainReserve, timeout/2)
	d.handOverUntil = actors.EnvOf(ctx).Boot() + timeout - stopReserve
	d.root.publish(func(f *nodeState) { f.draining = true })
	d.root.log.Info("draining")
	if d.root.isRunning(actors.NameGroups) {
		ctx.Send(d.root.pid(actors.NameGroups), &hosting.NodeStopping{})
	}
	if d.root.history != nil { // before the streams end
		d.root.history.Record(client.Event{Type: client.EventNodeUnready, Node: d.root.node.cfg.ID, Reason: "it is about to stop", Message: "this node is about to stop"})
	}
	if d.root.http == nil && d.root.kafka == nil {
		d.finishRequests(ctx)
		return
	}
	self, system := ctx.Self(), ctx.ActorSystem()
	d.root.drainClients(func() { system.Root.Send(self, &requestsDone{}) })
}

// finishRequests first stops the ordinary actors, which may still need to send requests.
func (d *drainer) finishRequests(ctx actor.Context) {
	isOrdinary := func(k ringactor.Kind) bool { return k.Type.IsOrdinary() }
	if !d.root.isRunning(actors.NameRing) || !slices.ContainsFunc(d.root.node.opts.kinds, isOrdinary) {
		d.finishAttempts(ctx)
		return
	}
	left := max(d.attemptsUntil-actors.EnvOf(ctx).Boot(), routerTimeout)
	actors.Ask(ctx, d.root.node.managerPID(), &router.Drain{}, left, func(any, error) {
		d.finishAttempts(ctx)
	})
}

// finishAttempts starts no further activity, and waits for those that run. Their partitions get other
// leaders first, which start the new ones. The router stays, because the attempts report through it and
// may send requests of their own.
func (d *drainer) finishAttempts(ctx actor.Context) {
	if !d.root.isRunning(actors.NameAttempts) {
		d.finishConsumers(ctx)
		return
	}
	env := actors.EnvOf(ctx)
	if env.Boot() >= d.attemptsUntil-consumersReserve { // activities must not use up the consumers' time
		for _, agent := range d.consumers() {
			ctx.Send(agent, &router.Drain{})
		}
	}
	late := env.Boot() >= d.attemptsUntil
	actors.Ask(ctx, d.root.pid(actors.NameAttempts), &ringactor.DrainAttempts{Abandon: late}, routerTimeout, func(res any, _ error) {
		again := func() { env.After(attemptsInterval, ctx.Self(), &attemptsCheck{}) }
		switch answer, _ := res.(*ringactor.DrainAttempts); {
		case answer == nil || answer.Open == 0 || late:
			d.finishConsumers(ctx)
		case env.Boot() >= d.transferAt:
			if d.transferAt == 0 {
				d.root.log.Info("waiting for activities", zap.Int("attempts", answer.Open), zap.Duration("at_most", d.attemptsUntil-env.Boot()))
			}
			d.transferAt = env.Boot() + transferInterval
			d.transferLeaderships(ctx, again)
		default:
			again()
		}
	})
}

// consumers returns the agents of this node's consumers and queues.
func (d *drainer) consumers() (agents []*actor.PID) {
	for _, k := range d.root.node.opts.kinds {
		id := actors.NameRing + "/" + k.Name
		hasAgent := strings.HasPrefix(k.Name, consumer.KindPrefix) || strings.HasPrefix(k.Name, consumer.QueuePrefix)
		if hasAgent && d.root.isRunning(id) {
			agents = append(agents, d.root.pid(id))
		}
	}
	return agents
}

// finishConsumers waits until the consumers have stored their cursors, for which they need the router. It comes as late as
// possible, because their partitions stand still from now until the node has left.
func (d *drainer) finishConsumers(ctx actor.Context) {
	left := max(d.attemptsUntil-actors.EnvOf(ctx).Boot(), attemptsInterval)
	fanout.Each(d.consumers(), math.MaxInt, func(agent *actor.PID, done func()) {
		actors.Ask(ctx, agent, &router.Drain{}, left, func(any, error) { done() })
	}, func() { d.drainRouter(ctx) })
}

// drainRouter waits for the answers to this node's requests to kinds, while all groups still
// have their leaders. A node of StartRaft has no kinds, and waits for the proposals to its group instead.
func (d *drainer) drainRouter(ctx actor.Context) {
	if run := d.root.node.opts.components; d.root.spawned && run.raft && !run.ring {
		d.root.group().Drain(ctx, d.attemptsUntil-actors.EnvOf(ctx).Boot(), func() { d.transferLeaderships(ctx, func() { d.leave(ctx) }) })
		return
	}
	if !d.root.spawned || !d.root.isRunning(actors.NameRouter) {
		d.transferLeaderships(ctx, func() { d.flushProducers(ctx) })
		return
	}
	actors.Ask(ctx, d.root.pid(actors.NameRouter), &router.Drain{}, routerTimeout, func(any, error) {
		d.transferLeaderships(ctx, func() { d.flushProducers(ctx) })
	})
}

// flushProducers waits for the events that producers have accepted. The actors, activities and consumers that feed them
// have ended by now. It comes before the node leaves, because the logs may need this node's replicas.
func (d *drainer) flushProducers(ctx actor.Context) {
	backlog := d.root.backlog()
	backlog.Close()
	if backlog.IsEmpty() {
		d.leave(ctx)
		return
	}
	now := actors.EnvOf(ctx).Boot()
	until := max(d.attemptsUntil, now+leastFlush)
	d.root.log.Info("waiting for producers", zap.Duration("at_most", until-now))
	d.checkFlush(ctx, &flushCheck{until})
}

func (d *drainer) checkFlush(ctx actor.Context, m *flushCheck) {
	if env := actors.EnvOf(ctx); !d.root.backlog().IsEmpty() && env.Boot() < m.until {
		env.After(flushInterval, ctx.Self(), m)
		return
	}
	d.transferLeaderships(ctx, func() { d.leave(ctx) }) // it may have got some back meanwhile
}

func (r *root) backlog() *lifetime.Backlog { return &lifetime.Of(r.node.System()).Backlog }

// reportUnstored runs after the producers have stopped, and have failed the events that were left.
func (r *root) reportUnstored() {
	if failed := r.backlog().TakeFailed(); failed > 0 {
		r.node.addErr(fmt.Errorf("node %d stopped without an acknowledgement for %s that its producers had accepted",
			r.node.cfg.ID, plural.Of(int(failed), "event")))
	}
}

// isRunning reports whether this node has an actor with that id.
func (r *root) isRunning(id string) bool {
	_, found := r.node.system.ProcessRegistry.GetLocal(id)
	return found
}

// runningGroups returns the Raft groups with a running replica on this node, sorted: the node's own and those of an app.
func (r *root) runningGroups() []string {
	if r.storage.Store == nil {
		return nil
	}
	groups := append(r.storage.Store.Groups(), r.node.opts.group)
	slices.Sort(groups)
	return slices.DeleteFunc(slices.Compact(groups), func(group string) bool { return !r.isRunning(actors.RaftName(group)) })
}

// transferLeaderships transfers the leadership of every group that this node leads.
func (d *drainer) transferLeaderships(ctx actor.Context, then func()) {
	d.notTransferred = 0
	fanout.Each(d.root.runningGroups(), transfersMax, func(group string, done func()) {
		raftwiring.TransferLeadership(ctx, group, func(err error) {
			if err != nil {
				d.notTransferred, d.transferErr = d.notTransferred+1, fmt.Errorf("group %s: %w", group, err)
			}
			done()
		})
	}, then)
}

func (d *drainer) leave(ctx actor.Context) {
	if d.notTransferred > 0 {
		d.root.log.Warn("leadership transfer failed, which is expected if the other nodes stop, too", zap.Int("groups", d.notTransferred), zap.Error(d.transferErr))
	}
	if !d.root.spawned || !d.root.node.opts.components.swim {
		d.stopActors(ctx)
		return
	}
	swimwiring.Leave(ctx, func() {
		ctx.Send(ctx.Self(), &handOverCheck{until: actors.EnvOf(ctx).Boot() + handOverTimeout, left: math.MaxInt})
	})
}

func (d *drainer) checkHandOver(ctx actor.Context, m *handOverCheck) {
	if !d.root.node.opts.components.ring {
		d.stopActors(ctx)
		return
	}
	actors.Ask(ctx, d.root.node.managerPID(), &nodeview.CountLed{}, time.Second, func(res any, _ error) {
		led, answered := res.(*nodeview.Led)
		env := actors.EnvOf(ctx)
		if answered && led.Transferable < m.left {
			m.left, m.until = led.Transferable, max(m.until, min(env.Boot()+handOverTimeout, d.handOverUntil))
		}
		if answered && led.Transferable > 0 && env.Boot() < m.until {
			env.After(50*time.Millisecond, ctx.Self(), m)
			return
		}
		d.root.log.Info("drained", zap.Bool("leads_partitions", !answered || led.Transferable > 0))
		d.stopActors(ctx)
	})
}

// stopActors stops the actors that use the storage and the remote. The remote still runs, so that nodes that watch these actors, or
// wait for an answer, are notified immediately.
func (d *drainer) stopActors(ctx actor.Context) {
	// The actor that runs the groups of kinds stops before these, because it would start them again.
	names := []string{checkup.Name, actors.NameMetadata, actors.NameRouter, actors.NameRing, actors.NameGroups, actors.NameSwim, actors.NameBootstrap}
	if wiper := d.root.wiper; wiper != nil {
		ctx.Stop(wiper)
	}
	for _, group := range d.root.runningGroups() {
		names = append(names, actors.RaftName(group))
	}
	d.stopping = make(map[string]bool)
	for _, name := range names {
		if d.root.isRunning(name) {
			d.stopping[name] = true
			ctx.Watch(d.root.pid(name)) // an app's group is not a child of this actor
			ctx.Stop(d.root.pid(name))
		}
	}
	d.stopTimer = actors.EnvOf(ctx).After(d.timeToStop(ctx), ctx.Self(), &stopOverdue{})
	d.stopRemote(ctx)
}

// timeToStop returns how long to wait for actors that are told to stop now.
func (d *drainer) timeToStop(ctx actor.Context) time.Duration {
	return max(d.handOverUntil-actors.EnvOf(ctx).Boot(), stopGrace)
}

// onStopOverdue goes on without the actors that block, so that the other nodes at least see this one end.
func (d *drainer) onStopOverdue(ctx actor.Context) {
	if len(d.stopping) == 0 {
		return
	}
	left := strings.Join(slices.Sorted(maps.Keys(d.stopping)), ", ")
	d.root.log.Warn("some actors have not stopped in time", zap.String("actors", left))
	d.root.node.addErr(fmt.Errorf("node %d has not waited for these actors, which didn't stop in time: %s",
		d.root.node.cfg.ID, left))
	clear(d.stopping)
	d.stopRemote(ctx)
}

// onRootStopping tells [Node.Shutdown] how long the root actor's children may take.
func (d *drainer) onRootStopping(ctx actor.Context) {
	n := d.root.node
	if n.system == nil || isClosed(n.stopping) {
		return
	}
	var children []string
	for _, child := range ctx.Children() {
		children = append(children, child.GetId())
	}
	d.root.publish(func(f *nodeState) {
		f.lastChildren = children
		f.timeToStop = d.timeToStop(ctx)
	})
	close(n.stopping)
}

// stopRemote drains the remote after the last of these actors has stopped, and then stops the root actor.
func (d *drainer) stopRemote(ctx actor.Context) {
	if d.stopping == nil || len(d.stopping) > 0 {
		return
	}
	d.stopping = nil
	d.stopTimer.Stop()
	wiring.DrainAndStop(ctx)
}
