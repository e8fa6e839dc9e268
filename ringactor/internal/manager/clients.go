package manager

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/clientsession"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	maxWatchers        = 4_096
	maxClientCalls     = 4_096
	clientQuickRetries = 3
)

var clientRetries = backoff.Policy{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// topicClients serves the topic.Clients of this node. Their reads, and the changes that need no placement,
// go straight to the metadata group and don't involve the controller.
type topicClients struct {
	m        *manager
	sessions clientsession.Sessions
	calls    int

	ofTopics, ofKinds watchers
	confirmations     []confirmation
}

// watchers wait for a part of the metadata to differ from that in seen, which they have all seen. Each watcher gets one
// answer and then asks again, so nothing queues up for a slow watcher.
type watchers struct {
	pids []*actor.PID
	seen *metadata.State
}

// clientRetry is the timer after which a call is sent again.
type clientRetry struct {
	owner *topicClients
	again func()
}

func (c *topicClients) receive(ctx actor.Context) {
	sender := ctx.Sender()
	answer := func(result proto.Message, err error) { ctx.Send(sender, c.answer(result, err)) }
	switch msg := ctx.Message().(type) {
	case *nodeview.ReadTopics:
		query := &consensus.Query{Request: consensus.Pack(msg.Query), Stale: msg.Stale}
		c.call(ctx, &clientsession.Call{Message: query}, c.m.env.Boot()+msg.Timeout, func(result proto.Message, err error) {
			a := c.answer(result, err)
			a.MayBeStale = a.MayBeStale && msg.Stale
			ctx.Send(sender, a)
		})
	case *nodeview.ConfirmTopics:
		c.confirm(ctx, msg.Timeout)
	case *nodeview.WriteTopics:
		c.write(ctx, msg, answer)
	case *nodeview.AwaitTopics[metadata.State]:
		c.await(ctx, &c.ofTopics, msg.Seen, c.topicsDiffer(msg.Seen) || c.m.cache.loaded && msg.MayBeStale != c.m.links.own.OutOfTouch)
	case *nodeview.AwaitKinds[metadata.State]:
		c.await(ctx, &c.ofKinds, msg.Seen, c.kindsDiffer(msg.Seen))
	case *topicview.Refresh:
		c.m.view.refresh(ctx, msg.Topic, sender)
	case *clientRetry:
		if msg.owner == c {
			msg.again()
		}
	}
}

func (c *topicClients) answer(result proto.Message, err error) *nodeview.TopicsAnswer[metadata.State] {
	a := &nodeview.TopicsAnswer[metadata.State]{Result: result, Err: err, Cluster: c.m.cfg.ClusterID, MayBeStale: c.m.links.own.OutOfTouch}
	if c.m.cache.loaded {
		a.State, a.Index = new(c.m.cache.state), c.m.cache.index
	}
	return a
}

func (c *topicClients) refuse(code partition.Code, format string, args ...any) error {
	c.m.metrics.countFailure(code)
	return failed(code, format, args...).AsError()
}

// await answers the sender if it has news, and otherwise makes it a watcher.
func (c *topicClients) await(ctx actor.Context, w *watchers, seen *metadata.State, hasNews bool) {
	switch {
	case hasNews:
		ctx.Respond(c.answer(nil, nil))
	case len(w.pids) >= maxWatchers:
		ctx.Respond(c.answer(nil, c.refuse(partition.CodeBusy, "node %d has %d watchers of topics, which is the limit", c.m.cfg.NodeID, maxWatchers)))
	default:
		w.pids, w.seen = append(w.pids, ctx.Sender()), seen
	}
}

func (c *topicClients) topicsDiffer(seen *metadata.State) bool {
	return c.m.cache.loaded && (seen == nil || !c.m.cache.state.SameTopics(*seen))
}

func (c *topicClients) kindsDiffer(seen *metadata.State) bool {
	return c.m.cache.loaded && (seen == nil || !c.m.cache.state.SameKinds(*seen))
}

func (c *topicClients) onTableChanged(ctx actor.Context) {
	if c.topicsDiffer(c.ofTopics.seen) {
		c.wake(ctx, &c.ofTopics)
	}
	if c.kindsDiffer(c.ofKinds.seen) {
		c.wake(ctx, &c.ofKinds)
	}
}

func (c *topicClients) onTick(ctx actor.Context) {
	c.answerConfirmations(ctx)
	if c.m.ticks%int(nodeview.MaxTopicsWait/tickInterval) == 0 {
		c.m.metrics.source.Gauge("rivven_ring_topic_watchers", "Watchers that wait for a change of the topics; at most 4,096.").Set(float64(len(c.ofTopics.pids)))
		c.m.metrics.source.Gauge("rivven_ring_owner_watchers", "Subscribers that wait for a change of the owners of partitions; at most 4,096, and further ones poll.").Set(float64(len(c.ofKinds.pids)))
		c.wake(ctx, &c.ofTopics)
		c.wake(ctx, &c.ofKinds)
	}
}

func (c *topicClients) wake(ctx actor.Context, w *watchers) {
	for _, watcher := range w.pids {
		ctx.Send(watcher, c.answer(nil, nil))
	}
	*w = watchers{}
}

// write proposes a command for a topic once it knows that all nodes understand it. It reads the feature
// levels from the group, because the cache may not know yet that an older node has joined. That node's
// replica would halt at the command.
func (c *topicClients) write(ctx actor.Context, w *nodeview.WriteTopics, done func(proto.Message, error)) {
	deadline, command := c.m.env.Boot()+w.Timeout, w.Command
	if track, ok := command.(*metadata.TrackTopic); ok {
		epoch := metadata.NewEpoch(c.m.cfg.topicCluster(), c.m.env.Now())
		track = proto.CloneOf(track)
		track.Cluster, track.Floor, command = epoch.Cluster, epoch.Floor, track
	}
	if election, ok := command.(*metadata.ElectLeader); ok && election.AcceptLoss && election.NodeId == 0 && mustGuess(c.m.cache.state, election) {
		done(nil, c.refuse(partition.CodeInvalid, "the copies of %s/%d can't be compared yet: look at the app's data, and name the node with the best copy",
			election.Topic, election.Partition))
		return
	}
	command = withNewestRules(command)
	level, _ := metadata.CommandLevel(command)
	if update, ok := command.(*metadata.UpdateTopicConfig); ok {
		t := c.m.cache.state.Topic(update.Name)
		if err := cmp.Or(checkChange(t, update), c.m.checkTieringChange(t, update)); err != nil {
			done(nil, c.refuse(partition.CodeInvalid, "topic %q: %v", update.Name, err))
			return
		}
	}
	c.call(ctx, &clientsession.Call{Message: consensus.NewQuery(&metadata.ListNodes{})}, deadline, func(result proto.Message, err error) {
		list, _ := result.(*metadata.NodeList)
		if err == nil {
			err = c.checkLevels(list.GetNodes(), level)
		}
		if err != nil {
			done(nil, err)
			return
		}
		c.call(ctx, &clientsession.Call{Command: consensus.Pack(command)}, deadline, done)
	})
}

// withNewestRules sets the fields that switch on the rules which older entries lack.
func withNewestRules(command proto.Message) proto.Message {
	switch c := proto.Clone(command).(type) {
	case *metadata.UpdateTopicConfig:
		c.SetsMinimumRule = c.MinIsr != nil || c.ReplicationFactor != nil
		return c
	case *metadata.ElectLeader:
		c.MarksLoss = c.AcceptLoss
		return c
	}
	return command
}

// mustGuess reports whether an offline partition has several copies that are out of sync, and can't tell which is best.
func mustGuess(s metadata.State, e *metadata.ElectLeader) bool {
	t, p := s.Topic(e.Topic), s.Partition(e.Topic, e.Partition)
	if !t.GetTracked() || t.RanksCopies || p == nil || p.Leader != 0 || p.Recovery != nil || p.Unused {
		return false
	}
	open := slices.DeleteFunc(slices.Clone(p.Copies), func(c *metadata.Copy) bool { return !s.IsOpen(c) })
	return len(open) > 1 && !slices.ContainsFunc(open, func(c *metadata.Copy) bool { return slices.Contains(p.Isr, c.NodeId) })
}

func (c *topicClients) checkLevels(nodes []*metadata.Node, needed uint32) error {
	if len(nodes) == 0 {
		return c.refuse(partition.CodeUnavailable, "no node has registered yet, nothing was changed: try again")
	}
	for _, n := range nodes {
		if max(n.FeatureLevel, featurelevel.Floor) < needed {
			return c.refuse(partition.CodeInvalid, "this change of a topic needs feature level %d, but node %d has level %d: upgrade or remove that node first",
				needed, n.NodeId, n.FeatureLevel)
		}
	}
	return nil
}

// call repeats a query or a command until its outcome is known, or until a deadline on the boot clock.
func (c *topicClients) call(ctx actor.Context, call *clientsession.Call, deadline time.Duration, done func(proto.Message, error)) {
	if c.calls >= maxClientCalls {
		done(nil, c.refuse(partition.CodeBusy, "%d topic requests are waiting, this one had no effect: try again", maxClientCalls))
		return
	}
	c.calls++
	env := c.m.env
	attempts := &clientsession.Attempts{
		Request: func(message proto.Message, then func(any, error)) {
			actors.Ask(ctx, c.m.cfg.Meta, message, max(deadline-env.Boot(), clientRetries.Min), then)
		},
		After: func(d time.Duration, run func()) actors.Timer { return env.After(d, ctx.Self(), &clientRetry{c, run}) },
	}
	call.Ask = attempts.Ask
	call.Retry = func(again func()) bool {
		pause := clientRetries.At(call.Retries)
		// A call that had no effect soon fails back to its caller, who can repeat it on any node. A call with an
		// unknown outcome is retried here, because only this client session keeps it from being applied twice.
		handBack := !call.Unsure && call.Retries >= clientQuickRetries
		if handBack || call.Elsewhere || env.Boot()+pause >= deadline {
			return false
		}
		env.After(pause, ctx.Self(), &clientRetry{c, again})
		return true
	}
	call.Done = func() {
		c.calls--
		done(c.outcome(call))
	}
	c.sessions.Send(call)
}

func (c *topicClients) outcome(call *clientsession.Call) (proto.Message, error) {
	if answer, ok := call.Answer.(*consensus.Answer); ok {
		return answer.GetResult().UnmarshalNew()
	}
	failure, isFailure := errors.AsType[*consensus.Error](call.Err)
	switch {
	case call.Err == nil:
		return &metadata.Noop{}, nil
	case call.Unsure && call.Command != nil:
		return nil, c.refuse(partition.CodeUnknownOutcome, "the change may or may not take effect, describe the topic before you repeat it: %v", call.Err)
	case !isFailure, failure.Code == consensus.CodeUnknownOutcome: // only a read, or opening the session, has an unknown outcome
		failure = &consensus.Error{Code: consensus.CodeTimeout, Message: "no quorum of the metadata group answered in time, nothing was changed: try again"}
	}
	code := cmp.Or(clientCodes[failure.Code], partition.CodeUnavailable)
	if failure.Reason == metadata.ReasonNotFound || failure.Reason == metadata.ReasonAlreadyExists {
		code = refusalCodes[failure.Reason]
	}
	c.m.metrics.countFailure(code)
	return nil, &groupError{failure, &partition.Error{Code: code, Message: failure.Message, Reason: failure.Reason}}
}

// clientCodes maps the metadata group's error codes to the codes of package partition, for calls that had no effect.
var clientCodes = map[consensus.Code]partition.Code{
	consensus.CodeRefused:   partition.CodeInvalid,
	consensus.CodeInvalid:   partition.CodeInvalid,
	consensus.CodeNotLeader: partition.CodeNoLeader,
	consensus.CodeBusy:      partition.CodeBusy,
	consensus.CodeTooLarge:  partition.CodeTooLarge,
}

// groupError is an error of package partition that keeps the group's failure, from which the admin API takes its code.
type groupError struct {
	cause *consensus.Error
	as    *partition.Error
}

func (e *groupError) Error() string   { return e.as.Message }
func (e *groupError) Unwrap() []error { return []error{e.cause, e.as} }
