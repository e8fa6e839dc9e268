package leader

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
)

// The clock of a term starts with its first request, and sessions are closed by a timer.
func TestIdleNewLeaderKeepsSessions(t *testing.T) {
	s := newSolo(t, options{Handler: add})
	q := s.request("k", "", wrapperspb.Int64(1))
	s.run(q)
	s.system.Root.Send(s.server, &consensus.LeaderChanged{Term: 1}) // it leads again at the next renewal
	s.RunFor(3 * renewInterval)
	s.answered, s.position = 0, 0
	if got := fixture.AnswerOf(t, s.run(q)); got != 1 {
		t.Errorf("the request was sent again and answered with %d, want 1", got)
	}
}
