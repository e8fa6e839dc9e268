// Command startup runs the start-up code of a page of the manual, which TestExamplesStartApart inserts into this folder's files.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
)

// main takes the name of a page, and the folder with node.yaml.
func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	must(os.Chdir(os.Args[2]))
	start := map[string]func(context.Context, *actor.ActorSystem) (*node.Node, error){"readme": readme, "manual": manual}[os.Args[1]]
	n, err := start(ctx, actor.NewActorSystem())
	must(err)
	fmt.Println("the start-up has ended")
	<-ctx.Done()
	must(n.Shutdown(context.Background()))
}

func must(err error) {
	if err != nil {
		fmt.Println("error:", err)
		os.Exit(1)
	}
}
