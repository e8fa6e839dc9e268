package topic

import (
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// DescribeIn is for the server for Kafka's clients, and apps don't need it. It describes a topic from a node's copy of
// the metadata, on the caller's goroutine. The result has no warnings.
func DescribeIn(a *nodeview.TopicsAnswer[metadata.State], t *metadata.Topic, withPartitions bool) Description {
	if !withPartitions {
		return describeTopic(a, t, false)
	}
	view := &metadata.TopicView{Topic: t, Partitions: make([]*metadata.Partition, 0, t.Partitions)}
	for p := range a.State.PartitionsOf(t.Name) {
		view.Partitions = append(view.Partitions, p)
	}
	return describe(a, view)
}
