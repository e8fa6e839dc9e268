package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"

	"github.com/hupe1980/rivven-cluster/internal/process/heapfloor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/manual"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// suites is filled by the files suite_*.go.
var suites []runner.Suite

func main() {
	heapfloor.Start(0) // as in rivven-node, and for every system that runs in this program
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	code := run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string) (code int) {
	if len(args) == 0 || args[0] != "manual" {
		return runner.MainOnOwnNetwork(ctx, suites, args, os.Stdout, os.Stderr)
	}
	if err := manual.Main(ctx, args[1:], os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "versus:", err)
		return 1
	}
	return 0
}
