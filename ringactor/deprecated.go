package ringactor

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// ReplyTypes returns the answers to the requests of [WireTypes].
//
// Deprecated: A node needs no list of answers.
func ReplyTypes() []proto.Message {
	return []proto.Message{
		&partition.TopicCreated{},
		&partition.TopicDeleted{},
		&partition.Topics{},
		&partition.Topic{},
		&partition.Plan{},
		&partition.Failed{},
	}
}
