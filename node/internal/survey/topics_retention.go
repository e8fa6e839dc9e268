package survey

import (
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// retentionFindings reports the topics whose limits a restore has renamed from "log." to "old.", until an operator
// has decided about each limit.
func (v *View) retentionFindings() []client.Finding {
	f := client.Finding{Cause: client.CauseTopicRetentionOff}
	for _, t := range v.tracked {
		flags := flagsToResumeRetention(t.config.SettingsMap())
		if flags == "" {
			continue
		}
		if len(f.Topics) == 0 {
			f.NextStep = fmt.Sprintf(`if the backup's limits are still right, run "rivven-node topics update %s%s", which deletes the events beyond them; `+
				`to keep all events, leave out --set`, t.config.Name, flags)
		}
		f.Topics = append(f.Topics, t.config.Name)
	}
	if len(f.Topics) == 0 {
		return nil
	}
	f.Message = fmt.Sprintf("a restore has turned off the retention of %s, such as %s, so old events pile up", plural.Of(len(f.Topics), "topic"), f.Topics[0])
	return []client.Finding{f}
}

// flagsToResumeRetention ignores values that are no limits. Apps may use the same keys, and the flags end up in a shell.
func flagsToResumeRetention(settings map[string]string) (flags string) {
	resume := func(limit string) {
		if settings["log."+limit] == "" {
			value := strings.Join(strings.Fields(settings["old."+limit]), "")
			flags += fmt.Sprintf(" --set log.%s=%s --unset old.%[1]s", limit, value)
		}
	}
	if _, err := spelling.Duration(settings["old.max_age"]); err == nil {
		resume("max_age")
	}
	if _, err := spelling.Size(settings["old.max_bytes"]); err == nil {
		resume("max_bytes")
	}
	return flags
}
