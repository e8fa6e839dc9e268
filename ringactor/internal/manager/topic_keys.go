package manager

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// errKeyHashIsFixed refuses any change of the setting, because the stored records of a key would stay behind.
var errKeyHashIsFixed = fmt.Errorf("the setting %s is fixed when a topic is created: "+
	"create another topic, and copy the events", logsettings.KeyHash)

// settleForm decides all that a new topic's id has to say, and returns the request with that id.
func (r *topicRequests) settleForm(request *partition.CreateTopic) (*partition.CreateTopic, *partition.Failed) {
	keepsID := request.GetAdopt() || logsettings.HasRecords(request.GetId())
	request, failure := r.settleRecords(request)
	if failure != nil {
		return nil, failure
	}
	return r.settleKeyHash(request, keepsID)
}

// settleKeyHash gives a new topic with records the hash of Kafka's Java client.
func (r *topicRequests) settleKeyHash(request *partition.CreateTopic, keepsID bool) (*partition.CreateTopic, *partition.Failed) {
	settings := (&metadata.Topic{Settings: settingsOf(request)}).SettingsMap()
	asked, isAsked := settings[logsettings.KeyHash]
	hasRecords := settings[logsettings.Records] == "true"
	hash := logsettings.XXH64
	switch {
	case keepsID:
		hash = logsettings.KeyHashOf(request.GetId())
		if isAsked && asked != hash {
			return nil, failed(partition.CodeInvalid,
				"topic %q: the data with the id %x was written with %s=%s, which can't change: leave the setting out",
				request.GetName(), request.GetId(), logsettings.KeyHash, hash)
		}
	case asked == logsettings.Murmur2 && !hasRecords:
		return nil, failed(partition.CodeInvalid, "topic %q: %s=%s needs %s=true",
			request.GetName(), logsettings.KeyHash, asked, logsettings.Records)
	case isAsked:
		hash = asked
	case hasRecords:
		hash = logsettings.Murmur2
	}
	if hash != logsettings.Murmur2 {
		return request, nil
	}
	request = proto.CloneOf(request)
	if len(request.Id) == metadata.TopicIDSize { // the metadata refuses any other size
		request.Id = logsettings.Murmur2ID(request.Id)
	}
	if !isAsked && len(request.Settings) < metadata.MaxTopicSettings { // producers go by the id, so it may be left out
		request.Settings = append(request.Settings, &partition.Setting{Key: logsettings.KeyHash, Value: hash})
	}
	return request, nil
}
