package admin

import (
	"cmp"
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// summaryRows bounds each list of topics or partitions in a summary of the status.
const summaryRows = 20

// statusDetail is how much a request for the status wants to know about topics.
type statusDetail struct {
	summary bool
	limit   int    // of the topics that a summary lists
	topic   string // that a summary describes in full, or ""
}

func statusDetailOf(r *http.Request) (statusDetail, error) {
	q := parametersOf(r)
	d := statusDetail{summary: q.flag("summary"), limit: cmp.Or(int(q.count("limit")), summaryRows), topic: q.Get("topic")}
	if !d.summary && (q.Has("limit") || q.Has("topic")) {
		q.refuse("the parameters limit and topic need the parameter summary")
	}
	if q.err == nil && d.topic != "" {
		return d, metadata.ValidTopicName(d.topic)
	}
	return d, q.err
}

// addTopics completes a status that already has its diagnosis and its zones.
func (d statusDetail) addTopics(status *client.Status, view *survey.View) {
	for _, t := range view.Topics {
		if !d.summary || t.GetTopic().GetName() == d.topic {
			status.Topics = append(status.Topics, topicStatus(t))
		}
	}
	if d.summary && d.topic == "" {
		status.TopicHealth = view.WorstPartitions(summaryRows)
	} else {
		status.TopicHealth = view.TopicHealth(d.topic)
	}
	if !d.summary {
		return
	}
	status.TopicSummary = view.TopicSummary(d.limit)
	shorten := func(topics *[]string) { *topics = (*topics)[:min(len(*topics), summaryRows)] }
	for i := range status.Diagnosis.Findings {
		shorten(&status.Diagnosis.Findings[i].Topics)
	}
	for i := range status.Notes {
		shorten(&status.Notes[i].Topics)
	}
	if status.Zones != nil {
		for i := range status.Zones.Notes {
			shorten(&status.Zones.Notes[i].Topics)
		}
	}
}

func topicStatus(v *metadata.TopicView) client.TopicStatus {
	out := client.TopicStatus{Name: v.GetTopic().GetName(), Partitions: make([]client.Partition, 0, len(v.GetPartitions()))}
	for _, p := range v.GetPartitions() {
		out.Partitions = append(out.Partitions, client.Partition{
			Partition: p.GetPartition(), Leader: p.GetLeader(), LeaderEpoch: p.GetLeaderEpoch(),
			Replicas: append([]uint64{}, p.GetReplicas()...), ISR: append([]uint64{}, p.GetIsr()...),
		})
	}
	return out
}
