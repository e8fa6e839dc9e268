package outbox_test

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
)

func TestCommitNoticesWaitForAppendsAndLeaveWithReads(t *testing.T) {
	message := func(of raftpb.MessageType, to, commit uint64, entries int) *raftpb.Message {
		return &raftpb.Message{Type: of.Enum(), To: &to, Commit: &commit, Entries: make([]*raftpb.Entry, entries)}
	}
	var notices outbox.Appends
	notices.Reset(limits)
	sent := func(now time.Duration, messages ...*raftpb.Message) int {
		return len(notices.Filter(messages, nil, now))
	}

	if n := sent(time.Second, message(raftpb.MsgApp, 2, 5, 0), message(raftpb.MsgApp, 3, 5, 0)); n != 0 || notices.Empty() {
		t.Fatalf("%d notices sent, %d held, want 2 held", n, len(notices.Release()))
	}
	if n := sent(time.Second, message(raftpb.MsgApp, 2, 5, 1)); n != 1 || notices.Empty() {
		t.Fatalf("%d appends sent, %d notices held, want 1 and that of the other follower", n, len(notices.Release()))
	}
	if n := sent(time.Second, message(raftpb.MsgApp, 2, 5, 0)); n != 1 {
		t.Errorf("an append without entries that says nothing new was held: it finds out what the follower has")
	}
	if n := sent(time.Second, message(raftpb.MsgReadIndexResp, 3, 0, 0)); n != 2 || !notices.Empty() {
		t.Errorf("%d messages sent to a follower that reads, %d notices held, want the answer and the notice", n, len(notices.Release()))
	}
}

func TestNoticesWaitForTheNextAppendIfItComesSoon(t *testing.T) {
	const start = time.Minute
	for interval, want := range map[time.Duration]time.Duration{
		100 * time.Microsecond: outbox.MinNoticeDelay,
		10 * time.Millisecond:  20 * time.Millisecond,
		time.Second:            outbox.MinNoticeDelay,
	} {
		var notices outbox.Appends
		notices.Reset(limits)
		for commit := range uint64(2) {
			append := &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: new(uint64(2)), Index: &commit, Commit: &commit, Entries: make([]*raftpb.Entry, 1)}
			notices.Filter([]*raftpb.Message{append}, nil, start+time.Duration(commit)*interval)
		}
		notice := &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: new(uint64(2)), Commit: new(uint64(9))}
		notices.Filter([]*raftpb.Message{notice}, nil, start+interval)
		deadline, _ := notices.Deadline(false)
		if held, left := len(notices.Release()), deadline-start-interval; held != 1 || left != want {
			t.Errorf("%d notices wait for %v after appends with %v between them, want %v", held, left, interval, want)
		}
	}
}

var limits = outbox.Limits{Appends: 10, Bytes: 1000, Delay: 100 * time.Millisecond, SkipHeartbeats: true}

// leader makes the appends of replica 1, and checks what its followers get.
type leader struct {
	outbox.Appends
	t         rapid.TB
	voters    []uint64
	followers []uint64 // in the order in which they answer
	now       time.Duration
	log       []*raftpb.Entry
	has       map[uint64]int // entries, by follower
}

func busyLeader(t rapid.TB, voters []uint64, followers ...uint64) *leader {
	l := &leader{t: t, voters: voters, followers: followers, now: time.Hour, has: map[uint64]int{}}
	l.Reset(limits)
	for range 2 * outbox.BusyAppends {
		l.commit(1, time.Millisecond)
	}
	l.deliver(l.Release())
	return l
}

// commit appends an entry, whose commit takes some time. It returns the number of appends that were sent.
func (l *leader) commit(bytes int, took time.Duration) int {
	last := uint64(len(l.log))
	l.log = append(l.log, &raftpb.Entry{Index: new(last + 1), Data: make([]byte, bytes)})
	sent := l.broadcast(last)
	l.now += took
	return sent + l.broadcast(last+1)
}

func (l *leader) broadcast(commit uint64) int {
	var messages []*raftpb.Message
	for _, to := range l.followers {
		messages = append(messages, &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: &to, Index: &commit, Commit: &commit, Entries: l.log[commit:]})
	}
	return l.deliver(l.Filter(messages, l.voters, l.now))
}

func (l *leader) deliver(messages []*raftpb.Message) int {
	for _, m := range messages {
		if int(m.GetIndex()) != l.has[m.GetTo()] {
			l.t.Fatalf("follower %d has %d entries and gets those after %d", m.GetTo(), l.has[m.GetTo()], m.GetIndex())
		}
		for _, e := range m.GetEntries() {
			if l.has[m.GetTo()]++; int(e.GetIndex()) != l.has[m.GetTo()] {
				l.t.Fatalf("entry %d, want %d", e.GetIndex(), l.has[m.GetTo()])
			}
		}
		l.Answered(&raftpb.Message{From: m.To, Index: new(uint64(l.has[m.GetTo()]))})
	}
	return len(messages)
}

