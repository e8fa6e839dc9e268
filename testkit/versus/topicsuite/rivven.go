package topicsuite

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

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
}

func startRivven(ctx context.Context, j job) (broker, error) {
	logs := eventlog.Broker{Disk: func(h topic.Host) eventlog.Disk { return eventlog.Dir(filepath.Join(h.DataDir, "events")) }}
	kind := ringactor.Topics("*", logs.Props, logs.Stored)
	if j.Traffic != nil && j.System == rivven {
		kind = topiclog.Topics("*", topiclog.Files("events"))
	}
	return startNode(ctx, j, kind)
}

func startNode(ctx context.Context, j job, kinds ...ringactor.Kind) (*rivvenBroker, error) {
	n, err := node.Start(ctx, localnodes.NewSystem(), j.Node, node.WithLogger(zap.NewNop()), node.WithKinds(kinds...))
	if err != nil {
		return nil, err
	}
	b := &rivvenBroker{Node: n, partitions: min(j.Partitions, partitionsPerTopic)}
	for i := range j.Partitions / b.partitions {
		b.topics = append(b.topics, fmt.Sprint("events", i))
	}
	return b, n.WaitReady(ctx)
}

func (b *rivvenBroker) create(ctx context.Context) error {
	for _, name := range b.topics {
		err := b.Topics().Create(ctx, name, topic.Config{Partitions: b.partitions, ReplicationFactor: servers})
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
	var all []topic.Key
	for _, name := range b.topics {
		keys, err := eventlog.Partitions(ctx, b.Node, name)
		if err != nil {
			return err
		}
		all = append(all, keys...)
	}
	return runner.Share(producers, len(all), func(_, i int) error {
		return runner.Until(ctx, func() error {
			_, err := eventlog.Produce(ctx, b.Node, all[i], event)
			return err
		})
	})
}
