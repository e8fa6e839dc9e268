package manager

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// withDefaults gives a new log the cluster's default settings. That waits for the end of an upgrade, because an older
// node doesn't pass on that a client has asked for no limit.
func (r *topicRequests) withDefaults(request *partition.CreateTopic) *partition.CreateTopic {
	state, name := r.m.cache.state, request.GetName()
	given := (&metadata.Topic{Settings: settingsOf(request)}).SettingsMap()
	isLog := state.WouldTrack(name) && !r.hasOwnStorage(name)
	hasRepeats := len(given) < len(request.GetSettings()) // the metadata will refuse those
	if len(r.m.cfg.LogDefaults) == 0 || !isLog || hasRepeats || state.MinFeatureLevel() < featurelevel.KafkaSettings {
		return request
	}
	all := kafkasettings.WithDefaults(given, r.m.cfg.LogDefaults, request.GetAdopt())
	request = proto.CloneOf(request)
	request.Settings = nil
	for _, key := range slices.Sorted(maps.Keys(all)) {
		request.Settings = append(request.Settings, &partition.Setting{Key: key, Value: all[key]})
	}
	return request
}
