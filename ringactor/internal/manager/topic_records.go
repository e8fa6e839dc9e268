package manager

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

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
	request, failure := r.settleCompaction(request)
	if failure != nil {
		return nil, failure
	}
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
		hasRecords = r.m.monitor.prefersRecords(request.GetName()) || r.m.monitor.storesInFiles(request.GetName())
	}
	if !hasRecords {
		return request, nil
	}
	request = proto.CloneOf(request)
	if len(request.Id) == metadata.TopicIDSize && !logsettings.HasRecords(request.Id) { // the metadata refuses any other size
		request.Id = logsettings.RecordsID(request.Id)
	}
	if !isAsked {
		request.Settings = append(request.Settings, &partition.Setting{Key: logsettings.Records, Value: "true"})
	}
	return request, nil
}

// settleCompaction does the same for log.compact, which implies records.
func (r *topicRequests) settleCompaction(request *partition.CreateTopic) (*partition.CreateTopic, *partition.Failed) {
	asked, isAsked := (&metadata.Topic{Settings: settingsOf(request)}).SettingsMap()[logsettings.Compact]
	isCompacted := logsettings.IsCompacted(request.GetId())
	if (request.GetAdopt() || isCompacted) && isAsked && asked != strconv.FormatBool(isCompacted) {
		return nil, failed(partition.CodeInvalid, "topic %q: the data with the id %x was written with %s=%t, which can't change: leave the setting out",
			request.GetName(), request.GetId(), logsettings.Compact, isCompacted)
	}
	if isCompacted || asked == "true" {
		if r.m.hasOwnStorage(request.GetName()) {
			return nil, needsFiles(request.GetName())
		}
		request = proto.CloneOf(request)
		if len(request.Id) == metadata.TopicIDSize && !isCompacted {
			request.Id = logsettings.CompactedID(request.Id)
		}
		if !isAsked {
			request.Settings = append(request.Settings, &partition.Setting{Key: logsettings.Compact, Value: "true"})
		}
	}
	if err := logsettings.CheckCompaction((&metadata.Topic{Settings: settingsOf(request)}).SettingsMap()); err != nil {
		return nil, failed(partition.CodeInvalid, "topic %q: %v", request.GetName(), err)
	}
	return request, nil
}

func needsFiles(topic string) *partition.Failed {
	return failed(partition.CodeInvalid, "topic %q can't be compacted, because it is no replicated log in topiclog.Files or logs.dir", topic)
}

// hasOwnStorage reports whether this node would keep a topic in anything but the library's files.
func (m *manager) hasOwnStorage(topic string) bool {
	for _, d := range m.cfg.Topics {
		if metadata.MatchTopic(d.Pattern, topic) {
			return !d.IsBuiltIn
		}
	}
	return false
}

// prefersRecords reports whether a running member would store a topic because of its setting logs.topics.
func (n *nodeMonitor) prefersRecords(topic string) bool {
	for _, member := range n.view.Sorted() {
		preferring := member.GetTags()[tagRecords]
		if preferring == "" || !member.Up() {
			continue
		}
		patterns := declaredIn(member)
		first := slices.IndexFunc(patterns, func(pattern string) bool { return metadata.MatchTopic(pattern, topic) })
		if first >= 0 && patterns[first] == preferring {
			return n.isDeclared(topic)
		}
	}
	return false
}

// storesInFiles reports whether all running members that declare a topic would keep it in the library's files. An app's
// own storage gets records only if it asks for them, because they change the bytes that it is given.
func (n *nodeMonitor) storesInFiles(topic string) bool {
	for _, member := range n.view.Sorted() {
		matches := func(pattern string) bool { return metadata.MatchTopic(pattern, topic) }
		first := slices.IndexFunc(declaredIn(member), matches)
		own := strings.Split(member.GetTags()[tagOwnStorage], ",")
		if member.Up() && slices.Contains(own, strconv.Itoa(first)) {
			return false
		}
	}
	return n.isDeclared(topic)
}
