package logwatch

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
)

func (f facts) expiryWaits() actors.Problem {
	p := actors.Problem{Cause: finding.TopicExpiryWaits.Cause}
	if r, others := f.first(func(r *logstatus.Replica) bool { return r.ExpiryWaits && r.FutureMs == 0 }); r != nil {
		p.Message = fmt.Sprintf("log.max_age waits in %s/%d%s, because no majority of the clocks agrees", r.Topic, r.Partition, others)
		p.NextStep = "synchronize the clocks of the nodes, and start those that are stopped"
	} else if r, others := f.first(func(r *logstatus.Replica) bool { return r.ExpiryWaits }); r != nil {
		p.Message = fmt.Sprintf("log.max_age waits in %s/%d%s, because the oldest events are dated in the future, at %s",
			r.Topic, r.Partition, others, time.UnixMilli(r.FutureMs).UTC().Format(time.RFC3339))
		p.NextStep = fmt.Sprintf(`check the clocks; the events expire once this leader has kept them for log.max_age, `+
			`and if you need the room sooner, try "rivven-node topics trim %s %d --offset OFFSET --dry-run"`, r.Topic, r.Partition)
	}
	return p
}
