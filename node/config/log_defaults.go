package config

import (
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
)

// checkLogDefaults is stricter than a topic is, because a slip here would empty every new log.
func checkLogDefaults(k *checker, defaults map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		value, want := defaults[key], ""
		switch key {
		case "log.backup":
			if value != "true" && value != "false" {
				want = "true or false"
			}
		case "log.max_age":
			if age, err := spelling.Duration(value); err != nil || age < time.Minute {
				want = "at least a minute, with its unit, as in 7d"
			}
		case "log.max_bytes":
			if size, err := spelling.Size(value); err != nil || size < 1<<20 {
				want = "at least 1MiB, as in 10GiB"
			}
		default:
			want = "only log.backup, log.max_age and log.max_bytes"
		}
		if want != "" {
			k.fault("logs.defaults", "gives %.50q the value %.50q: want %s", key, value, want)
		}
	}
}
