package topic_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/copyhealth"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// reporter makes a replica report on its copy as that of a log does, but only when the test tells it to.
type reporter struct {
	copyhealth.Report
	send func()
	// asked is the number of the last check.
	asked uint64
}

func (r *reporter) answer() {
	r.Checked = r.asked
	r.send()
}

// createReporting creates the topic "t", and returns the present actors of its only partition by their nodes.
func (o *operator) createReporting() map[uint64]*reporter {
	reporters := map[uint64]*reporter{}
	o.received = func(ctx actor.Context, r topic.Replica) {
		switch m := ctx.Message().(type) {
		case *topic.Open:
			own, root, host := &reporter{Report: copyhealth.Report{Key: r.Key(), Instance: m.NewID}}, ctx.ActorSystem().Root, ctx.Parent()
			reporters[r.Host().Node], own.send = own, func() { root.Send(host, new(own.Report)) }
			own.send()
		case *copyhealth.Check:
			reporters[r.Host().Node].asked = m.Number
		}
	}
	o.do("create", func(ctx context.Context, c *topic.Client) {
		o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1}))
	})
	o.RunFor(5 * time.Second)
	return reporters
}

// later returns the partition once the cluster has had time to act.
func (o *operator) later() *metadata.Partition {
	o.RunFor(3 * time.Second)
	return o.View().Table().Partition("t", 0)
}

func TestCopiesStayUntilTheRollCallIsAnswered(t *testing.T) {
	operate(t, true, func(o *operator) {
		reporters := o.createReporting()
		o.do("lower the factor", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Update(ctx, "t", topic.Update{ReplicationFactor: 1, MinInSync: 1}))
		})
		hasCopies := func(count int, promise string) {
			p := o.later()
			o.Require("topics: "+promise, len(p.Copies) == count, "%v", p)
		}
		staying := reporters[o.later().Leader]
		hasCopies(3, "a copy is dropped only after those that stay have answered")

		staying.Instance++
		staying.answer()
		staying.Instance--
		hasCopies(3, "an answer counts only for its own actor")

		for i := range uint64(2 * metadata.MaxGaps) {
			staying.Gaps = append(staying.Gaps, copyhealth.Gap{From: 1000 - 10*i, To: 1005 - 10*i})
		}
		staying.answer()
		hasCopies(3, "a copy with a gap doesn't replace one without it")

		staying.Gaps = nil
		staying.send()
		o.later()
		staying.Full = true // so that the old answer is reported again
		staying.send()
		hasCopies(3, "an answer counts only for its own roll call")

		staying.answer()
		hasCopies(1, "every move ends")
	})
}

func TestFlawedCopiesAreSecondChoice(t *testing.T) {
	operate(t, true, func(o *operator) {
		reporters := o.createReporting()
		var leaders []uint64
		for _, flaw := range []copyhealth.Report{{Gaps: []copyhealth.Gap{{From: 3, To: 5}}}, {Full: true}} {
			leaders = append(leaders, o.later().Leader)
			leader := reporters[leaders[len(leaders)-1]]
			leader.Gaps, leader.Full = flaw.Gaps, flaw.Full
			leader.send()
			if flaw.Full {
				o.RunFor(3 * time.Second) // the other disks might be about to fill up too
			}
			p := o.later()
			o.Require("topics: a whole copy with room leads", !slices.Contains(leaders, p.Leader), "%v after the leaders %v", p, leaders)
		}
	})
}

func TestLeadersAreNotBalancedAmongFullDisks(t *testing.T) {
	operate(t, true, func(o *operator) {
		reporters := o.createReporting()
		first := o.later()
		for i := range uint64(3) { // the leader's disk is the last to fill up
			r := reporters[(first.Leader+i)%3+1]
			r.Full = true
			r.send()
			o.later()
		}
		o.do("give the leader more than its share", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "u", topic.Config{Partitions: 2, ReplicationFactor: 1}))
			for partition := range uint32(2) {
				o.expect(nil, c.Reassign(ctx, "u", partition, []uint64{first.Leader}))
			}
		})
		o.RunFor(30 * time.Second)
		p := o.later()
		o.Require("topics: the leader stays if nobody has room", p.LeaderEpoch == first.LeaderEpoch, "%v after %v", p, first)
	})
}

func TestWarningsDependOnWhoStoresTheTopic(t *testing.T) {
	operate(t, true, func(o *operator) {
		o.createReporting()
		o.received = nil
		settings := topic.Settings{"log.max_age": "1w", "retention.ms": "1000"}
		o.do("set", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Update(ctx, "t", changing(settings)))
			o.expect(nil, c.Create(ctx, "own", topic.Config{Partitions: 2, Settings: &settings}))
		})
		o.later()
		o.do("describe", func(ctx context.Context, c *topic.Client) {
			for _, want := range [][2]string{{"t", "retention.ms has no effect"}, {"own", "log.max_age has no effect"}} {
				if d, err := c.Describe(ctx, want[0]); len(d.Warnings) != 1 || !strings.Contains(d.Warnings[0], want[1]) {
					t.Errorf("got the warnings %q and error %v, want %q", d.Warnings, err, want)
				}
			}
		})
	})
}
