package turn_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

func TestDeleteRemovesStateAndReminders(t *testing.T) {
	p := newPartitionState(t)
	p.run(p.request(1, "a", wrapperspb.Int64(7)), p.request(1, "a", wrapperspb.String("remind")), p.request(1, "b", wrapperspb.String("remind")))
	if reminders.Table.Len(p.state.Tx()) != 2 {
		t.Fatalf("%d reminders, want 2", reminders.Table.Len(p.state.Tx()))
	}
	p.run(p.request(1, "a", wrapperspb.String("remind")), p.request(1, "a", wrapperspb.String("delete")))
	if reminders.Table.Len(p.state.Tx()) != 1 || keystates.Table.Len(p.state.Tx()) != 0 {
		t.Errorf("%d reminders and %d keys, want 1 and 0", reminders.Table.Len(p.state.Tx()), keystates.Table.Len(p.state.Tx()))
	}
}

func TestReminderIsDeliveredOnce(t *testing.T) {
	p := newPartitionState(t)
	p.run(p.request(1, "a", wrapperspb.String("remind")))
	next := reminders.Next(p.state.Tx(), true)
	if want := p.now.Add(time.Second).UnixMilli(); next.GetId().GetDueMs() != want {
		t.Errorf("due at %d, want %d", next.GetId().GetDueMs(), want)
	}
	r := &turn.Request{Key: next.GetKey(), Message: next.GetMessage(), Reminder: next.GetId()}
	p.run(r, r)
	p.run(r)
	if p.sum("a") != 100 || reminders.Table.Len(p.state.Tx()) != 0 {
		t.Errorf("a is %d with %d reminders, want 100 and 0", p.sum("a"), reminders.Table.Len(p.state.Tx()))
	}
}

func TestFailedReminderIsDeliveredAgainLater(t *testing.T) {
	p := newPartitionState(t)
	p.run(p.request(1, "a", wrapperspb.String("remind to fail")))
	var delays []time.Duration
	for range 12 {
		next := reminders.Next(p.state.Tx(), true)
		delays = append(delays, time.UnixMilli(next.GetId().GetDueMs()).Sub(p.now))
		p.now = time.UnixMilli(next.GetId().GetDueMs())
		p.run(&turn.Request{Key: next.GetKey(), Message: next.GetMessage(), Reminder: next.GetId()})
	}
	if reminders.Table.Len(p.state.Tx()) != 1 {
		t.Errorf("%d reminders wait, want 1", reminders.Table.Len(p.state.Tx()))
	}
	want := []time.Duration{time.Second, time.Second, 2 * time.Second, 4 * time.Second}
	if !slices.Equal(delays[:4], want) || delays[11] != turn.ReminderPause.Max {
		t.Errorf("delivered after %v, want %v first and %v last", delays, want, turn.ReminderPause.Max)
	}
}

func TestReminderBefore1970CanBeCancelled(t *testing.T) {
	p := newPartitionState(t)
	reminders.Table.Put(p.state.Tx(), &reminders.Reminder{Id: &reminders.ReminderID{DueMs: time.Time{}.UnixMilli(), Number: 1}, Key: "a"})
	if p.run(p.request(1, "a", wrapperspb.String("delete"))); reminders.Table.Len(p.state.Tx()) != 0 {
		t.Error("the reminder of a deleted key waits")
	}
}

func TestMissedTimesOfARepeatingReminderComeOnce(t *testing.T) {
	for name, c := range map[string]struct {
		set  func(*turn.Turn)
		want []int64 // seconds
	}{
		"every": {func(t *turn.Turn) { t.Every("x", time.Minute, wrapperspb.Int64(1)) }, []int64{1000, 1021, 1081}},
		"cron":  {func(t *turn.Turn) { t.Cron("x", "* * * * *", wrapperspb.Int64(1)) }, []int64{1000, 1020, 1080}},
	} {
		var got []int64
		s := newSums(t, turn.Partition{Handler: func(tn *turn.Turn, _ []byte, m proto.Message) ([]byte, proto.Message, error) {
			if _, reminded := m.(*wrapperspb.Int64Value); reminded {
				got = append(got, tn.Time().Unix())
			} else {
				c.set(tn)
			}
			return nil, nil, nil
		}})
		s.Request(testGroup.Kind, "k", consensus.Pack(wrapperspb.Bool(true)), nil)
		harness.Stall(s.Local, time.UnixMilli(1_000_000).Sub(s.Now()))
		if err := s.Advance(t.Context(), 100*time.Second); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: at %v, want %v: %v", name, got, c.want, err)
		}
	}
}

