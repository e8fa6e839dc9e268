package durable

import (
	"fmt"
	"testing"
	"time"
)

func TestIDsOfAnIdlePartitionExpire(t *testing.T) {
	c := newCluster(t, 1)
	c.calm = true
	leader := c.nodes[0]
	entry := &Entry{Id: 1, TimeMs: leader.system.Env().Now().UnixMilli()}
	for i := range 3 * idsForgottenPerEntry {
		entry.Ids = append(entry.Ids, &RequestID{Key: "k", Id: fmt.Append(nil, i), TimeMs: entry.TimeMs})
	}
	c.log, c.commit = []logged{{command: entry, answer: func(error) {}}}, 1
	for _, n := range c.nodes {
		n.system.Root.Stop(n.system.NewLocalPID("router"))
	}
	c.elect(leader)
	c.RunFor(IDRetention)
	if got := leader.machine.(*machine).state.ids.Len(); got != len(entry.Ids) {
		t.Errorf("%d of %d ids are left within their time", got, len(entry.Ids))
	}
	c.RunFor(2*renewInterval + time.Second)
	if got := leader.machine.(*machine).state.ids.Len(); got != 0 {
		t.Errorf("%d ids are left after their time", got)
	}
}

func TestALeaderHoldsItsRecordsOnce(t *testing.T) {
	p := newPartitionState(t)
	p.state.putKey(&Key{Key: "a", State: []byte("applied")})
	s := &server{cfg: Config{Replica: &Replica{}}}
	s.cfg.Replica.state.Store(new(reread(t, p.state)))
	s.inFlight = []*batch{{entry: &Entry{Id: 1, Keys: []*Key{{Key: "b", State: []byte("in flight")}}}}}
	s.head, _ = p.state.Apply(0, s.inFlight[0].entry)
	want := s.head.Digest()
	for range shareAfter {
		s.shareState()
	}
	if s.head.Digest() != want || &s.head.Get("a")[0] != &s.cfg.Replica.State().Get("a")[0] {
		t.Error("the head has changed, or has its own copy of an applied record")
	}
}
