// Command mails shares the records of one partition among the workers of all nodes. See docs/cluster/queues.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

var mailer = consumer.Queue("mailer", "mails", func(ctx context.Context, _ ringactor.Node, job consumer.Job) error {
	address := string(job.Data)
	if !strings.Contains(address, "@") {
		return consumer.Reject(errors.New("no address"))
	}
	return send(ctx, address)
}, consumer.Workers(4))

// send stands for a slow mail server.
var send = func(ctx context.Context, address string) error {
	select {
	case <-time.After(time.Second):
		fmt.Println("sent to", address)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func main() {
	cli.MainWith(cli.App{
		Kinds: []ringactor.Kind{topiclog.Topics("*", topiclog.Files("events")), mailer},
		Serve: func(ctx context.Context, n *cli.Node) error {
			if err := n.Topics().Ensure(ctx, "mails", topic.Config{Partitions: 1}); err != nil {
				return err
			}
			<-ctx.Done()
			return nil
		},
	})
}
