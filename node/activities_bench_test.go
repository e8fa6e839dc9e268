package node_test

import (
	"context"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// BenchmarkActivities measures one activity on one node while so many are running: its function
// returns, its result is committed, and the next one starts.
func BenchmarkActivities(b *testing.B) {
	for _, running := range []int{16, 4096} {
		b.Run(fmt.Sprint(running), func(b *testing.B) {
			started, finish := make(chan struct{}, running), make(chan struct{})
			work := func(ctx context.Context, _ string, _ *wrapperspb.StringValue) (*wrapperspb.Int64Value, error) {
				started <- struct{}{}
				select {
				case <-finish:
					return wrapperspb.Int64(1), nil
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
			jobs := ringactor.Durable("job", func(t *ringactor.Turn, _ *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
				count, _ := message.(*wrapperspb.Int64Value)
				for range count.GetValue() {
					t.Run(wrapperspb.String("work"))
				}
				return nil, nil
			}, ringactor.Partitions(1), ringactor.Activity(work, ringactor.Concurrency(running)))
			f := newFleet(b, 1)
			f.start(0, node.WithKinds(jobs))
			f.ready(f.nodes...)
			if _, err := ringactor.Request[proto.Message](b.Context(), f.nodes[0], jobs, "a", wrapperspb.Int64(int64(running))); err != nil {
				b.Fatal(err)
			}
			for range running {
				<-started
			}
			for b.Loop() {
				finish <- struct{}{}
				<-started
			}
		})
	}
}
