package deploycheck

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/status/schema"
)

func TestAKindThatWasRolledBackDoesNotBlockTheNextDeployment(t *testing.T) {
	for _, own := range [][]schema.Kind{nil, {{Name: "wallet", Own: schema.Own{Durable: true}}}} {
		c := &check{own: own, running: schema.Programs{Programs: []schema.Program{{}}}} // it has no client, so it must not ask
		c.forKind("wallet").run(t.Context(), "durable")
		if c.Err() != nil || len(c.Findings) != 1 {
			t.Errorf("the findings are %v: %v", c.Findings, c.Err())
		}
	}
}
