package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// routes is the table of all requests that the server offers. Any other request, or version, ends its connection.
// Each handler's comment says what Kafka does, and where we differ. While the cluster is being upgraded, ApiVersions
// may offer less than this table (versions.go).
//
// These parts of Kafka's protocol are left out, so clients don't find them in ApiVersions:
//
//   - transactions (KIP-98), and DescribeProducers (KIP-664)
//   - the newer protocols for consumer groups (KIP-848), share groups (KIP-932) and Streams (KIP-1071)
//   - ACLs, quotas, SCRAM credentials and delegation tokens, because a client's token has a role instead
//   - OffsetForLeaderEpoch (KIP-320), because we name no leader epochs
//   - ElectLeaders and AlterReplicaLogDirs, because the cluster places leaders and replicas itself
//   - DescribeTopicPartitions (KIP-966), for which clients fall back to Metadata
//   - client telemetry (KIP-714), and all requests between brokers and controllers
func (s *server) routes() []route {
	return []route{
		// Connecting. librdkafka offers SASL only if version 0 of the handshake is listed.
		{key: kmsg.ApiVersions, minVersion: 0, maxVersion: 4, handler: decoded(s.apiVersions), changesNothing: true},
		{key: kmsg.SASLHandshake, minVersion: 0, maxVersion: 1, handler: decoded(saslHandshake), changesNothing: true},
		{key: kmsg.SASLAuthenticate, minVersion: 0, maxVersion: 2, handler: decoded(saslAuthenticate), changesNothing: true},

		// Finding brokers and leaders.
		{key: kmsg.Metadata, minVersion: 0, maxVersion: 12, handler: decoded(s.discovery.metadata), changesNothing: true},
		{key: kmsg.DescribeCluster, minVersion: 0, maxVersion: 2, handler: decoded(s.discovery.describeCluster), changesNothing: true},

		// Producing. Versions of Produce below 3 have the old format, but librdkafka compresses only if 0 is listed.
		{key: kmsg.Produce, minVersion: 0, maxVersion: 12, handler: streamed(s.produce.newReader)},
		{key: kmsg.InitProducerID, minVersion: 0, maxVersion: 5, handler: decoded(s.produce.initProducerID), changesNothing: true},

		// Fetching.
		{key: kmsg.Fetch, minVersion: 4, maxVersion: 12, handler: decoded(s.fetch.fetch), changesNothing: true, mayWait: true},
		{key: kmsg.ListOffsets, minVersion: 1, maxVersion: 7, handler: decoded(s.fetch.listOffsets), changesNothing: true},

		// Consumer groups. Heartbeat counts as a change, because a late one would give a dead member a whole new session.
		{key: kmsg.FindCoordinator, minVersion: 0, maxVersion: 4, handler: decoded(s.groups.findCoordinator), changesNothing: true},
		{key: kmsg.JoinGroup, minVersion: 0, maxVersion: 9, handler: decoded(s.groups.joinGroup), mayWait: true},
		{key: kmsg.SyncGroup, minVersion: 0, maxVersion: 5, handler: decoded(s.groups.syncGroup), mayWait: true},
		{key: kmsg.Heartbeat, minVersion: 0, maxVersion: 4, handler: decoded(s.groups.heartbeat)},
		{key: kmsg.LeaveGroup, minVersion: 0, maxVersion: 5, handler: decoded(s.groups.leaveGroup)},
		{key: kmsg.OffsetCommit, minVersion: 0, maxVersion: 9, handler: decoded(s.groups.offsetCommit)},
		{key: kmsg.OffsetFetch, minVersion: 0, maxVersion: 9, handler: decoded(s.groups.offsetFetch), changesNothing: true},
		{key: kmsg.OffsetDelete, minVersion: 0, maxVersion: 0, handler: decoded(s.groups.offsetDelete)},
		{key: kmsg.DescribeGroups, minVersion: 0, maxVersion: 6, handler: decoded(s.groups.describeGroups), changesNothing: true},
		{key: kmsg.ListGroups, minVersion: 0, maxVersion: 5, handler: decoded(s.groups.listGroups), changesNothing: true},
		{key: kmsg.DeleteGroups, minVersion: 0, maxVersion: 2, handler: decoded(s.groups.deleteGroups)},

		// Administration.
		{key: kmsg.CreateTopics, minVersion: 0, maxVersion: 7, handler: decoded(s.admin.createTopics)},
		{key: kmsg.DeleteTopics, minVersion: 0, maxVersion: 6, handler: decoded(s.admin.deleteTopics)},
		{key: kmsg.CreatePartitions, minVersion: 0, maxVersion: 3, handler: decoded(s.admin.createPartitions)},
		{key: kmsg.DeleteRecords, minVersion: 0, maxVersion: 2, handler: decoded(s.admin.deleteRecords)},
		{key: kmsg.DescribeConfigs, minVersion: 0, maxVersion: 4, handler: decoded(s.admin.describeConfigs), changesNothing: true},
		{key: kmsg.AlterConfigs, minVersion: 0, maxVersion: 2, handler: decoded(s.admin.alterConfigs)},
		{key: kmsg.IncrementalAlterConfigs, minVersion: 0, maxVersion: 1, handler: decoded(s.admin.incrementalAlterConfigs)},
		{key: kmsg.DescribeLogDirs, minVersion: 0, maxVersion: 5, handler: decoded(s.admin.describeLogDirs), changesNothing: true},
		{key: kmsg.AlterPartitionAssignments, minVersion: 0, maxVersion: 1, handler: decoded(s.admin.alterReassignments)},
		{key: kmsg.ListPartitionReassignments, minVersion: 0, maxVersion: 0, handler: decoded(s.admin.listReassignments), changesNothing: true},
	}
}
