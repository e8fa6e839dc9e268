// Feeds is a protoactor app that spawns a node as a child. One actor for each partition publishes the prices of its
// symbols, and a board on every node shows them beside the members.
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

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var symbols = []string{"TEA", "MILK", "JAM", "RICE", "CORN", "OATS", "SALT", "WOOL"}

var feeds = ringactor.PerPartition("feed", 12, actor.PropsFromProducer(func() actor.Actor { return &feed{} }))

// feed stands for a connection to an exchange, which only one node may have for a symbol.
type feed struct {
	cents     int64
	stopTicks scheduler.CancelFunc
}

type tick struct{}

func (f *feed) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started:
		f.stopTicks = scheduler.NewTimerScheduler(ctx.ActorSystem().Root).SendRepeatedly(0, time.Second, ctx.Self(), tick{})
	case *actor.Stopping, *actor.Restarting:
		f.stopTicks()
	case tick:
		f.cents++
		for _, symbol := range symbols {
			if id := ringactor.IdentityOf(ctx); id.Owns(symbol) {
				_ = ringactor.Publish(ctx.ActorSystem(), "quotes", &Quote{Symbol: symbol, Cents: 100 + f.cents, Token: id.Token}) // another follows
			}
		}
	}
}

// board follows the members and the quotes.
type board struct {
	members membership.View
	tokens  map[string]uint64 // the highest for each symbol
	show    func(*Quote, membership.View)
}

func boardProps(show func(*Quote, membership.View)) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &board{membership.View{}, map[string]uint64{}, show} })
}

func (b *board) Receive(ctx actor.Context) {
	b.members.Apply(ctx.Message())
	switch m := ctx.Message().(type) {
	case *actor.Started:
		membership.Follow(ctx)
	case *membership.Snapshot: // each start of the node brings one
		_ = ringactor.Subscribe(ctx, "quotes") // it fails only if the node has stopped again
	case *Quote:
		if m.Token >= b.tokens[m.Symbol] { // a feed that was paused may not know that it has a successor
			b.tokens[m.Symbol] = m.Token
			b.show(m, b.members)
		}
	}
}

func printTea(q *Quote, members membership.View) {
	up := map[uint64]bool{}
	for id, m := range members {
		up[id] = m.Up()
	}
	if q.Symbol == "TEA" {
		fmt.Println("TEA costs", q.Cents, "members", up)
	}
}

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
			a.board = ctx.Spawn(boardProps(printTea))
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

func main() {
	id := flag.Uint64("id", 1, "1 to 3 for the first nodes on this machine; its certificate is in ID/tls")
	flag.Parse()
	cfg := node.Local(*id, 3)
	cfg.DataDir = fmt.Sprint(*id)
	system := actor.NewActorSystem()
	props, err := node.Props(cfg, node.WithKinds(feeds), node.WithStarted(func(n *node.Node) { system.Root.Send(system.NewLocalPID("app"), n) }))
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
