package node_test

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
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

// A kind keeps the last two turns of each key, which the admin API shows, the newest first.
func ExampleWithKinds_history() {
	cfg, remove := exampleConfig()
	defer remove()
	cfg.Admin.Bind = "127.0.0.1:0"
	type Score struct{ Points int }
	scores := ringactor.Define[Score]("score", ringactor.History(2, 24*time.Hour))
	add := ringactor.Handle(scores, "Add", func(_ *ringactor.Turn, s *Score, points int) (int, error) {
		s.Points += points
		return s.Points, nil
	})
	ctx := context.Background()
	n, err := node.Start(ctx, live.NewSystem().ActorSystem, cfg, node.WithKinds(scores.Kind))
	check(err)
	for _, points := range []int{5, 10, 20} {
		_, err := add.Request(ctx, n, "ann", points)
		check(err)
	}

	admin, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}})
	check(err)
	history, err := admin.Durable("score").History(ctx, "ann", client.HistoryOptions{})
	check(err)
	for _, turn := range history.Turns {
		fmt.Printf("turn %d got %s and answered %s\n", turn.Number, turn.Message.Value, turn.Answer.Value)
	}
	admin.Close()
	check(n.Shutdown(ctx))
	// Output:
	// turn 3 got 20 and answered 35
	// turn 2 got 10 and answered 15
}

// A workflow changes twice while its runs wait, first with a patch and then with a new version. Each run ends
// with the code that it began with.
func ExampleWithKinds_workflowVersions() {
	cfg, remove := exampleConfig()
	defer remove()
	paid := workflow.DefineSignal[bool]("ParcelPaid")
	ship := func(w *workflow.Run, by string) (string, error) {
		_, err := paid.Receive(w, time.Hour)
		return "shipped by " + by, err
	}
	original := func(w *workflow.Run, _ struct{}) (string, error) { return ship(w, "post") }
	patched := func(w *workflow.Run, _ struct{}) (string, error) {
		if w.Patched("courier") {
			return ship(w, "courier")
		}
		return ship(w, "post")
	}
	rewritten := func(w *workflow.Run, _ struct{}) (string, error) { return ship(w, "drone") }

	ctx := context.Background()
	deployAndStart := func(flow *workflow.Workflow[struct{}, string], id string) *node.Node {
		n, err := node.Start(ctx, live.NewSystem().ActorSystem, cfg, node.WithKinds(flow.Kind))
		check(err)
		_, err = flow.Start(ctx, n, id, struct{}{})
		check(err)
		return n
	}
	check(deployAndStart(workflow.Define("parcel", original, workflow.Signals(paid)), "p-1").Shutdown(ctx))
	check(deployAndStart(workflow.Define("parcel", patched, workflow.Signals(paid)), "p-2").Shutdown(ctx))
	parcels := workflow.Define("parcel", rewritten, workflow.Signals(paid), workflow.Earlier(1, patched))
	n := deployAndStart(parcels, "p-3")

	for _, id := range []string{"p-1", "p-2", "p-3"} {
		run := parcels.Run(n, id)
		check(paid.Send(ctx, run, true))
		fmt.Println(run.Result(ctx))
	}
	check(n.Shutdown(ctx))
	// Output:
	// shipped by post <nil>
	// shipped by courier <nil>
	// shipped by drone <nil>
}
