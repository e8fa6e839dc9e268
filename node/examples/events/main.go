// Command events is an event broker on package topiclog, which stores and replicates its logs. Besides the commands
// of a node it has "produce" and "consume". See docs/cluster/logs.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const help = `Besides the commands of a node, this example has:
  produce TOPIC   append the lines of the standard input; a missing topic is created, with compression
  consume TOPIC   print the events of a partition

`

func main() {
	if len(os.Args) > 1 && commands[os.Args[1]] != nil {
		if err := runCommand(os.Args[1], os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, "error:", printable(err.Error()))
			os.Exit(cli.ExitFailure)
		}
		return
	}
	if len(os.Args) == 2 && slices.Contains([]string{"help", "--help", "-h"}, os.Args[1]) {
		fmt.Print(help)
	}
	var shown demo
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	withDemo := flags.Bool("demo", false, `append to the topic "orders" all the time, and print its events`)
	cli.MainWith(cli.App{
		Kinds:  append(billing(flags, os.Args), topiclog.Topics("*", topiclog.Files("events"))),
		Listen: ":9180", Flags: flags, HandOverFirst: true,
		Serve: func(ctx context.Context, n *cli.Node) error {
			s := newServer(n.Node)
			if *withDemo {
				go shown.run(ctx, s, n.Config().ID)
			}
			return cli.HTTP(s.routes)(ctx, n)
		},
	})
}
