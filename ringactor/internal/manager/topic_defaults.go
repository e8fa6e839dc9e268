package manager

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// withDefaults gives a new log the cluster's default settings. A request may decline a limit even where there is no
// default, so that a program works in every cluster.
func (r *topicRequests) withDefaults(request *partition.CreateTopic) *partition.CreateTopic {
	state, name := r.m.cache.state, request.GetName()
	given := (&metadata.Topic{Settings: settingsOf(request)}).SettingsMap()
	if len(given) < len(request.GetSettings()) { // the metadata will refuse the repeated keys
		return request
	}
	var defaults map[string]string
	if state.WouldTrack(name) && !r.m.hasOwnStorage(name) {
		defaults = r.m.cfg.LogDefaults
	}
	all := kafkasettings.WithDefaults(given, defaults, request.GetAdopt())
	if maps.Equal(all, given) {
		return request
	}
	request = proto.CloneOf(request)
	request.Settings = nil
	for _, key := range slices.Sorted(maps.Keys(all)) {
		request.Settings = append(request.Settings, &partition.Setting{Key: key, Value: all[key]})
	}
	return request
}
