package admin_test

import (
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// answerTopicClient stands for the partition manager. The faults of the metadata group also hit its calls.
func (w *world) answerTopicClient(message any) any {
	out := &nodeview.TopicsAnswer[metadata.State]{Cluster: "c1", State: new(any(w.machine).(consensus.Viewer).View().(metadata.State))}
	var call, reply any
	switch m := message.(type) {
	case *nodeview.ReadTopics:
		call = consensus.NewQuery(m.Query)
	case *nodeview.WriteTopics:
		if track, ok := m.Command.(*metadata.TrackTopic); ok {
			track.Cluster = out.Cluster
		}
		call = consensus.NewPropose(m.Command)
	case *nodeview.AwaitTopics[metadata.State]:
		if m.Seen == nil {
			return out
		}
	case *partition.GrowTopic:
		if out.State.Topic(m.Name) == nil {
			return &partition.Failed{Code: partition.CodeNotFound}
		}
		return &partition.Topic{Name: m.Name}
	}
	if call == nil {
		return silence{}
	}
	if w.intercept != nil {
		reply = w.intercept(call)
	}
	if reply == nil {
		reply = w.answer(call)
	}
	switch m := reply.(type) {
	case silence:
		return m
	case *consensus.Answer:
		out.Result, out.Err = m.GetResult().UnmarshalNew()
	case *consensus.Failed:
		out.Err = m.AsError()
	}
	return out
}
