package kafkasettings

import "maps"

// noLimit is the value with which a new topic declines a default limit.
const noLimit = "-1"

// WithDefaults returns the settings of a new log together with the cluster's defaults. What the topic says wins, under our
// name or under Kafka's. A topic that is adopted or only compacted gets no default retention, which would delete what it should keep.
func WithDefaults(settings, defaults map[string]string, isAdopted bool) map[string]string {
	all := map[string]string{}
	maps.Copy(all, defaults)
	for _, limit := range [][2]string{{maxAgeKey, "retention.ms"}, {maxBytesKey, "retention.bytes"}} {
		if isAdopted || !(Topic{Settings: settings}).Deletes() || settings[Prefix+limit[1]] != "" {
			delete(all, limit[0])
		}
	}
	maps.Copy(all, settings)
	maps.DeleteFunc(all, func(key, value string) bool { return value == noLimit && (key == maxAgeKey || key == maxBytesKey) })
	return all
}
