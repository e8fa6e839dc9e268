package node_test

import (
	"context"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// One actor in the whole cluster subscribes to a subject, to which any code can publish.
func ExampleWithKinds_singletonAndSubjects() {
	cfg, remove := exampleConfig()
	defer remove()
	heard := make(chan string, 2)
	listener := ringactor.Singleton("listener", actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			check(ringactor.Subscribe(ctx, "news"))
		case *ringactor.Subscribed:
			heard <- "subscribed to " + m.Subject
		case *wrapperspb.StringValue:
			heard <- m.GetValue()
		}
	}))
	ctx := context.Background()
	n, err := node.Start(ctx, live.NewSystem().ActorSystem, cfg, node.WithKinds(listener))
	check(err)

	fmt.Println(<-heard)
	check(ringactor.Publish(n.System(), "news", wrapperspb.String("the shop is open")))
	fmt.Println(<-heard)
	check(n.Shutdown(ctx))
	// Output:
	// subscribed to news
	// the shop is open
}

// The second version of an app reads a state that the first version has stored in another type.
func ExampleWithKinds_migration() {
	cfg, remove := exampleConfig()
	defer remove()
	ctx := context.Background()
	start := func(kind ringactor.Kind) *node.Node {
		n, err := node.Start(ctx, live.NewSystem().ActorSystem, cfg, node.WithKinds(kind))
		check(err)
		return n
	}

	type PriceV1 struct{ Euros int }
	first := ringactor.Define[PriceV1]("price")
	set := ringactor.Handle(first, "Set", func(_ *ringactor.Turn, p *PriceV1, euros int) (int, error) {
		p.Euros = euros
		return p.Euros, nil
	})
	n := start(first.Kind)
	fmt.Println(set.Request(ctx, n, "tea", 4))
	check(n.Shutdown(ctx))

	type Price struct{ Cents int }
	second := ringactor.Define[Price]("price")
	ringactor.Migrate(second, 1, func(old PriceV1) Price { return Price{Cents: 100 * old.Euros} })
	get := ringactor.Handle(second, "Get", func(_ *ringactor.Turn, p *Price, _ struct{}) (int, error) { return p.Cents, nil })
	n = start(second.Kind)
	fmt.Println(get.Request(ctx, n, "tea", struct{}{}))
	check(n.Shutdown(ctx))
	// Output:
	// 4 <nil>
	// 400 <nil>
}
