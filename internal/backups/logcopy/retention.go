package logcopy

import "github.com/hupe1980/rivven-cluster/internal/text/spelling"

// A SuspendedLimit is a limit of a log that a restore has turned off, by moving its value from Key to OldKey.
type SuspendedLimit struct{ Key, OldKey, Value string }

// SuspendedLimits returns the limits in a topic's settings about which no operator has decided since a restore.
// It ignores values that are no limits, because apps may use the same keys.
func SuspendedLimits(settings map[string]string) (limits []SuspendedLimit) {
	add := func(name string) {
		if settings["log."+name] == "" {
			limits = append(limits, SuspendedLimit{Key: "log." + name, OldKey: "old." + name, Value: settings["old."+name]})
		}
	}
	if _, err := spelling.Duration(settings["old.max_age"]); err == nil {
		add("max_age")
	}
	if _, err := spelling.Size(settings["old.max_bytes"]); err == nil {
		add("max_bytes")
	}
	return limits
}
