package survey

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// minimumFindings names the topics with a minimum below a majority that nobody is known to have chosen.
func (v *View) minimumFindings() []client.Finding {
	f := client.Finding{Cause: client.CauseTopicMinimumLow}
	var first *metadata.Topic
	for _, t := range v.tracked {
		c := t.config
		if c.MinimumRule != metadata.MinimumRule_MINIMUM_RULE_UNKNOWN || c.MinIsr > c.ReplicationFactor/2 {
			continue
		}
		if first == nil {
			first = c
		}
		f.Topics = append(f.Topics, c.Name)
	}
	if first == nil {
		return nil
	}
	f.Message = fmt.Sprintf("a minority of the copies can acknowledge writes in %s, such as %s (%d of %d)",
		plural.Of(len(f.Topics), "topic"), first.Name, first.MinIsr, first.ReplicationFactor)
	f.NextStep = fmt.Sprintf(`make the minimum a majority with "rivven-node topics update %s --min-in-sync 0", `+
		`or confirm it with "--min-in-sync %d"`, first.Name, first.MinIsr)
	return []client.Finding{f}
}
