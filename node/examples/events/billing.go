package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// billing returns the consumer that --billing adds. Kinds are needed before the flags are parsed, so it looks at the arguments.
func billing(flags *flag.FlagSet, args []string) []ringactor.Kind {
	flags.Bool("billing", false, `run the consumer "billing" on the topic "orders", which fails on the event "poison"`)
	if !slices.Contains(args, "--billing") && !slices.Contains(args, "--billing=true") {
		return nil
	}
	return []ringactor.Kind{consumer.New("billing", demoTopic, bill)}
}

func bill(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
	if slices.ContainsFunc(page.Events, func(e topiclog.Event) bool { return string(e.Data) == "poison" }) {
		return errors.New("we don't sell poison")
	}
	fmt.Printf("billed partition %d up to offset %d\n", page.Partition, page.Next.Offset)
	return nil
}
