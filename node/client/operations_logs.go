package client

import "github.com/hupe1980/rivven-cluster/node/internal/api/operation"

func (operations) ListLogs() (op operation.Of[none, *Logs]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/logs",
		Needs:       operation.ReadOnly,
		Summary:     "List the sizes and rates of replicated logs, and the free space on each disk.",
		Description: "The node asks all others, and names those that don't answer within two seconds. It needs no quorum.",
		Parameters:  []parameter{prefixParam, afterParam, limitParam},
		Answer:      "One page of topics, and all disks.",
	})
	return op
}

func (operations) SummarizeTopics() (op operation.Of[none, *TopicSummaries]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/topic-summaries",
		Needs:       operation.ReadOnly,
		Teams:       true,
		Summary:     "Search topics by any part of their names, and sort them by size, rate or lag.",
		Description: "It reads the node's own copy of the metadata, so only the lags need a quorum.",
		Parameters: []parameter{
			{Name: "search", Limits: "maxLength=256", Description: "Only names that contain all of these words, in any case."},
			{Name: "topic", Schema: "TopicName", Description: "Only the topic with this name."},
			{Name: "sort", Description: "name, which is the default, or size, rate or lag for the highest first."},
			{Name: "lags", Type: operation.Flag, Description: "Also measure the lags, as sorting by lag does."},
			{Name: "skip", Type: operation.Number, Description: "How many topics come before the page."},
			{Name: "limit", Type: operation.Number, Limits: "maximum=1000", Description: "The size of the page. Default: 1,000."},
		},
		Answer: "One page.",
	})
	return op
}

func (operations) GetTopicLog() (op operation.Of[none, *TopicLog]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/topics/{name}/log",
		Needs:       operation.ReadOnly,
		Teams:       true,
		Summary:     "Show the offsets, sizes and replicas of a log's partitions.",
		Description: "The node asks those with replicas, and names the ones that don't answer within two seconds.",
		Parameters:  []parameter{topicParam, {Name: "from", Type: operation.Number, Description: "The first partition of the page."}, staleParam},
		Answer:      "Up to 512 partitions.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) TrimLog() (op operation.Of[*TrimLog, *LogTrimmed]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/topics/{name}/partitions/{partition}/trim",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Remove the oldest events of a log.",
		Description: "It can't be undone, and also works on full disks.",
		Parameters:  []parameter{topicParam, partitionParam},
		Answer:      "The new start of the log.",
		Errors:      []int{404, 409, 413, 415, 504},
	})
	return op
}

func (operations) AcceptLostEvents() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/topics/{name}/partitions/{partition}/accept-loss",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Give up the events of a log that no replica can read.",
		Description: "That ends the finding topic_events_lost. Readers are still told of the gap.",
		Parameters:  []parameter{topicParam, partitionParam},
		Answer:      "The loss is accepted.",
		Errors:      []int{404, 409, 504},
	})
	return op
}
