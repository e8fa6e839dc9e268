package manager

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// settingsOf returns the settings of a request as the metadata stores them.
func settingsOf(request *partition.CreateTopic) (settings []*metadata.TopicSetting) {
	for _, s := range request.GetSettings() {
		settings = append(settings, &metadata.TopicSetting{Key: s.GetKey(), Value: s.GetValue()})
	}
	return settings
}

// checkSettings refuses settings that exceed the bounds of the metadata, or that the library wouldn't understand. Every
// creation and every change of a topic passes here. A key to remove must be known too, unless the topic has it, because
// a typo would otherwise look as if it had ended the retention. t is nil for a new topic.
func checkSettings(t *metadata.Topic, set []*metadata.TopicSetting, remove []string) error {
	if err := metadata.Check(&metadata.UpdateTopicConfig{SetSettings: set, RemoveSettings: remove}); err != nil {
		return err
	}
	_, err := logsettings.Parse((&metadata.Topic{Settings: set}).SettingsMap())
	present := t.SettingsMap()
	for _, key := range remove {
		if _, has := present[key]; !has {
			err = cmp.Or(err, logsettings.CheckKey(key))
		}
	}
	return err
}

// checkChange is checkSettings for a topic that exists. t may be nil, because the node's copy of the metadata can lag.
func checkChange(t *metadata.Topic, update *metadata.UpdateTopicConfig) error {
	set := (&metadata.Topic{Settings: update.SetSettings}).SettingsMap()
	changes := func(key string) bool {
		_, isSet := set[key]
		return isSet || slices.Contains(update.RemoveSettings, key)
	}
	switch {
	case changes(logsettings.Records):
		return errRecordsAreFixed
	case changes(logsettings.KeyHash):
		return errKeyHashIsFixed
	case changes(logsettings.Compact):
		return kafkasettings.ErrCompactionIsFixed
	}
	if err := checkSettings(t, update.SetSettings, update.RemoveSettings); err != nil || t == nil || len(set) == 0 && !changes(logsettings.CompactDelete) {
		return err
	}
	all := map[string]string{}
	maps.Copy(all, set)
	for _, s := range t.Settings {
		if !changes(s.Key) {
			all[s.Key] = s.Value
		}
	}
	return logsettings.CheckCompaction(all)
}
