package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// surveyedNode starts a node with ten kinds, and returns a function that requires a view in which
// all their partitions are healthy.
func surveyedNode(t testing.TB, partitions uint32) (look func() error) {
	t.Helper()
	kinds := make([]ringactor.Kind, 10)
	for i := range kinds {
		kinds[i] = sums
		kinds[i].Name = fmt.Sprint("sum", i)
		kinds[i].Partitions, kinds[i].ReplicationFactor = partitions/10, 1
	}
	system := newFleet(t, 1).start(0, node.WithKinds(kinds...)).System()
	return func() error {
		res, err := live.Ask(t.Context(), system, system.NewLocalPID(actors.NameHealth), &survey.GetView{})
		if err != nil {
			return err
		}
		if r := res.(*survey.View).Redundancy(); r.Missing != "" || r.Groups.Healthy != int(partitions)+1 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	}
}

func TestViewHasAllPagesOfAReport(t *testing.T) {
	await.Long(t)
	until(t, "all groups are healthy", 2*time.Minute, surveyedNode(t, 1030))
}

// BenchmarkView collects views of a node with 10,000 groups, without the pauses between them.
func BenchmarkView(b *testing.B) {
	look := surveyedNode(b, 10_000)
	until(b, "all groups are healthy", 4*time.Minute, look)
	for b.Loop() {
		b.StopTimer()
		<-time.After(time.Second)
		b.StartTimer()
		if err := look(); err != nil {
			b.Fatal(err)
		}
	}
}
