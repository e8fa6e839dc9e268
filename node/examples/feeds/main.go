// Feeds is a protoactor app in which one actor for each partition publishes the prices of its symbols. A board on every
// node shows them beside the members. It has the commands of a node, so "feeds dev" runs three of them.
// "feeds supervise" runs one node as a child of the app's own supervisor instead.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/scheduler"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/cli"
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

// printTea returns a function that prints what the board of a node shows for one symbol.
func printTea(node uint64) func(*Quote, membership.View) {
	return func(q *Quote, members membership.View) {
		up := map[uint64]bool{}
		for id, m := range members {
			up[id] = m.Up()
		}
		if q.Symbol == "TEA" {
			fmt.Printf("node %d: TEA costs %d, members %v\n", node, q.Cents, up)
		}
	}
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "supervise" {
		supervise(os.Args[2:])
		return
	}
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{feeds}, Serve: func(ctx context.Context, n *cli.Node) error {
		root := n.System().Root
		pid := root.Spawn(boardProps(printTea(n.Config().ID)))
		<-ctx.Done()
		root.Stop(pid)
		return nil
	}})
}
