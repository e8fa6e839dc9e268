package survey

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// manyTopics has healthy topics with the names log0000, log0001 and so on.
func manyTopics(topics int, partitions uint32) *View {
	f := newTopicFixture()
	f.Topics = nil
	for i := range topics {
		view := &metadata.TopicView{Topic: proto.CloneOf(f.t)}
		view.Topic.Name = fmt.Sprintf("log%04d", i)
		for number := range partitions {
			p := proto.CloneOf(f.p)
			p.Topic, p.Partition = view.Topic.Name, number
			view.Partitions = append(view.Partitions, p)
		}
		f.Topics = append(f.Topics, view)
	}
	return f.View
}

func TestSummaryPutsTheWorstFirst(t *testing.T) {
	v := manyTopics(30, 10)
	for _, p := range v.Topics[5].Partitions {
		p.Isr = p.Isr[:2]
	}
	v.Topics[29].Partitions[9].Leader = 0
	v.judge()
	want := &client.TopicSummary{Topics: 30, Partitions: 300, Listed: []client.TopicCounts{
		{Name: "log0029", Partitions: 10, Tracked: true, States: client.PartitionCounts{Healthy: 9, Offline: 1}},
		{Name: "log0005", Partitions: 10, Tracked: true, States: client.PartitionCounts{UnderReplicated: 10}},
		{Name: "log0000", Partitions: 10, Tracked: true, States: client.PartitionCounts{Healthy: 10}},
	}}
	if got := v.TopicSummary(3); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	var worst []string
	for _, health := range v.WorstPartitions(3) {
		for _, p := range health.Unhealthy {
			worst = append(worst, fmt.Sprintf("%s/%d", health.Name, p.Partition))
		}
	}
	if got, want := fmt.Sprint(worst), "[log0005/0 log0005/1 log0029/9]"; got != want {
		t.Errorf("the worst partitions are %s, want %s", got, want)
	}
}

// observe does what the controller does with a view for its metrics, and what a summary of the status adds.
func observe(t testing.TB, v *View) {
	v.judge()
	if v.Redundancy().Missing != "" || v.Diagnosis("").Verdict != client.VerdictHealthy || v.Zones() != nil || v.TopicSummary(20).Topics == 0 {
		t.Fatal(v.Diagnosis(""), v.Zones())
	}
}

func TestHealthyPartitionsCostNoAllocations(t *testing.T) {
	v := manyTopics(1, 2000)
	if allocations := testing.AllocsPerRun(1, func() { observe(t, v) }); allocations > 500 {
		t.Errorf("%v allocations for 2,000 partitions", allocations)
	}
}

func BenchmarkTopics(b *testing.B) {
	v := manyTopics(100, 1000)
	for b.Loop() {
		observe(b, v)
	}
}
