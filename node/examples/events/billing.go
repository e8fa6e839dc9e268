package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// billing returns the consumer that --billing adds. Kinds are needed before the flags are parsed, so it looks at the arguments.
func billing(flags *flag.FlagSet, args []string) []ringactor.Kind {
	flags.Bool("billing", false, `run the consumer "billing" on the topic "orders", which fails on the event "poison" and exits on "crash"`)
	if !slices.Contains(args, "--billing") && !slices.Contains(args, "--billing=true") {
		return nil
	}
	return []ringactor.Kind{consumer.New("billing", demoTopic, bill)}
}

func bill(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
	for _, event := range page.Events {
		switch string(event.Data) {
		case "poison":
			return errors.New("we don't sell poison")
		case "crash":
			fmt.Printf("crashing at partition %d, offset %d\n", page.Partition, event.Offset)
			os.Exit(3)
		}
	}
	fmt.Printf("billed partition %d up to offset %d\n", page.Partition, page.Next.Offset)
	return nil
}
