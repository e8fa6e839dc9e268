package deploycheck

import (
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// These tags of the members list patterns of topics, with commas between them. They are a part of the wire format.
const (
	// TagConfiguredLogs has the pattern of the setting logs.topics.
	TagConfiguredLogs = "cluster$records"
	// TagPartitionActors has the topics of the app's partition actors.
	TagPartitionActors = "cluster$partition-actors"
)

// AnyDeclares reports whether one of the members has a pattern for a topic in a tag.
func AnyDeclares(members []client.Member, tag, topic string) bool {
	return slices.ContainsFunc(members, func(m client.Member) bool {
		return slices.ContainsFunc(strings.Split(m.Tags[tag], ","), func(pattern string) bool { return metadata.MatchTopic(pattern, topic) })
	})
}
