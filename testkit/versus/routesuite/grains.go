package routesuite

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/automanaged"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
)

const (
	grainKind = "number"
	// refreshInterval is how often each member asks the others whether they are there.
	refreshInterval = time.Second
)

// store keeps the states of grains.
type store interface {
	load(ctx context.Context, key string) ([]byte, error) // nil if there is none
	save(ctx context.Context, key string, state []byte) error
	close()
}

// grain has the number of a key. Without a store it is only in memory.
type grain struct {
	store  store
	key    string
	number wrapperspb.Int64Value
}

// Receive implements actor.Actor. The caller receives an error as a StringValue.
func (g *grain) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *cluster.ClusterInit:
		g.key = m.Identity.Identity
		if err := g.load(); err != nil {
			panic(err) // the supervisor tries again
		}
	case *wrapperspb.Int64Value, *wrapperspb.StringValue:
		answer := handle(&g.number, m.(proto.Message))
		if err := g.save(); err != nil {
			ctx.Respond(wrapperspb.String(err.Error()))
			return
		}
		ctx.Respond(answer)
	}
}

func (g *grain) load() error {
	if g.store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	state, err := g.store.load(ctx, g.key)
	if err != nil {
		return err
	}
	return proto.Unmarshal(state, &g.number)
}

func (g *grain) save() error {
	if g.store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	state, err := proto.Marshal(&g.number)
	if err != nil {
		return err
	}
	return g.store.save(ctx, g.key, state)
}

// startGrains starts a member of protoactor's cluster, or its client.
func startGrains(ctx context.Context, j job) (ask, error) {
	var saved store
	if d, ok := databases[j.System]; ok && !j.isClient() {
		var err error
		if saved, err = d.open(ctx, j.Database); err != nil {
			return nil, err
		}
	}
	port := 0 // the client doesn't listen
	if !j.isClient() {
		_, text, err := net.SplitHostPort(j.Members[j.Number])
		if err != nil {
			return nil, err
		}
		if port, err = strconv.Atoi(text); err != nil {
			return nil, err
		}
	}
	kind := cluster.NewKind(grainKind, actor.PropsFromProducer(func() actor.Actor { return &grain{store: saved} }))
	c := cluster.New(localnodes.NewSystem(), cluster.Configure("versus", automanaged.NewWithConfig(refreshInterval, port, j.Members...), disthash.New(),
		remote.Configure("127.0.0.1", 0), cluster.WithKinds(kind)))
	if j.isClient() {
		c.StartClient()
	} else {
		c.StartMember()
	}
	for c.MemberList.Length() < servers { // a key would move when another member appears
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%d of %d members found each other: %w", c.MemberList.Length(), servers, ctx.Err())
		}
		time.Sleep(probeInterval)
	}
	return func(_ context.Context, key string, request proto.Message) (int64, error) {
		answer, err := c.Request(key, grainKind, request)
		if err != nil {
			return 0, err
		}
		number, ok := answer.(*wrapperspb.Int64Value)
		if !ok {
			return 0, fmt.Errorf("%s answered %v", key, answer)
		}
		return number.Value, nil
	}, nil
}
