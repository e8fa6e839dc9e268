package kafkagroups

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/logwatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

const (
	// reviewInterval is the pause between two reviews, and retryPause that after a review which couldn't read the groups.
	reviewInterval, retryPause = 20 * time.Second, time.Second
	// reviewTimeout limits each of a review's two steps.
	reviewTimeout = 20 * time.Second
	// maxLagSeries is how many groups have a metric for their lag. They are those that lag most.
	maxLagSeries = 100

	lagMetric = "rivven_kafka_group_lag_events"
)

// reviewer is the part of the tracker that reads all groups from time to time. It finds the members whose joins went to
// another tracker, sets the metrics, follows the lags, deletes idle groups, and makes room in groups that have many offsets in deleted topics.
type reviewer struct {
	reviews   uint64 // that have begun
	cancel    func() // ends the step that runs
	isStopped bool
	// hasReviewed is also set after a review that has failed, so that a lost partition of groups keeps no others from
	// forming.
	hasReviewed bool
	// stoppedGroups is how many groups waited for a reset at the last review.
	stoppedGroups int
	// usage is what was last reported about the limits.
	usage  actors.Problem
	trends trends
	// idle has the idle groups that the last review has kept, by owner and with the oldest first.
	idle map[string][]idleGroup

	metrics                              actors.Metrics
	groupCount, memberCount, unknownLags actors.Gauge
	lags                                 map[string]actors.Gauge // by group
}

// continuation takes the result of a step back to its tracker.
type continuation struct {
	of  *sessionTracker
	run func(actor.Context)
}

// IgnoreDeadLetterLogging keeps the last step of a stopped tracker out of protoactor's log.
func (*continuation) IgnoreDeadLetterLogging() {}

// step runs something that blocks, and then the function that it returns as the tracker.
func (st *sessionTracker) step(ctx actor.Context, timeout time.Duration, work func(context.Context) func(actor.Context)) {
	self, root := ctx.Self(), ctx.ActorSystem().Root
	st.cancel = actors.Go(ctx, timeout, func(ctx context.Context) { root.Send(self, &continuation{st, work(ctx)}) })
}

func (st *sessionTracker) startReviews(ctx actor.Context) {
	st.metrics, st.lags = actors.Of(ctx).Metrics(), map[string]actors.Gauge{}
	st.groupCount = st.metrics.Gauge("rivven_kafka_groups", "Consumer groups of Kafka's clients in the cluster. One node reports them.")
	st.memberCount = st.metrics.Gauge("rivven_kafka_group_members", "Members of all consumer groups. One node reports them.")
	st.unknownLags = st.metrics.Gauge("rivven_kafka_groups_with_unknown_lag", "Consumer groups whose lag is unknown in some partition, as before their first commit. One node reports them.")
	st.review(ctx)
}

func (st *sessionTracker) stopReviews() {
	st.isStopped = true
	if st.cancel != nil {
		st.cancel()
		st.groupCount.Set(0)
		st.memberCount.Set(0)
		st.client.queues.Report(nil)
		st.reportStopped(nil)
		st.reportUsage(nil)
		st.reportLags(nil)
	}
}

func (st *sessionTracker) reviewAfter(ctx actor.Context, pause time.Duration) {
	st.step(ctx, 0, func(ctx context.Context) func(actor.Context) {
		_ = live.Sleep(ctx, st.client.system, pause) // it fails only if the tracker has stopped
		return st.review
	})
}

func (st *sessionTracker) review(ctx actor.Context) {
	st.reviews++
	st.step(ctx, reviewTimeout, func(ctx context.Context) func(actor.Context) {
		var groups []client.KafkaGroup
		var members []*groupspb.Admit
		var idle []idleGroup
		var shares []string
		err := st.client.List(ctx, func(name string, g *groupspb.Group) {
			groups = append(groups, client.KafkaGroup{Name: name, Owner: g.Owner, MemberCount: len(g.Members)})
			if g.IsShare {
				shares = append(shares, name)
			}
			if g.IdleSinceMs != 0 && len(g.Members) == 0 {
				idle = append(idle, idleGroup{name, g.Owner, g.IdleSinceMs})
			}
			for _, m := range g.Members {
				members = append(members, &groupspb.Admit{Group: name, Member: m.Id, SessionMs: m.SessionMs})
			}
		})
		return func(ctx actor.Context) {
			st.hasReviewed = true
			if err != nil {
				st.reviewAfter(ctx, retryPause)
				return
			}
			st.adopt(ctx, groups, members)
			st.reportUsage(groups)
			st.measureLags(ctx, groups, idle, shares)
		}
	})
}

