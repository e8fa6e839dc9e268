// Command broker is an event broker. It stores its logs itself, and the cluster decides who leads each partition
// and who has its data. Besides the commands of a node it has "produce" and "consume". See docs/cluster/topics.md.
package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func main() {
	if len(os.Args) > 1 && (os.Args[1] == "produce" || os.Args[1] == "consume") {
		if err := runClient(context.Background(), os.Args[1], os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, "error:", err)
			os.Exit(cli.ExitFailure)
		}
		return
	}
	broker := eventlog.Broker{Disk: func(host topic.Host) eventlog.Disk {
		return eventlog.Dir(filepath.Join(host.DataDir, "events"))
	}}
	cli.MainWith(cli.App{
		Kinds:  []ringactor.Kind{ringactor.Topics("*", broker.Props, broker.Stored)},
		Listen: ":8080", Serve: cli.HTTP(routes),
	})
}
