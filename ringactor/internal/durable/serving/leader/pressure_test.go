package leader

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

// slowEnv lets time pass whenever the server reads its clock, so even requests without a handler take time.
type slowEnv struct {
	actors.Env
	worked *time.Duration
}

func (e slowEnv) Boot() time.Duration {
	*e.worked += ms / 2
	return e.Env.Boot()
}

// flood sends more requests than fit into their timeout, and then a last one. It returns how many were refused.
func (s *solo) flood(key string, m proto.Message, last func() *protocol.Request) (refused int) {
	s.actor.env = slowEnv{s.actor.env, &s.worked}
	var all []*protocol.Request
	for range 3000 {
		all = append(all, s.request(key, "", m))
	}
	all = append(all, last())
	for _, q := range all {
		q.TimeoutMs = 1000
	}
	s.send(all...)
	s.RunFor(time.Minute)
	for _, reply := range s.replies {
		if overloadreport.Is(reply.GetFailed()) {
			refused++
		}
	}
	return refused
}

func TestAnOverloadedLeaderRepeatsAStoredAnswer(t *testing.T) {
	s := newSolo(t, options{Handler: add})
	s.expect("k", "first", 7, 7)
	refused := s.flood("k", wrapperspb.Int64(1), func() *protocol.Request { return s.request("k", "first", wrapperspb.Int64(7)) })
	if got := fixture.AnswerOf(t, s.replies[s.number]); got != 7 || refused < 1000 {
		t.Errorf("the retry gets %d after %d refusals, want 7", got, refused)
	}
}

func TestAFloodOfQueriesLeavesRequestsTheirShare(t *testing.T) {
	for _, query := range []proto.Message{&protocol.QueryIndex{}, &protocol.ReadKeys{}} {
		s := newSolo(t, options{Handler: add})
		refused := s.flood("", query, func() *protocol.Request { return s.request("k", "", wrapperspb.Int64(7)) })
		if got := fixture.AnswerOf(t, s.replies[s.number]); got != 7 || refused < 1000 || refused > 2700 {
			t.Errorf("%T: %d of 3000 are refused, and the request gets %d", query, refused, got)
		}
	}
}