func TestSettingAReminderAgainWhileItIsOverdue(t *testing.T) {
	hourly := func(t *turn.Turn) { t.Cron("x", "0 * * * *", wrapperspb.Int64(1)) }
	every := func(t *turn.Turn) { t.Every("x", time.Hour, wrapperspb.Int64(1)) }
	for name, c := range map[string]struct {
		first, again func(*turn.Turn)
		want         string // the messages, and the minutes at which they come
	}{
		"unchanged":          {hourly, hourly, "1@61 1@120 "},
		"twice":              {hourly, func(t *turn.Turn) { hourly(t); hourly(t) }, "1@61 1@120 "},
		"another message":    {hourly, func(t *turn.Turn) { t.Cron("x", "0 * * * *", wrapperspb.Int64(2)) }, "2@61 2@120 "},
		"another expression": {hourly, func(t *turn.Turn) { t.Cron("x", "30 * * * *", wrapperspb.Int64(1)) }, "1@90 "},
		"cancelled first":    {hourly, func(t *turn.Turn) { t.Cancel("x"); hourly(t) }, "1@120 "},
		"all cancelled":      {hourly, func(t *turn.Turn) { t.CancelReminders(); hourly(t) }, "1@120 "},
		"cancelled after":    {hourly, func(t *turn.Turn) { hourly(t); t.Cancel("x") }, ""},
		"an interval":        {every, every, "1@121 "},
	} {
		for _, why := range []string{"down", "paused", "failing"} {
			got, set, fails := "", c.first, true
			s := newSums(t, turn.Partition{Handler: func(tn *turn.Turn, _ []byte, m proto.Message) ([]byte, proto.Message, error) {
				switch value, reminded := m.(*wrapperspb.Int64Value); {
				case !reminded:
					set(tn)
				case fails:
					return nil, nil, errors.New("not now")
				default:
					got += fmt.Sprintf("%d@%d ", value.GetValue(), tn.Time().Unix()/60)
				}
				return nil, nil, nil
			}})
			request := func(key string, m proto.Message) { s.Request(testGroup.Kind, key, consensus.Pack(m), nil) }
			request("k", wrapperspb.Bool(true))
			request("", &protocol.SetPause{Key: "k", Paused: why == "paused"})
			if why == "down" {
				harness.Stall(s.Local, 61*time.Minute)
			} else {
				fixture.Must(t, s.Advance(t.Context(), 61*time.Minute))
			}
			request("", &protocol.SetPause{Key: "k"})
			set, fails = c.again, false
			request("k", wrapperspb.Bool(true))
			fixture.Must(t, s.Advance(t.Context(), 70*time.Minute))
			if got != c.want {
				t.Errorf("%s, %s: got %q, want %q", name, why, got, c.want)
			}
		}
	}
}

// The leader's timer knows a reminder by its id, and a busy key may set it again before each delivery.
func TestAnUnchangedOverdueCronKeepsItsID(t *testing.T) {
	s := newSums(t, turn.Partition{Handler: func(tn *turn.Turn, _ []byte, m proto.Message) ([]byte, proto.Message, error) {
		tn.Cron("x", "@hourly", m)
		return nil, nil, nil
	}})
	var ids [2]*reminders.ReminderID
	for i := range ids {
		s.Request(testGroup.Kind, "k", consensus.Pack(wrapperspb.Bool(true)), nil)
		ids[i] = reminders.Named(s.State.Tx(), "k", "x").GetId()
		harness.Stall(s.Local, time.Hour)
	}
	if !proto.Equal(ids[0], ids[1]) {
		t.Errorf("the ids are %v", ids)
	}
}

func TestAFailingCronReminderIsDueAtItsLastTime(t *testing.T) {
	var minutes []int64
	s := newSums(t, turn.Partition{Handler: func(tn *turn.Turn, _ []byte, m proto.Message) ([]byte, proto.Message, error) {
		if due, isSet := turn.DueTimeOf(tn, "x"); isSet {
			minutes = append(minutes, due.Unix()/60)
			return nil, nil, errors.New("not now")
		}
		tn.Cron("x", "@hourly", m)
		return nil, nil, nil
	}})
	s.Request(testGroup.Kind, "k", consensus.Pack(wrapperspb.Bool(true)), nil)
	fixture.Must(t, s.Advance(t.Context(), 150*time.Minute))
	if got := slices.Compact(minutes); !slices.Equal(got, []int64{60, 120}) {
		t.Errorf("due at the minutes %v, want 60 and 120", got)
	}
}

func TestNameIsReplacedWithinABatch(t *testing.T) {
	s := newSums(t, turn.Partition{Handler: func(tn *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
		if set, ok := m.(*wrapperspb.Int32Value); ok {
			tn.Remind("x", time.Second, wrapperspb.Int64(int64(set.GetValue())))
			return state, nil, nil
		}
		return add(tn, state, m)
	}})
	for _, values := range [][]int32{{1}, {2, 4, 8}} {
		s.Commit(func(b *turn.Batch) {
			for _, v := range values {
				b.Call(&turn.Request{Key: "k", Message: consensus.Pack(wrapperspb.Int32(v))})
			}
		})
	}
	if err := s.Advance(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	s.expect(8)
}

func TestLastReminderOfAPartition(t *testing.T) {
	p := newPartitionState(t)
	d := fixture.OnDisk(t, fixture.MemoryDir(t))
	defer d.Store.Close()
	d.Write(d.Prepare())
	const remindersID = 2
	fixture.Must(t, p.state.Tx().Open(d.State().Tx().Base(), records.AppendNumbers(nil, remindersID, reminders.Max-1))) // only their number counts, so an empty checkpoint claims to have them
	b := newBatch(p.state, add, p.now)
	for _, c := range []struct {
		command string
		want    partition.Code
	}{{"remind", 0}, {"remind", partition.CodeBusy}, {"cancel", 0}, {"remind", 0}} {
		fixture.WantCode(t, b.Run(p.request(1, "a", wrapperspb.String(c.command))), c.want)
	}
	b.Partition().Settings.Workflow.Resume = "go.flow.Resume"
	fixture.WantCode(t, b.Run(p.request(1, "a", wrapperspb.String("remind"))), 0)
}
