package wire

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
)

func TestOnlyALastingShortageOfMemoryNamesItsLargestUser(t *testing.T) {
	s := NewServer(t.Context(), Config{
		MaxConnections: 100,
		Requests:       budget.NewPool("requests", budget.Requests, actors.NoMetrics),
		Answers:        budget.NewPool("answers", budget.Answers, actors.NoMetrics),
	})
	hold := func(host string, bytes int) *budget.Claim {
		c := &Conn{remote: host + ":1000"}
		c.answers.Pool = s.Answers
		s.conns[c] = struct{}{}
		held := &budget.Claim{Account: &c.answers}
		held.Set(bytes)
		return held
	}
	greedy := hold("10.0.0.7", budget.Answers)
	hold("10.0.0.8", 1000)
	watch := UsageWatch{server: s}
	for range 2 {
		for range shortageChecks - 1 {
			if p := cmp.Or(watch.Check()); p != (actors.Problem{}) {
				t.Fatalf("ordinary back pressure is reported as %+v", p)
			}
		}
		if p := cmp.Or(watch.Check()); p.Private != fmt.Sprintf(`"10.0.0.7" has %d of them`, budget.Answers) {
			t.Fatalf("a lasting shortage is reported as %+v", p)
		}
		greedy.Set(0)
		if p := cmp.Or(watch.Check()); p != (actors.Problem{}) {
			t.Fatalf("after the shortage the node reports %+v", p)
		}
		greedy.Set(budget.Answers)
	}
}
