package kafka

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
)

func TestOnlyALastingShortageOfMemoryNamesItsLargestUser(t *testing.T) {
	s := newWireServer(t.Context(), wireConfig{
		requests: newPool("requests", requestsBudget, actors.NoMetrics),
		answers:  newPool("answers", answersBudget, actors.NoMetrics),
	})
	hold := func(host string, bytes int) *claim {
		c := &conn{remote: host + ":1000"}
		c.answers.pool = s.answers
		s.conns[c] = struct{}{}
		held := &claim{account: &c.answers}
		held.set(bytes)
		return held
	}
	greedy := hold("10.0.0.7", answersBudget)
	hold("10.0.0.8", 1000)
	watch := usageWatch{server: s, maxConnections: maxConnections}
	for range 2 {
		for range shortLooks - 1 {
			if p := cmp.Or(watch.look()); p != (actors.Problem{}) {
				t.Fatalf("ordinary back pressure is reported as %+v", p)
			}
		}
		if p := cmp.Or(watch.look()); p.Private != fmt.Sprintf(`"10.0.0.7" has %d of them`, answersBudget) {
			t.Fatalf("a lasting shortage is reported as %+v", p)
		}
		greedy.set(0)
		if p := cmp.Or(watch.look()); p != (actors.Problem{}) {
			t.Fatalf("after the shortage the node reports %+v", p)
		}
		greedy.set(answersBudget)
	}
}