func TestAQuorumGetsEachEntryAtOnceAndTheOthersWithinTheLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		voters := []uint64{1, 2, 3, 4, 5}[:rapid.IntRange(1, 5).Draw(t, "voters")]
		l := busyLeader(t, voters, 6, 5, 4, 3, 2)
		for range 60 {
			l.followers = rapid.Permutation(l.followers).Draw(t, "order")
			l.commit(rapid.IntRange(0, 1100).Draw(t, "bytes"), time.Duration(rapid.IntRange(1, 60).Draw(t, "ms"))*time.Millisecond)
			current := 1
			for _, id := range l.followers {
				missing, bytes, votes := l.log[l.has[id]:], 0, int(id) <= len(voters)
				for _, e := range missing {
					bytes += len(e.GetData())
				}
				if len(missing) >= limits.Appends || bytes >= limits.Bytes || !votes && len(missing) > 0 {
					t.Fatalf("follower %d lacks %d entries of %d bytes", id, len(missing), bytes)
				}
				if deadline, ok := l.Deadline(true); len(missing) > 0 && (!ok || deadline > l.now+limits.Delay) {
					t.Fatalf("follower %d waits until %v, %v", id, deadline, ok)
				}
				if votes && len(missing) == 0 {
					current++
				}
			}
			if current <= len(voters)/2 {
				t.Fatalf("%d of %d voters have the entry", current, len(voters))
			}
		}
	})
}

func TestWhatEndsDeferring(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*leader)
		want  int
	}{
		"nothing":               {func(*leader) {}, 1},
		"a pause":               {func(l *leader) { l.now += 20 * time.Millisecond }, 2},
		"a joint configuration": {func(l *leader) { l.voters = nil }, 2},
		"a rejection":           {func(l *leader) { l.Answered(&raftpb.Message{From: new(uint64(3)), Reject: new(true)}) }, 2},
		"a read": {func(l *leader) {
			l.Filter([]*raftpb.Message{{Type: raftpb.MsgReadIndexResp.Enum(), To: new(uint64(3))}}, l.voters, l.now)
		}, 2},
	} {
		l := busyLeader(t, []uint64{1, 2, 3}, 2, 3)
		c.event(l)
		if sent := l.commit(1, time.Millisecond); sent != c.want {
			t.Errorf("after %s: %d appends, want %d", name, sent, c.want)
		}
	}
}

func TestAProbeIsNotMergedWithDeferredAppends(t *testing.T) {
	l := busyLeader(t, []uint64{1, 2, 3}, 2, 3)
	l.commit(1, time.Millisecond)
	probe := &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: new(uint64(3)), Index: new(uint64(4)), Entries: l.log[4:]}
	if sent := l.Filter([]*raftpb.Message{probe}, l.voters, l.now); len(sent) != 2 || len(sent[0].GetEntries()) != 1 || sent[1] != probe {
		t.Fatalf("sent %v", sent)
	}
}

func TestAcknowledgedAppendsReplaceOneHeartbeat(t *testing.T) {
	l := busyLeader(t, []uint64{1, 2, 3}, 2, 3)
	sent := func(context []byte) bool {
		return len(l.Filter([]*raftpb.Message{{Type: raftpb.MsgHeartbeat.Enum(), To: new(uint64(2)), Context: context}}, l.voters, l.now)) == 1
	}
	if read, first, second := sent([]byte("read")), sent(nil), sent(nil); !read || first || !second {
		t.Errorf("sent for a read: %v, after appends: %v, the next one: %v", read, first, second)
	}
	l.Filter([]*raftpb.Message{{Type: raftpb.MsgApp.Enum(), To: new(uint64(2)), Entries: l.log}}, l.voters, l.now)
	if !sent(nil) {
		t.Error("an append without an answer replaced a heartbeat")
	}
}

func TestAQuorumIsDistantUntilOneCommitIsQuick(t *testing.T) {
	var appends outbox.Appends
	appends.Reset(limits)
	var now time.Duration
	for i, c := range []struct {
		took time.Duration // the commit of the entry before
		want bool
	}{{0, false}, {64 * time.Millisecond, true}, {5 * time.Millisecond, false}, {time.Second, false}} {
		now += c.took
		m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: new(uint64(2)), Index: new(uint64(i)), Commit: new(uint64(i)), Entries: make([]*raftpb.Entry, 1)}
		appends.Filter([]*raftpb.Message{m}, nil, now)
		if got := appends.Distant(); got != c.want {
			t.Errorf("after a commit of %v: distant is %v", c.took, got)
		}
	}
}
