package leader

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

func TestIDsOfAnIdlePartitionExpire(t *testing.T) {
	c := newCluster(t, 1)
	c.calm = true
	leader := c.nodes[0]
	e := &entry.Entry{Id: 1, TimeMs: leader.system.Env().Now().UnixMilli()}
	for i := range 3 * replies.IDsForgottenPerEntry {
		e.Ids = append(e.Ids, &replies.RequestID{Key: "k", Id: fmt.Append(nil, i), TimeMs: e.TimeMs})
	}
	c.log, c.commit = []logged{{command: e, answer: func(error) {}}}, 1
	for _, n := range c.nodes {
		n.system.Root.Stop(n.system.NewLocalPID("router"))
	}
	c.elect(leader)
	c.RunFor(replies.IDRetention)
	if got := replies.RequestIDs.Len(leader.replica.State().Tx()); got != len(e.Ids) {
		t.Errorf("%d of %d ids are left within their time", got, len(e.Ids))
	}
	c.RunFor(2*renewInterval + time.Second)
	if got := replies.RequestIDs.Len(leader.replica.State().Tx()); got != 0 {
		t.Errorf("%d ids are left after their time", got)
	}
}

func TestHoldExpiresUnlessItIsRenewed(t *testing.T) {
	s := newSolo(t, options{Handler: add})
	hold := func(step backupholds.Hold_Step) bool {
		held, _ := s.machine.Apply(consensus.Entry{Term: 1, Command: &backupholds.Hold{Id: 9, Group: testGroup.Name(), Step: step}})
		return held.(*backupholds.Held).GetLasted()
	}
	hold(backupholds.Hold_STEP_BEGIN)
	for i := range int64(4) {
		s.expect("k", "", 1, i+1)
		if s.RunFor(backupholds.Lifetime - time.Second); !hold(backupholds.Hold_STEP_RENEW) {
			t.Fatal("the hold has ended early")
		}
	}
	if s.RunFor(backupholds.Lifetime + 2*renewInterval); hold(backupholds.Hold_STEP_END) {
		t.Error("the hold has not expired")
	}
}

func TestEventsAtTheirSizeCostFewEntries(t *testing.T) {
	const limit, count = 64 << 10, 1000
	s := newSolo(t, options{Settings: settings.Settings{EventBytes: limit}, Handler: func(t *turn.Turn, _ []byte, m proto.Message) ([]byte, proto.Message, error) {
		t.Publish(m)
		return nil, nil, nil
	}})
	drops, before := 0, int64(0)
	for range count {
		s.run(s.request("k", "", one))
		bytes := int64(events.Bytes.Get(s.replica.State().Tx()))
		if bytes > limit {
			t.Fatalf("the events have %d bytes", bytes)
		}
		if bytes <= before {
			drops++
		}
		before = bytes
	}
	if drops == 0 || drops > count/10 {
		t.Errorf("%d of %d events were followed by a drop", drops, count)
	}
}

func TestIdleLeaderRemovesClearedItems(t *testing.T) {
	do := fixture.Appending(5000, 1)
	s := newSolo(t, options{Handler: func(t *turn.Turn, state []byte, _ proto.Message) ([]byte, proto.Message, error) {
		do(turn.ItemsOf(t))
		return state, nil, nil
	}})
	s.run(s.request("a", "", one))
	do = func(d *items.Draft) { d.Clear(fixture.Lines.Name) }
	s.run(s.request("a", "", one))
	s.RunFor(time.Second)
	state := s.replica.State()
	if items.TotalsOf(state.Tx()) != nil || state.Tx().Sum(store.Items).Bytes != 0 || state.Tx().Sum(store.Items).Digest != 0 {
		t.Errorf("the state has %v in %d bytes", items.TotalsOf(state.Tx()), state.Tx().Sum(store.Items).Bytes)
	}
	if s.RunFor(time.Minute); s.replica.State().Last != state.Last {
		t.Error("the leader goes on proposing")
	}
}
