package client

import (
	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func (operations) ListTopics() (op operation.Of[none, *Topics]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/topics",
		Needs:      operation.ReadOnly,
		Teams:      true,
		Summary:    "List topics by name.",
		Parameters: []parameter{prefixParam, afterParam, limitParam, staleParam},
		Answer:     "One page.",
		Errors:     []int{504},
	})
	return op
}

func (operations) CreateTopic() (op operation.Of[*adminwire.CreateTopic, *Topic]) {
	op.Spec = declare(spec{
		Route:         "POST /v1/topics",
		Needs:         operation.Admin,
		Creates:       true,
		Summary:       "Create a topic and assign its partitions.",
		Answer:        "The new topic.",
		AnswerHeaders: []parameter{{Name: "Location", Description: "Its path."}},
		Errors:        []int{409, 413, 415, 422, 504},
	})
	return op
}

func (operations) GetTopic() (op operation.Of[none, *Topic]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/topics/{name}",
		Needs:      operation.ReadOnly,
		Teams:      true,
		Summary:    "Describe a topic.",
		Parameters: []parameter{topicParam, staleParam},
		Answer:     "The topic.",
		Errors:     []int{404, 504},
	})
	return op
}

func (operations) UpdateTopic() (op operation.Of[*UpdateTopic, none]) {
	op.Spec = declare(spec{
		Route:       "PATCH /v1/topics/{name}",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Change the settings of a topic.",
		Description: "Absent settings stay. After a change of the factor, moves add or remove replicas.",
		Parameters:  []parameter{topicParam},
		Answer:      "The change is committed.",
		Errors:      []int{404, 409, 413, 415, 504},
	})
	return op
}

func (operations) DeleteTopic() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "DELETE /v1/topics/{name}",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Delete a topic and its partitions.",
		Description: "The request is invalid if the topic has the setting log.protected=true.",
		Parameters:  []parameter{topicParam},
		Answer:      "The topic is deleted.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) WatchTopics() (op operation.Of[none, *TopicEvent]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/topics/{name}/watch",
		Needs:   operation.ReadOnly,
		Slow:    true,
		Summary: "The assignments of topics, as server-sent events.",
		Description: "The data of each frame is a TopicEvent. Every stream begins with a reset, all matching topics in full, and a frame " +
			"of the type current. Later frames list only the partitions that have changed. A slow client skips to the latest " +
			"assignments. A node that can't confirm that it is up to date refuses a new stream, and ends an open one after ten " +
			"seconds: continue on another node.",
		Parameters: []parameter{
			{Name: "name", In: operation.Path, Description: "A name in which * stands for any text."},
			followParam,
		},
		Download: operation.Events,
		Answer:   "The topics and their changes.",
	})
	return op
}

func (operations) TrackTopic() (op operation.Of[*adminwire.TrackTopic, none]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/topics/{name}/track",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Turn an untracked topic into a tracked one.",
		Description: "It can't be undone. The other replicas of each partition copy from its source, and lose whatever that node lacks.",
		Parameters:  []parameter{topicParam},
		Answer:      "The change is committed.",
		Errors:      []int{404, 409, 413, 415, 504},
	})
	return op
}

func (operations) AddPartitions() (op operation.Of[*adminwire.AddPartitions, none]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/topics/{name}/partitions",
		Needs:       operation.Admin,
		Summary:     "Add partitions to a topic.",
		Description: "The request gives the total, so it is safe to repeat.",
		Parameters:  []parameter{topicParam},
		Answer:      "The change is committed.",
		Errors:      []int{404, 413, 415, 422, 504},
	})
	return op
}

func (operations) ReassignPartition() (op operation.Of[*adminwire.Reassignment, none]) {
	op.Spec = declare(spec{
		Route:       "PUT /v1/topics/{name}/partitions/{partition}/replicas",
		Needs:       operation.Admin,
		Summary:     "Move a partition to other nodes, and pin it there.",
		Description: "The answer comes before the move ends. The description of the topic shows its progress.",
		Parameters:  []parameter{topicParam, partitionParam},
		Answer:      "The change is committed.",
		Errors:      []int{404, 409, 413, 415, 504},
	})
	return op
}

func (operations) UnpinPartition() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "DELETE /v1/topics/{name}/partitions/{partition}/pin",
		Needs:       operation.Admin,
		Summary:     "Let the cluster choose a partition's replicas again.",
		Description: "A move that is under way goes on.",
		Parameters:  []parameter{topicParam, partitionParam},
		Answer:      "The change is committed.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) CancelMove() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "DELETE /v1/topics/{name}/partitions/{partition}/move",
		Needs:       operation.Admin,
		Summary:     "Cancel the move of a partition.",
		Description: "The partition goes back to its former replicas, and is pinned there.",
		Parameters:  []parameter{topicParam, partitionParam},
		Answer:      "The change is committed.",
		Errors:      []int{404, 409, 504},
	})
	return op
}

func (operations) ElectLeader() (op operation.Of[*ElectLeader, none]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/topics/{name}/partitions/{partition}/leader",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Choose the leader of a partition.",
		Description: "The answer comes before the present leader has handed over.",
		Parameters:  []parameter{topicParam, partitionParam},
		Answer:      "The change is committed.",
		Errors:      []int{404, 409, 413, 415, 504},
	})
	return op
}
