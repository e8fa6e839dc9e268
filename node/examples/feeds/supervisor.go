package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/scheduler"

	"github.com/hupe1980/rivven-cluster/node"
)

// app supervises the node and the board. It spawns the node again if that fails.
type app struct {
	nodeProps *actor.Props
	nodePID   *actor.PID
	board     *actor.PID
	ending    bool
	end       func()
}

func (a *app) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started, tick:
		a.nodePID = ctx.Spawn(a.nodeProps)
	case *node.Node:
		if a.board == nil { // only now, because the first node sets the system's address
			a.board = ctx.Spawn(boardProps(printTea(m.Config().ID)))
		}
	case *node.Drain:
		a.ending = true
		ctx.Forward(a.nodePID)
		ctx.Watch(a.nodePID) // it may have failed just before
	case *actor.Terminated:
		if a.ending {
			a.end()
		} else if m.Who.Id == a.nodePID.Id {
			scheduler.NewTimerScheduler(ctx.ActorSystem().Root).SendOnce(time.Second, ctx.Self(), tick{})
		}
	}
}

// supervise runs one node of a cluster on this machine, until the process is interrupted.
func supervise(args []string) {
	flags := flag.NewFlagSet("supervise", flag.ExitOnError)
	id := flags.Uint64("id", 1, "1 to 3 for the first nodes on this machine; its certificate is in ID/tls")
	_ = flags.Parse(args) // it exits on an error
	cfg := node.Local(*id, 3)
	cfg.DataDir = fmt.Sprint(*id)
	system := actor.NewActorSystem()
	tellApp := func(n *node.Node) { system.Root.Send(system.NewLocalPID("app"), n) }
	props, err := node.Props(cfg, node.WithKinds(feeds), node.WithStarted(tellApp))
	if err != nil {
		log.Fatal(err)
	}
	running, end := context.WithCancel(context.Background())
	a := &app{nodeProps: props, end: end}
	pid, err := system.Root.SpawnNamed(actor.PropsFromProducer(func() actor.Actor { return a }), "app")
	if err != nil {
		log.Fatal(err)
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	<-signals
	system.Root.Send(pid, &node.Drain{}) // hands the feeds over, and stops the node
	<-running.Done()
}
