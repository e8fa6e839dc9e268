package swim

import (
	"strings"
	"testing"
	"time"
)

// A high awareness score stretches a survivor's probes beyond IsolationPeriods. Each return from isolation would withdraw its suspicions.
func TestNodeWhoseHelperAnswersIsNotIsolated(t *testing.T) {
	s := newSubject(t, DefaultLAN(), 2, 3, 4, 5)
	s.awareness.add(100)
	for s.now < 2*time.Minute {
		out := s.pass(100 * time.Millisecond)
		if strings.Contains(kinds(out), Isolated.String()) {
			t.Fatalf("isolated at %v, although node 2 has answered every request", s.now)
		}
		for _, sent := range out.Sends {
			if sent.To.ID != 2 {
				continue
			}
			switch m := sent.Message.(type) {
			case *Ping:
				s.hear(2, &Ack{Seq: m.Seq})
			case *PingReq:
				s.hear(2, &Nack{Seq: m.Seq})
			}
		}
	}
	s.is(2, Alive)
	for id := uint64(3); id <= 5; id++ {
		s.is(id, Dead)
	}
}
