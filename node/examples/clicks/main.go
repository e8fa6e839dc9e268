// Command clicks produces events from actors, and consumes their 16 partitions. See docs/cluster/consumers.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

const partitions = 16

var report = consumer.New("report", "clicks", func(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
	for _, event := range page.Events {
		fmt.Printf("partition %d, offset %d: %s\n", page.Partition, event.Offset, event.Data)
	}
	return nil
})

type click struct{ user uint32 }

type button struct{ clicks *topiclog.Producer }

func (b button) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case click:
		if err := b.clicks.Send(m.user%partitions, fmt.Append(nil, "user ", m.user), topiclog.Notify(ctx, m)); err != nil {
			fmt.Println("a click was refused:", err)
		}
	case topiclog.Produced[click]:
		if m.Err != nil {
			fmt.Println("a click may be missing:", m.Err)
			b.clicks.Resume(m.Tag.user % partitions)
		}
	}
}

func serve(ctx context.Context, n *cli.Node) error {
	err := n.Topics().Create(ctx, "clicks", topic.Config{Partitions: partitions})
	if err != nil && !errors.Is(err, partition.ErrAlreadyExists) {
		return err
	}
	clicks, root := topiclog.NewClient(n).Producer("clicks"), n.System().Root
	pid := root.Spawn(actor.PropsFromProducer(func() actor.Actor { return button{clicks} }))
	for user, ticks := uint32(0), time.Tick(time.Second/4); ctx.Err() == nil; user++ {
		root.Send(pid, click{user})
		<-ticks
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	return clicks.Flush(last)
}

func main() {
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{topiclog.Topics("*", topiclog.Files("events")), report}, Serve: serve})
}
