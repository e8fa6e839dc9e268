package topicsuite

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const partitionsPerTopic = 100

type rivvenBroker struct {
	*node.Node
	topics     []string
	partitions int // of each
	settings   *topic.Settings
	metrics    prometheus.Gatherer
}

func startRivven(ctx context.Context, j job) (broker, error) {
	logs := eventlog.Broker{Disk: func(h topic.Host) eventlog.Disk { return eventlog.Dir(filepath.Join(h.DataDir, "events")) }}
	if j.System == example {
		return startNode(ctx, j, ringactor.Topics("*", logs.Props, logs.Stored))
	}
	if j.System == throughKafka {
		j.Node.Kafka.Bind = j.Ports[j.Node.ID-1]
		return startNode(ctx, j)
	}
	if j.Traffic != nil && j.Traffic.Keyed && !j.Traffic.Remote {
		return startNode(ctx, j, logKind(), newKeyedHandler(j).kind(j.Traffic.CommitEvery))
	}
	if j.Traffic != nil && j.Traffic.consumesInServers() {
		return startNode(ctx, j, logKind(), newHandler(j).kind())
	}
	return startNode(ctx, j, logKind())
}

func logKind() ringactor.Kind { return topiclog.Topics("*", topiclog.Files("events")) }

func startNode(ctx context.Context, j job, kinds ...ringactor.Kind) (*rivvenBroker, error) {
	metrics := prometheus.NewRegistry()
	n, err := node.Start(ctx, localnodes.NewSystem(), j.Node, node.WithLogger(zap.NewNop()), node.WithKinds(kinds...), node.WithMetrics(metrics, metrics))
	if err != nil {
		return nil, err
	}
	b := &rivvenBroker{Node: n, partitions: min(j.Partitions, partitionsPerTopic), metrics: metrics}
	if j.Traffic != nil && j.Traffic.Keyed {
		b.partitions = j.Partitions
	}
	if j.Traffic != nil && j.Traffic.JSON {
		b.settings = &topic.Settings{"log.compression": "s2"}
	}
	if j.System == expiring {
		(*b.settings)["log.max_age"] = maxAge.String()
	}
	for i := range j.Partitions / b.partitions {
		b.topics = append(b.topics, fmt.Sprint("events", i))
	}
	return b, n.WaitReady(ctx)
}

func (b *rivvenBroker) create(ctx context.Context) error {
	for _, name := range b.topics {
		err := b.Topics().Create(ctx, name, topic.Config{Partitions: b.partitions, ReplicationFactor: servers, Settings: b.settings})
		if err != nil && !errors.Is(err, partition.ErrAlreadyExists) {
			return err
		}
	}
	return nil
}

func (b *rivvenBroker) control(ctx context.Context) error {
	status, err := consensus.Reply[*consensus.Status](live.Ask(ctx, b.System(), b.Group(), &consensus.GetStatus{}))
	if err == nil && status.GetRole() != consensus.RoleLeader {
		return errors.New("another node leads the metadata")
	}
	return err
}

func (b *rivvenBroker) lead(ctx context.Context) error {
	self, led := b.Config().ID, 0
	for i, name := range b.topics {
		t, err := b.Topics().Stale().Describe(ctx, name)
		if err != nil {
			return err
		}
		for _, p := range t.Partitions {
			if p.State != topic.Online {
				return fmt.Errorf("%v is %s", p.Key, p.State)
			}
			if p.Leader == self {
				led++
			}
		}
		if first := t.Partitions[0]; i == 0 && first.Leader != self {
			if first.PreferredLeader != self {
				err = b.Topics().Elect(ctx, name, 0, topic.Election{Node: self})
			}
			return errors.Join(errors.New("another node leads"), err)
		}
	}
	if share := len(b.topics) * b.partitions / servers; led < share*9/10 {
		return fmt.Errorf("the node leads %d partitions, and its share is %d", led, share)
	}
	return nil
}

func (b *rivvenBroker) write(ctx context.Context) error {
	logs := topiclog.NewClient(b.Node)
	return runner.Share(producers, len(b.topics)*b.partitions, func(_, i int) error {
		return runner.Until(ctx, func() error {
			_, err := logs.Append(ctx, b.topics[i/b.partitions], uint32(i%b.partitions), event)
			return err
		})
	})
}

// syncs returns how often the node's logs have synced a file.
func (b *rivvenBroker) syncs() (count float64) {
	families, _ := b.metrics.Gather() // after an error it still returns the other metrics
	for _, family := range families {
		if family.GetName() != "rivven_topiclog_syncs_total" {
			continue
		}
		for _, m := range family.GetMetric() {
			count += m.GetCounter().GetValue()
		}
	}
	return count
}
