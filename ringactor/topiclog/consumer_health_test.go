package topiclog_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// lagGauge keeps a consumer's lag, and discards all other metrics.
type lagGauge struct {
	actors.Metrics
	value float64
}

func (g *lagGauge) Set(value float64) { g.value = value }

func (g *lagGauge) Gauge(name, help string, labels ...string) actors.Gauge {
	if name == "rivven_consumer_lag_events" {
		return g
	}
	return g.Metrics.Gauge(name, help, labels...)
}

func TestConsumerReportsItsLagDuringACall(t *testing.T) {
	await.Medium(t)
	(&billing{only: []int{3}}).run(t, func(b *billing) {
		lag := &lagGauge{Metrics: actors.NoMetrics}
		b.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) { // the kit starts each node without metrics
			if e.Node == 3 && e.Actor == actors.NameRing {
				actors.Install(b.Node(3).System(), nil, actors.WithMetrics(lag))
			}
		})
		b.restart(b.Node(3))
		b.add("hang")
		b.await("the lag is 1", 30*time.Second, func() bool { return lag.value == 1 })
		b.add(slices.Repeat([]string{"tea"}, 5000)...)
		b.sleep(8 * time.Second)
		b.check(lag.value == 5001, "the metric says %v", lag.value)
		b.reset(consumer.Target{End: true})
		b.await("the lag is 0", 10*time.Second, func() bool { return lag.value == 0 })
	})
}

func TestConsumerWithoutItsTopicIsAFinding(t *testing.T) {
	await.Medium(t)
	kinds := func(int) []ringactor.Kind {
		return []ringactor.Kind{consumer.New("billing", "odrers", new(billing).handle)}
	}
	simulate(t, testkit.Scenario{KindsOf: kinds}, func(c *cluster) {
		expect := func(after time.Duration, want bool) {
			c.sleep(after)
			system := c.Node(1).System()
			answer, err := live.AskWithin(c.ctx, system, system.NewLocalPID(actors.NameNode), &node.GetDiagnosis{}, time.Minute)
			d, ok := answer.(*client.Diagnosis)
			found := ok && slices.ContainsFunc(d.Findings, func(f client.Finding) bool {
				return f.Cause == client.CauseConsumerStuck && strings.Contains(f.Message, "odrers")
			})
			c.check(ok && found == want, "got %+v and the error %v; want a finding: %v", d, err, want)
		}
		expect(10*time.Second, false)
		expect(30*time.Second, true)
		c.create("odrers", topic.Config{Partitions: 1})
		expect(5*time.Second, false)
		c.must(c.topics().Delete(c.ctx, "odrers"))
		expect(20*time.Second, false)
		expect(15*time.Second, true)
	})
}

func TestConsumerForgetsTheTopicOfACanary(t *testing.T) {
	await.Medium(t)
	topics := map[int]string{1: "orders", 2: "orders", 3: "orders", 4: "orders"}
	kinds := func(id int) []ringactor.Kind {
		return []ringactor.Kind{consumer.New("billing", topics[id], new(billing).handle)}
	}
	simulate(t, testkit.Scenario{Nodes: 4, KindsOf: kinds}, func(c *cluster) {
		shows := func(want string) {
			c.sleep(15 * time.Second)
			d, err := consumer.Describe(c.ctx, c.Node(1), "billing")
			c.check(err == nil && d.Topic == want, "got %+v and the error %v, want the topic %s", d, err, want)
		}
		c.create("orders", topic.Config{Partitions: 1})
		shows("orders")
		topics[4] = "refunds"
		c.restart(c.Node(4))
		shows("refunds")
		c.now(func() { c.Node(4).Leave(10 * time.Second) })
		shows("orders")
		topics[4] = "orders"
		c.restart(c.Node(4))
	})
}
