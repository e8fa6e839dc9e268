package kafkagroups

import (
	"cmp"
	"context"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// A group becomes idle after [Retention] without a member or a commit. Kafka would delete it then, but our logs may keep
// their records for ever, and a client that begins at the end would skip them. So an idle group stays until a review
// finds that its offsets point at nothing, or that its own owner keeps making new groups. No user's offsets
// ever go because of what another user does.

// maxWithIdle is the number of groups above which an owner's idle ones go, the oldest first. It lies below the point at
// which the limit of groups becomes a finding, so that a job with a new group for each run never needs an operator.
const maxWithIdle = MaxGroups * 3 / 4

// endRetention handles the reminder of a group without members.
func (g group) endRetention() {
	switch {
	case len(g.Members) > 0:
	case !g.exists() || offsetItems.Len(g.turn) == 0:
		g.turn.Delete()
	default:
		g.IdleSinceMs = cmp.Or(g.IdleSinceMs, g.now())
		g.turn.Remind(retentionReminder, Retention, &groupspb.RetentionOver{}) // its last offsets may go without a commit
	}
}

// dropIfIdle refuses if the group has been used since the review has read it.
func (g group) dropIfIdle(d *groupspb.DropIdle) Code {
	if len(g.Members) > 0 || g.IdleSinceMs == 0 || g.IdleSinceMs != d.IdleSinceMs {
		return NotEmpty
	}
	g.deleteAllButMark()
	return 0
}

// idleGroup is a group as a review has found it.
type idleGroup struct {
	name, owner string
	sinceMs     int64
}

// splitSurplus sorts the idle groups by age. It returns those whose owners have too many of all groups, and the others.
func splitSurplus(idle []idleGroup, all []client.KafkaGroup) (surplus, kept []idleGroup) {
	owned := Usage{}
	for i := range all {
		owned[all[i].Owner]++
	}
	slices.SortStableFunc(idle, func(a, b idleGroup) int { return cmp.Compare(a.sinceMs, b.sinceMs) })
	for _, g := range idle {
		if owned[g.owner] > maxWithIdle {
			owned[g.owner]--
			surplus = append(surplus, g)
		} else {
			kept = append(kept, g)
		}
	}
	return surplus, kept
}

// byOwner keeps the order of the groups. Those without a known owner are left out.
func byOwner(idle []idleGroup) map[string][]idleGroup {
	owned := map[string][]idleGroup{}
	for _, g := range idle {
		if g.owner != "" {
			owned[g.owner] = append(owned[g.owner], g)
		}
	}
	return owned
}

// replaceIdle admits a new group, for which its owner has no room, in place of that owner's oldest idle one. Two users who
// take a new group for each run both meet the limit long before either has maxWithIdle.
func (st *sessionTracker) replaceIdle(ctx actor.Context, a *groupspb.Admit) {
	oldest := st.idle[a.Owner][0]
	st.idle[a.Owner] = st.idle[a.Owner][1:]
	self, sender, root := ctx.Self(), ctx.Sender(), ctx.ActorSystem().Root
	actors.Go(ctx, requestTimeout, func(ctx context.Context) {
		isDropped := st.client.dropOneIdle(ctx, oldest, "its owner needs room for a new group")
		root.Send(self, &continuation{st, func(ctx actor.Context) {
			code := Loading // the client asks again, and the next idle group is tried
			if isDropped {
				st.forgetIfEmpty(oldest.name)
				st.watchGroup(a.Group, a.Owner)
				code = st.tryAdmit(ctx, a)
			}
			ctx.Send(sender, answerWith(code))
		}})
	})
}

// dropIdle deletes groups. The next review tries again where that fails.
func (c *Client) dropIdle(ctx context.Context, groups []idleGroup, reason string) {
	for _, g := range groups {
		c.dropOneIdle(ctx, g, reason)
	}
}

func (c *Client) dropOneIdle(ctx context.Context, g idleGroup, reason string) (isDropped bool) {
	if _, err := c.ask(ctx, g.name, &groupspb.DropIdle{IdleSinceMs: g.sinceMs}); err != nil {
		return false
	}
	log := actors.Of(c.system.Root).Log().Named("kafka")
	log.Info("deleted an idle group", zap.String("group", g.name), zap.String("reason", reason))
	return true
}

// withoutIdle leaves out the idle groups. Nobody reads with them, so their lag is no reason for an alert.
func withoutIdle(groups []client.KafkaGroup, idle []idleGroup) []client.KafkaGroup {
	isIdle := make(map[string]bool, len(idle))
	for _, g := range idle {
		isIdle[g.name] = true
	}
	return slices.DeleteFunc(groups, func(g client.KafkaGroup) bool { return isIdle[g.Name] })
}
