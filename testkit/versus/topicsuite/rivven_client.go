package topicsuite

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// nodeClient is a node without replicas, unless the case is local.
type nodeClient struct {
	node  *node.Node
	keys  []topic.Key
	batch uint64 // events
	local bool
}

func connectRivven(ctx context.Context, j job) (client, error) {
	var kinds []ringactor.Kind
	if j.Traffic.Local {
		kinds = append(kinds, logKind())
	}
	switch {
	case !j.Traffic.Remote || j.System == throughKafka:
	case j.Traffic.Keyed:
		kinds = append(kinds, newKeyedHandler(j).kind(j.Traffic.CommitEvery))
	default:
		kinds = append(kinds, newHandler(j).kind())
	}
	b, err := startNode(ctx, j, kinds...)
	if err != nil {
		return nil, err
	}
	c := nodeClient{node: b.Node, batch: uint64(j.Traffic.Batch), local: j.Traffic.Local}
	if err := runner.Until(ctx, func() error { return b.create(ctx) }); err != nil {
		return nil, err
	}
	for _, name := range b.topics {
		if err := runner.Until(ctx, func() error { return c.addOnline(ctx, name) }); err != nil {
			return nil, err
		}
	}
	if j.System == example {
		// A partition refuses more than 16 MiB, and sending a batch again would count against the broker.
		return exampleClient{c, make(chan struct{}, j.Partitions*(15<<20)/j.Traffic.batchBytes())}, nil
	}
	return logClient{c, topiclog.NewClient(b.Node)}, nil
}

// addOnline adds the partitions of a topic, if the servers have all their replicas in sync.
func (c *nodeClient) addOnline(ctx context.Context, name string) error {
	t, err := c.node.Topics().Stale().Describe(ctx, name)
	if err != nil {
		return err
	}
	var keys []topic.Key
	for _, p := range t.Partitions {
		self, topics := c.node.Config().ID, c.node.Topics()
		if c.local && (!p.Pinned || p.PreferredLeader != 1 || p.Leader != 1) {
			return errors.Join(errors.New("this node doesn't follow yet"), topics.Reassign(ctx, name, 0, []uint64{1, 2, self}), topics.Elect(ctx, name, 0, topic.Election{Node: 1}))
		}
		if p.State != topic.Online || len(p.InSync) != servers || slices.Contains(p.InSync, self) != c.local {
			return fmt.Errorf("%v is %s, and of its replicas %v, %v are in sync", p.Key, p.State, p.Replicas, p.InSync)
		}
		keys = append(keys, p.Key)
	}
	c.keys = append(c.keys, keys...)
	return nil
}

func (c nodeClient) placeOf(partition int, offset uint64) (place, error) {
	if offset%c.batch != 0 {
		return place{}, fmt.Errorf("a batch of %d events was acknowledged at offset %d", c.batch, offset)
	}
	return place{partition, offset / c.batch}, nil
}

func (c nodeClient) close() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = c.node.Shutdown(ctx) // it reports that the node wasn't drained
}

func eventsOf(batch []byte) [][]byte {
	return slices.AppendSeq(make([][]byte, 0, len(batch)/eventBytes), slices.Chunk(batch, eventBytes))
}

type logClient struct {
	nodeClient
	logs *topiclog.Client
}

func (c logClient) append(ctx context.Context, partition int, batch []byte) (place, error) {
	key := c.keys[partition]
	at, err := c.logs.Append(ctx, key.Topic, key.Partition, eventsOf(batch)...)
	if err != nil {
		return place{}, err
	}
	return c.placeOf(partition, at.Offset)
}

func (c logClient) read(ctx context.Context, partition int, from place) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		key := c.keys[partition]
		for event, err := range c.logs.Read(ctx, key.Topic, key.Partition, topiclog.Cursor{Offset: from.index * c.batch}) {
			if !yield(event.Data, err) {
				return
			}
		}
	}
}

type exampleClient struct {
	nodeClient
	inFlight chan struct{}
}

// repeatRefused repeats a request that has had no effect, as the broker's users have to.
func repeatRefused(ctx context.Context, request func() error) error {
	for {
		err := request()
		if ctx.Err() != nil || !errors.Is(err, partition.ErrNoLeader) && !errors.Is(err, partition.ErrUnavailable) {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (c exampleClient) append(ctx context.Context, partition int, batch []byte) (place, error) {
	c.inFlight <- struct{}{}
	defer func() { <-c.inFlight }()
	var offset uint64
	err := repeatRefused(ctx, func() (err error) {
		offset, err = eventlog.Produce(ctx, c.node, c.keys[partition], eventsOf(batch)...)
		return err
	})
	if err != nil {
		return place{}, err
	}
	return c.placeOf(partition, offset)
}

func (c exampleClient) read(ctx context.Context, partition int, from place) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for offset := from.index * c.batch; ; {
			var events [][]byte
			err := repeatRefused(ctx, func() (err error) {
				events, _, err = eventlog.Consume(ctx, c.node, c.keys[partition], offset)
				return err
			})
			if err != nil {
				yield(nil, err)
			}
			if len(events) == 0 {
				return
			}
			for _, event := range events {
				if !yield(event, nil) {
					return
				}
			}
			offset += uint64(len(events))
		}
	}
}
