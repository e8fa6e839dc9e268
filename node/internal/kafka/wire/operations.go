package wire

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// Tools ask which operations of Kafka's ACLs they may use, to hide what would fail. The answers have a bit for each
// operation, and follow from the client's role. An admin gets all bits, as on a broker without ACLs.
const (
	readBit            = 1 << kmsg.ACLOperationRead
	writeBit           = 1 << kmsg.ACLOperationWrite
	createBit          = 1 << kmsg.ACLOperationCreate
	deleteBit          = 1 << kmsg.ACLOperationDelete
	alterBit           = 1 << kmsg.ACLOperationAlter
	describeBit        = 1 << kmsg.ACLOperationDescribe
	clusterActionBit   = 1 << kmsg.ACLOperationClusterAction
	describeConfigsBit = 1 << kmsg.ACLOperationDescribeConfigs
	alterConfigsBit    = 1 << kmsg.ACLOperationAlterConfigs
	idempotentWriteBit = 1 << kmsg.ACLOperationIdempotentWrite
)

func bitsIf(isAllowed bool, bits int32) int32 {
	if isAllowed {
		return bits
	}
	return 0
}

// TopicOperations returns the bits for what the client may do with a topic.
func (c *Call) TopicOperations(topic string) int32 {
	return bitsIf(c.MayDescribeTopic(topic), describeBit|describeConfigsBit) |
		bitsIf(c.Principal.Role.MayConsume(topic), readBit) |
		bitsIf(c.Principal.Role.MayProduce(topic), writeBit) |
		bitsIf(c.Principal.Role.MayManage(topic), createBit|deleteBit|alterBit|alterConfigsBit)
}

// GroupOperations returns the bits for what the client may do with a group.
func (c *Call) GroupOperations(group string) int32 {
	return bitsIf(c.MayDescribeGroup(group), describeBit|describeConfigsBit) |
		bitsIf(c.Principal.Role.MayUseGroup(group), readBit|deleteBit|alterConfigsBit)
}

// ClusterOperations returns the bits for what the client may do with the cluster.
func (c *Call) ClusterOperations() int32 {
	return bitsIf(c.Principal.Role != "", describeConfigsBit|idempotentWriteBit) |
		bitsIf(c.Principal.Role.Allows(access.ReadOnly), describeBit) |
		bitsIf(c.IsAdmin(), createBit|alterBit|alterConfigsBit|clusterActionBit)
}
