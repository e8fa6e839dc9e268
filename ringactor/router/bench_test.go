package router

import (
	"fmt"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// BenchmarkRequest measures the router alone: a server of the same node answers at once.
func BenchmarkRequest(b *testing.B) {
	for _, callers := range []int{1, 64, 1024} {
		b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
			system := live.NewSystem()
			Register(system.ActorSystem)
			props, err := Props(Config{NodeID: 1, Incarnation: 1})
			if err != nil {
				b.Fatal(err)
			}
			pid, err := system.Root.SpawnNamed(props, "any")
			if err != nil {
				b.Fatal(err)
			}
			server := actor.PropsFromFunc(func(ctx actor.Context) {
				m, ok := ctx.Message().(*protocol.Requests)
				switch {
				case !ok:
				case m.GetTerm() == 0:
					ctx.Respond(&protocol.Redirect{Group: "cart.7.0", Term: 1, Leader: &consensus.Peer{NodeId: 1}})
				default:
					replies := &protocol.Replies{Group: "cart.7.0", Incarnation: 1, Stream: m.GetStream()}
					for _, q := range m.GetRequests() {
						replies.Replies = append(replies.Replies, &protocol.Reply{Number: q.GetNumber(), Message: q.GetMessage()})
					}
					ctx.Respond(replies)
				}
			}, actors.Named(actors.DurablePrefix+"cart.7.0"))
			if _, err := system.Root.SpawnNamed(server, "any"); err != nil {
				b.Fatal(err)
			}
			system.Root.Send(pid, &Table{State: &table{
				kinds:      map[string]*metadata.Kind{"cart": {Name: "cart", Id: 7, Type: metadata.KindDurable, Partitions: 1}},
				partitions: map[string][]*metadata.KindPartition{"cart": {{Kind: "cart", Replicas: []*metadata.KindReplica{{NodeId: 1}}}}},
				nodes:      map[uint64]*metadata.Node{1: {NodeId: 1, Address: "nonhost"}},
			}})
			b.ReportAllocs()
			b.ResetTimer()
			done := make(chan error, callers)
			for c := range callers {
				go func() {
					for range (b.N + c) / callers {
						if _, err := Request(b.Context(), system.ActorSystem, "cart", "user-42", wrapperspb.String("x")); err != nil {
							done <- err
							return
						}
					}
					done <- nil
				}()
			}
			for range callers {
				if err := <-done; err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
