package survey

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// retentionFindings reports the topics whose limits a restore has turned off, until an operator has decided about each limit.
func (v *View) retentionFindings() []client.Finding {
	f := client.Finding{Cause: client.CauseTopicRetentionOff}
	for _, t := range v.tracked {
		limits := logcopy.SuspendedLimits(t.config.SettingsMap())
		if len(limits) == 0 {
			continue
		}
		if len(f.Topics) == 0 {
			f.NextStep = fmt.Sprintf(`check the backup's limits with "rivven-node topics resume-retention --all --dry-run", and set them by leaving out --dry-run; `+
				`if a topic should keep its events, first remove its limit, as with "rivven-node topics update %s --unset %s"`, t.config.Name, limits[0].OldKey)
		}
		f.Topics = append(f.Topics, t.config.Name)
	}
	if len(f.Topics) == 0 {
		return nil
	}
	f.Message = fmt.Sprintf("a restore has turned off the retention of %s, such as %s, so old events pile up", plural.Of(len(f.Topics), "topic"), f.Topics[0])
	return []client.Finding{f}
}
