package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka/internal/wire"
)

// versionsOfLevel10 has the requests that nodes with feature level 10 serve, each with its newest version.
var versionsOfLevel10 = map[kmsg.Key]int16{
	kmsg.ApiVersions: 3, kmsg.SASLHandshake: 1, kmsg.SASLAuthenticate: 1, kmsg.Metadata: 8, kmsg.FindCoordinator: 2,
	kmsg.Produce: 8, kmsg.InitProducerID: 1, kmsg.Fetch: 11, kmsg.ListOffsets: 5, kmsg.DeleteRecords: 1,
	kmsg.JoinGroup: 5, kmsg.SyncGroup: 3, kmsg.Heartbeat: 3, kmsg.LeaveGroup: 3, kmsg.OffsetCommit: 7, kmsg.OffsetFetch: 5,
	kmsg.DescribeGroups: 4, kmsg.ListGroups: 2, kmsg.DeleteGroups: 1,
	kmsg.CreateTopics: 4, kmsg.DeleteTopics: 3, kmsg.CreatePartitions: 1, kmsg.DescribeConfigs: 2,
}

// apiVersions serves versions 0 to 4 (KIP-35).
//
// Kafka lists the versions that the broker serves. If the request itself is too new, it answers in version 0 with
// UNSUPPORTED_VERSION, so that the client can try an older one (KIP-511).
//
// We offer only what all nodes serve. Some clients ask each broker just once, and their next connection may reach another
// node behind the same address, or this node after a downgrade. We name none of Kafka's features (KIP-584).
func (s *server) apiVersions(_ *wire.Call, r *kmsg.ApiVersionsRequest, out *kmsg.ApiVersionsResponse) {
	view := s.brokers.Current()
	hasOldNode := !view.IsUpgraded && view.State.NodeCount() > 0
	for _, row := range s.wire.Routes {
		if row.Key == kmsg.ApiVersions && r.Version > row.MaxVersion {
			out.Version = 0
			out.ErrorCode = kerr.UnsupportedVersion.Code
		}
		newest, isOffered := row.MaxVersion, true
		if hasOldNode {
			newest, isOffered = versionsOfLevel10[row.Key]
		}
		if row.Key == kmsg.ConsumerGroupHeartbeat || row.Key == kmsg.ConsumerGroupDescribe {
			isOffered = view.HasConsumerProtocol || view.State.NodeCount() == 0
		}
		if isOffered {
			out.ApiKeys = append(out.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: row.Key.Int16(), MinVersion: row.MinVersion, MaxVersion: newest})
		}
	}
	slices.SortFunc(out.ApiKeys, func(a, b kmsg.ApiVersionsResponseApiKey) int { return cmp.Compare(a.ApiKey, b.ApiKey) })
}
