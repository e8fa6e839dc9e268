package client

import (
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

var consumerParam = parameter{Name: "consumer", In: operation.Path, Description: "The name of the consumer."}

func (operations) ListConsumers() (op operation.Of[none, *Consumers]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/consumers",
		Needs:   operation.ReadOnly,
		Teams:   true,
		Summary: "List the consumers of logs with their lags.",
		Answer:  "All consumers. One that can't be read has a problem in place of its figures.",
	})
	return op
}

func (operations) GetConsumer() (op operation.Of[none, *Consumer]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/consumers/{consumer}",
		Needs:       operation.ReadOnly,
		Summary:     "Show the cursor, lag, node and last error of a consumer's partitions.",
		Description: "The texts of errors need the permission to read the states of the consumer's kind.",
		Parameters:  []parameter{consumerParam},
		Answer:      "All partitions. Those whose logs don't answer within two seconds have no lag.",
		Errors:      []int{404},
	})
	return op
}

func (operations) ResetConsumer() (op operation.Of[*ResetConsumer, *ConsumerReset]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/consumers/{consumer}/reset",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Move the cursors of a consumer.",
		Description: "It also works while the consumer runs.",
		Parameters:  []parameter{consumerParam},
		Answer:      "The offsets before and after.",
		Errors:      []int{404, 413, 415, 504},
	})
	return op
}

var kafkaGroupParam = parameter{Name: "group", In: operation.Path, Description: "The name of the consumer group."}

func (operations) ListKafkaGroups() (op operation.Of[none, *KafkaGroups]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kafka-groups",
		Needs:       operation.ReadOnly,
		Teams:       true,
		Summary:     "List the consumer groups of Kafka's clients with their lags.",
		Description: "Any node answers, even if it doesn't serve Kafka's clients itself.",
		Parameters:  []parameter{{Name: "topic", Schema: "TopicName", Description: "Only the groups that read this topic."}},
		Answer:      "All groups. One whose offsets can't be read has a problem in place of its figures.",
	})
	return op
}

func (operations) GetKafkaGroup() (op operation.Of[none, *KafkaGroup]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/kafka-groups/{group}",
		Needs:      operation.ReadOnly,
		Teams:      true,
		Summary:    "Show the members of a consumer group, and the offset, lag and member of its partitions.",
		Parameters: []parameter{kafkaGroupParam},
		Answer:     "The partitions that are assigned, or have an offset or events. Those whose logs don't answer in time have no lag.",
		Errors:     []int{404},
	})
	return op
}

func (operations) ResetKafkaGroup() (op operation.Of[*ResetKafkaGroup, *KafkaGroupReset]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kafka-groups/{group}/reset",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Move the offsets of a consumer group.",
		Description: "It moves all of them or none, and is refused while the group has members.",
		Parameters:  []parameter{kafkaGroupParam},
		Answer:      "The offsets before and after.",
		Errors:      []int{404, 409, 413, 415, 504},
	})
	return op
}

func (operations) DeleteKafkaGroup() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "DELETE /v1/kafka-groups/{group}",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Delete a consumer group with its offsets.",
		Description: "It is refused while the group has members.",
		Parameters:  []parameter{kafkaGroupParam},
		Answer:      "The group is deleted.",
		Errors:      []int{404, 409, 504},
	})
	return op
}

var deadFromParam = parameter{Name: "from", Description: "The field next of the page before."}

func (operations) ListQueueDead() (op operation.Of[none, *DeadRecords]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/consumers/{consumer}/dead",
		Needs:       operation.ReadOnly,
		Summary:     "List the dead records of a queue.",
		Description: "The texts of errors need the permission to read the states of the queue's kind.",
		Parameters:  []parameter{consumerParam, deadFromParam},
		Answer:      "Up to 1,000 places of records. The records themselves are in their log.",
		Errors:      []int{404},
	})
	return op
}

func (operations) DecideQueueDead() (op operation.Of[*DecideDead, *DeadDecided]) {
	op.Spec = declare(spec{
		Route:      "POST /v1/consumers/{consumer}/dead",
		Needs:      operation.Admin,
		Destroys:   true,
		Summary:    "Retry or drop dead records of a queue.",
		Parameters: []parameter{consumerParam},
		Answer:     "How many records have left the list.",
		Errors:     []int{404, 413, 415, 504},
	})
	return op
}

func (operations) ListShareGroupDead() (op operation.Of[none, *DeadRecords]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/kafka-groups/{group}/dead",
		Needs:      operation.ReadOnly,
		Teams:      true,
		Summary:    "List the dead records of a share group.",
		Parameters: []parameter{kafkaGroupParam, deadFromParam},
		Answer:     "Up to 1,000 places of records. The records themselves are in their logs.",
		Errors:     []int{404},
	})
	return op
}

func (operations) DecideShareGroupDead() (op operation.Of[*DecideDead, *DeadDecided]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kafka-groups/{group}/dead",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Retry or drop dead records of a share group.",
		Description: "It also works while the group has members.",
		Parameters:  []parameter{kafkaGroupParam},
		Answer:      "How many records have left the list.",
		Errors:      []int{404, 413, 415, 504},
	})
	return op
}
