// Command clicks produces events from actors, and consumes their 16 partitions. See docs/cluster/consumers.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

var report = consumer.New("report", "clicks", func(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
	for _, event := range page.Events {
		fmt.Printf("partition %d, offset %d: %s\n", page.Partition, event.Offset, event.Data)
	}
	return nil
})

type click struct{ user string }

func button(ctx actor.Context) {
	clicks := topiclog.SharedProducer(ctx.ActorSystem(), "clicks")
	switch m := ctx.Message().(type) {
	case click:
		number, err := clicks.PartitionFor([]byte(m.user))
		if err == nil {
			err = clicks.Send(number, []byte(m.user), topiclog.Notify(ctx, number))
		}
		if errors.Is(err, topiclog.ErrProducerStopped) { // the actor whose click has failed may be gone
			fmt.Println("an earlier click may be missing:", err)
			clicks.Resume(number)
			err = clicks.Send(number, []byte(m.user), topiclog.Notify(ctx, number))
		}
		if err != nil {
			fmt.Println("a click was refused:", err)
		}
	case topiclog.Produced[uint32]:
		if m.Err != nil {
			fmt.Println("a click may be missing:", m.Err)
			clicks.Resume(m.Tag)
		}
	}
}

func serve(ctx context.Context, n *cli.Node) error {
	if err := n.Topics().Ensure(ctx, "clicks", topic.Config{Partitions: 16}); err != nil {
		return err
	}
	root := n.System().Root
	pid := root.Spawn(actor.PropsFromFunc(button))
	for user, ticks := 0, time.Tick(time.Second/4); ctx.Err() == nil; user++ {
		<-ticks
		root.Send(pid, click{fmt.Sprint("user ", user)})
	}
	// The button handles its last click before it stops, so Flush covers that click too.
	if err := root.PoisonFuture(pid).Wait(); err != nil {
		return err
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	return topiclog.SharedProducer(n.System(), "clicks").Flush(last)
}

func main() {
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{topiclog.Topics("*", topiclog.Files("events")), report}, Serve: serve})
}