// adopt watches all that a review has found, and forgets the groups that are gone.
func (st *sessionTracker) adopt(ctx actor.Context, groups []client.KafkaGroup, members []*groupspb.Admit) {
	for _, g := range groups {
		st.watchGroup(g.Name, g.Owner)
	}
	for _, m := range members {
		if g := st.groups[m.Group]; g.sessions[m.Member] == nil {
			st.watchMember(ctx, g, m.Member, m.SessionMs)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(st.groups)) {
		if st.groups[name].review < st.reviews {
			st.forgetIfEmpty(name)
		}
	}
	st.groupCount.Set(float64(len(groups)))
	st.memberCount.Set(float64(len(members)))
}

// forgetIfEmpty stops counting a group that no longer exists, unless it still has sessions.
func (st *sessionTracker) forgetIfEmpty(name string) {
	if g := st.groups[name]; g != nil && len(g.sessions) == 0 {
		st.charge(g, -1)
		delete(st.groups, name)
	}
}

func (st *sessionTracker) measureLags(ctx actor.Context, groups []client.KafkaGroup, idle []idleGroup, shares []string) {
	surplus, kept := splitSurplus(idle, groups)
	groups = slices.DeleteFunc(groups, func(g client.KafkaGroup) bool {
		_, isShare := slices.BinarySearch(shares, g.Name)
		return isShare
	})
	st.idle = byOwner(kept)
	st.step(ctx, reviewTimeout, func(ctx context.Context) func(actor.Context) {
		st.client.dropIdle(ctx, surplus, "its owner has too many groups")
		awaitQueues := live.Ahead(st.client.system, func() ([]delivery.Summary, error) {
			return NewInspector(st.client).reviewShares(ctx, shares), nil
		})
		s := NewInspector(st.client).newSurvey()
		s.addLags(ctx, groups, nil)
		spent := slices.DeleteFunc(kept, func(g idleGroup) bool { return !s.isSpent[g.name] })
		st.client.dropIdle(ctx, spent, "the logs no longer have the records at its offsets")
		for _, o := range s.outdated {
			_, _ = st.client.ask(ctx, o.group, o.forget) // the next review tries again
		}
		queues, _ := awaitQueues() // it has no error
		return func(ctx actor.Context) {
			st.client.queues.Report(queues)
			st.reportStopped(groups)
			st.trends = st.trends.after(groups, s.standings, actors.EnvOf(ctx).Now())
			st.reportLags(withoutUnassigned(withoutIdle(groups, idle), s.standings))
			st.reviewAfter(ctx, reviewInterval)
		}
	})
}

// withoutUnassigned leaves out the uncommitted partitions that no member has. The group may begin at their end, or never
// read them, so they are no reason for an alert.
func withoutUnassigned(groups []client.KafkaGroup, standings map[string]standing) []client.KafkaGroup {
	for i := range groups {
		groups[i].Unknown -= standings[groups[i].Name].unassigned
	}
	return groups
}

// reportLags replaces the series. A group whose lag is unknown has none, because 0 would look healthy.
func (st *sessionTracker) reportLags(groups []client.KafkaGroup) {
	unknown := 0
	for i := range groups {
		if groups[i].Problem != "" || groups[i].Unknown > 0 {
			unknown++
		}
	}
	st.unknownLags.Set(float64(unknown))
	groups = slices.DeleteFunc(groups, func(g client.KafkaGroup) bool {
		return g.Problem != "" || len(g.Topics) == 0 || g.Unknown > 0 && g.Lag == 0
	})
	slices.SortStableFunc(groups, func(a, b client.KafkaGroup) int { return cmp.Compare(b.Lag, a.Lag) })
	groups = groups[:min(len(groups), maxLagSeries)]
	for _, name := range slices.Sorted(maps.Keys(st.lags)) {
		if slices.ContainsFunc(groups, func(g client.KafkaGroup) bool { return g.Name == name }) {
			continue
		}
		st.lags[name].Set(0)
		delete(st.lags, name)
		if remover, ok := st.metrics.(logwatch.SeriesRemover); ok {
			remover.RemoveSeries(lagMetric, "group", name)
		}
	}
	for _, g := range groups {
		st.lags[g.Name] = st.metrics.Gauge(lagMetric, "Events after the committed offsets of a consumer group, for the 100 that lag most, unless they have been idle for seven days. One node reports them.", "group", g.Name)
		st.lags[g.Name].Set(float64(g.Lag))
	}
}
