package manager

import (
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// errRecordsAreFixed refuses any change of the setting, because the topic's id repeats it.
var errRecordsAreFixed = fmt.Errorf("the setting %s is fixed when a topic is created: create another topic, and copy the events", logsettings.Records)

// settleRecords decides whether a new topic has records. If so, it returns the request with the setting and with an id
// that says the same. Data that is adopted keeps its form, whatever the default is.
func (r *topicRequests) settleRecords(request *partition.CreateTopic) (*partition.CreateTopic, *partition.Failed) {
	asked, isAsked := (&metadata.Topic{Settings: settingsOf(request)}).SettingsMap()[logsettings.Records]
	hasRecords := logsettings.HasRecords(request.GetId())
	switch {
	case request.GetAdopt() || hasRecords:
		if isAsked && asked != strconv.FormatBool(hasRecords) {
			return nil, failed(partition.CodeInvalid, "topic %q: the data with the id %x was written with %s=%t, which can't change: leave the setting out",
				request.GetName(), request.GetId(), logsettings.Records, hasRecords)
		}
	case isAsked:
		hasRecords = asked == "true"
	default:
		hasRecords = r.m.monitor.prefersRecords(request.GetName())
	}
	if !hasRecords {
		return request, nil
	}
	request = proto.CloneOf(request)
	if len(request.Id) == metadata.TopicIDSize { // the metadata refuses any other
		request.Id = logsettings.RecordsID(request.Id)
	}
	if !isAsked {
		request.Settings = append(request.Settings, &partition.Setting{Key: logsettings.Records, Value: "true"})
	}
	return request, nil
}

// prefersRecords reports whether a running member would store a topic because of its setting logs.topics.
func (n *nodeMonitor) prefersRecords(topic string) bool {
	for _, member := range n.view.Sorted() {
		preferring := member.GetTags()[tagRecords]
		if preferring == "" || !member.Up() {
			continue
		}
		patterns := declaredIn(member, TagTopics)
		first := slices.IndexFunc(patterns, func(pattern string) bool { return metadata.MatchTopic(pattern, topic) })
		if first >= 0 && patterns[first] == preferring {
			return n.isDeclared(topic)
		}
	}
	return false
}
