package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// versionsOfLevel10 has the requests that nodes with feature level 10 serve, each with its newest version.
var versionsOfLevel10 = map[kmsg.Key]int16{
	kmsg.ApiVersions: 3, kmsg.SASLHandshake: 1, kmsg.SASLAuthenticate: 1, kmsg.Metadata: 8, kmsg.FindCoordinator: 2,
	kmsg.Produce: 8, kmsg.InitProducerID: 1, kmsg.Fetch: 11, kmsg.ListOffsets: 5, kmsg.DeleteRecords: 1,
	kmsg.JoinGroup: 5, kmsg.SyncGroup: 3, kmsg.Heartbeat: 3, kmsg.LeaveGroup: 3, kmsg.OffsetCommit: 7, kmsg.OffsetFetch: 5,
	kmsg.DescribeGroups: 4, kmsg.ListGroups: 2, kmsg.DeleteGroups: 1,
	kmsg.CreateTopics: 4, kmsg.DeleteTopics: 3, kmsg.CreatePartitions: 1, kmsg.DescribeConfigs: 2,
}

// apiVersions offers only what all nodes serve. Some clients ask each broker just once, and their next connection may
// reach another node behind the same address, or this node after a downgrade.
func (s *server) apiVersions(_ *call, r *kmsg.ApiVersionsRequest, out *kmsg.ApiVersionsResponse) {
	view := s.brokers.current()
	hasOldNode := !view.isUpgraded && view.state.NodeCount() > 0
	for _, row := range s.wire.routes {
		if row.key == kmsg.ApiVersions && r.Version > row.maxVersion {
			out.Version = 0
			out.ErrorCode = kerr.UnsupportedVersion.Code
		}
		newest, isOffered := row.maxVersion, true
		if hasOldNode {
			newest, isOffered = versionsOfLevel10[row.key]
		}
		if isOffered {
			out.ApiKeys = append(out.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: row.key.Int16(), MinVersion: row.minVersion, MaxVersion: newest})
		}
	}
	slices.SortFunc(out.ApiKeys, func(a, b kmsg.ApiVersionsResponseApiKey) int { return cmp.Compare(a.ApiKey, b.ApiKey) })
}
