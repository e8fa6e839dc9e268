package logsettings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
)

// Storage says who stores a topic's data, and so who reads its settings.
type Storage uint8

const (
	// Log is a replicated log, or a tracked topic whose replicas haven't said what they are.
	Log Storage = iota
	// OwnProtocol is a tracked topic with the app's own actors.
	OwnProtocol
	// Untracked is a topic without replicas that report.
	Untracked
)

// lookalikes maps Kafka's keys, and slips of ours, to the key that was probably meant. They lack their punctuation.
var lookalikes = map[string]string{
	"retention": MaxAge, "retentionms": MaxAge, "retentionminutes": MaxAge, "retentionhours": MaxAge, "maxage": MaxAge,
	"retentionbytes": MaxBytes, "maxbytes": MaxBytes,
	"localage": LocalAge, "localbytes": LocalBytes,
	"compression": Compression, "compressiontype": Compression,
	"backup": Backup, "compact": Compact, "compaction": Compact,
}

var withoutPunctuation = strings.NewReplacer(".", "", "_", "", "-", "")

// Warnings returns a sentence for each setting that looks as if the library acted on it, although it doesn't. An app
// with its own protocol may well use Kafka's keys, so it isn't warned of those.
func Warnings(settings map[string]string, storage Storage) (warnings []string) {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		meant := lookalikes[strings.TrimPrefix(withoutPunctuation.Replace(strings.ToLower(key)), "log")]
		inKafka := kafkasettings.Named(key)
		if inKafka != nil && storage == Log {
			meant = inKafka.Ours()
		}
		switch {
		case meant == "" && inKafka != nil && storage == Log:
			warnings = append(warnings, fmt.Sprintf("the setting %s has no effect unless your app reads it: it is Kafka's, and a replicated log has nothing like it", key))
		case meant == "" && inKafka == nil, key == meant && storage == Log, key != meant && storage == OwnProtocol:
		case storage == Log:
			warnings = append(warnings, fmt.Sprintf("the setting %s has no effect unless your app reads it: a replicated log goes by %s", key, meant))
		default:
			warnings = append(warnings, fmt.Sprintf("the setting %s has no effect unless your app reads it, because the topic is not a replicated log", key))
		}
	}
	return warnings
}
