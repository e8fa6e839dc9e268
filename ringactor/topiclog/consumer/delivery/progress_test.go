package delivery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

const ann, bob = 1, 2

// ledger is the key of one partition, whose log has the records 10 to 99 of epoch 1.
type ledger struct {
	*ringactor.Harness
	t     *testing.T
	kind  ringactor.Kind
	rules *pb.Rules
}

func newLedger(t *testing.T) *ledger {
	l := &ledger{t: t, kind: Kind("queues"), rules: &pb.Rules{LockMs: 30_000, BackoffMs: 400, Attempts: 5, MaxOpen: 20}}
	l.Harness = ringactor.NewHarness(t, l.kind)
	l.ask(&pb.Move{TopicId: "id", To: &pb.Position{Offset: 10, Epoch: 1}})
	return l
}

func (l *ledger) ask(message proto.Message) *pb.Answer {
	l.t.Helper()
	answer, err := ringactor.Request[*pb.Answer](l.t.Context(), l, l.kind, partitionKey("work", "jobs", 0), message)
	if err != nil {
		l.t.Fatal(err)
	}
	return answer
}

func (l *ledger) step(s *pb.Step) *pb.Answer {
	l.t.Helper()
	s.TopicId, s.Rules = "id", l.rules
	if s.Offer == nil {
		s.Offer = offerOf(10, &pb.Run{From: 10, To: 100, Epoch: 1})
	}
	return l.ask(s)
}

func offerOf(from uint64, runs ...*pb.Run) *pb.Offer {
	last := runs[len(runs)-1]
	return &pb.Offer{From: &pb.Position{Offset: from, Epoch: 1}, To: &pb.Position{Offset: last.To, Epoch: last.Epoch}, Runs: runs}
}

// expectTaken takes a step. want has the offsets and the attempt of each span, such as "10-12#1 15-15#2".
func (l *ledger) expectTaken(s *pb.Step, want string) {
	l.t.Helper()
	var got []string
	for _, span := range l.step(s).Taken {
		got = append(got, fmt.Sprintf("%d-%d#%d", span.From, span.To-1, span.Attempts))
	}
	if strings.Join(got, " ") != want {
		l.t.Fatalf("holder %d has taken %q, want %q", s.Holder, got, want)
	}
}

func (l *ledger) take(holder uint64, count uint32, want string) {
	l.t.Helper()
	l.expectTaken(&pb.Step{Holder: holder, Take: count, AllowsSuspect: true}, want)
}

// ack reports whether the acknowledgement of the records from first to last has worked.
func (l *ledger) ack(holder, first, last uint64, outcome Outcome) bool {
	ack := &pb.Ack{From: first, To: last + 1, Outcome: pb.Outcome(outcome), Holder: holder}
	return len(l.step(&pb.Step{Acks: []*pb.Ack{ack}, IsAtomic: true}).Refused) == 0
}

func (l *ledger) dead() (offsets []uint64) {
	for _, d := range l.ask(&pb.ListDead{Limit: 100}).Dead {
		offsets = append(offsets, d.Offset)
	}
	return offsets
}

func TestHolderAcknowledgesUntilAnotherTakesOver(t *testing.T) {
	l := newLedger(t)
	l.take(ann, 3, "10-12#1")
	l.take(bob, 3, "13-15#1")
	if l.ack(ann, 12, 13, Accept) || !l.ack(bob, 13, 15, Accept) || l.ack(bob, 13, 13, Accept) || !l.ack(ann, 11, 11, Release) {
		t.Fatal("only a holder may acknowledge, and only once")
	}
	l.Advance(30 * time.Second)
	l.take(bob, 2, "10-10#2 11-11#2")
	if l.ack(ann, 10, 10, Accept) || !l.ack(ann, 12, 12, Accept) {
		t.Fatal("ann should have lost 10, and kept 12")
	}
}

func TestRenewalBeginsTheLockAgain(t *testing.T) {
	l := newLedger(t)
	l.take(ann, 2, "10-11#1")
	l.Advance(20 * time.Second)
	l.ack(ann, 10, 10, Renew)
	l.Advance(20 * time.Second)
	l.take(bob, 2, "11-11#2 12-12#1")
}

func TestBackoffGrowsAndReturnsDoNotCount(t *testing.T) {
	l := newLedger(t)
	l.rules.MaxOpen, l.rules.Attempts = 1, 9
	l.take(ann, 1, "10-10#1")
	for i, ms := range []time.Duration{400, 2000, 10_000, 50_000, 60_000} {
		l.ack(ann, 10, 10, Release)
		l.Advance((ms - 1) * time.Millisecond)
		l.take(bob, 1, "")
		l.Advance(time.Millisecond)
		l.take(bob, 1, fmt.Sprint("10-10#", i+2))
		l.ack(bob, 10, 10, Return)
		l.take(ann, 1, fmt.Sprint("10-10#", i+2))
	}
}

// A worker fails each batch with the record 13, by a release or by its death.
func TestPoisonRecordDiesAlone(t *testing.T) {
	for _, releases := range []bool{true, false} {
		l := newLedger(t)
		offer := offerOf(10, &pb.Run{From: 10, To: 20, Epoch: 1})
		for range 30 {
			taken := l.step(&pb.Step{Holder: ann, Take: 10, AllowsSuspect: true, Offer: offer}).Taken
			hasPoison := slices.ContainsFunc(taken, func(s *pb.Span) bool { return s.From <= 13 && 13 < s.To })
			for _, s := range taken {
				if !hasPoison {
					l.ack(ann, s.From, s.To-1, Accept)
				} else if releases {
					l.ack(ann, s.From, s.To-1, Release)
				}
			}
			l.Advance(MaxBackoff)
		}
		if status := l.step(&pb.Step{}).Status; status.Open > 0 || !slices.Equal(l.dead(), []uint64{13}) {
			t.Errorf("the dead records are %v, and the status is %v", l.dead(), status)
		}
	}
}

func TestLimitCountsOpenRecordsAndNotTheirDistance(t *testing.T) {
	l := newLedger(t)
	l.take(ann, 1, "10-10#1")
	l.take(bob, 50, "11-29#1")
	l.take(bob, 50, "")
	l.ack(bob, 11, 29, Accept)
	l.take(bob, 50, "30-48#1")
}

func TestHolesAreFinishedAtOnce(t *testing.T) {
	l := newLedger(t)
	offer := offerOf(10, &pb.Run{From: 12, To: 14, Epoch: 1}, &pb.Run{From: 20, To: 21, Epoch: 2})
	offer.To.Offset = 30
	l.expectTaken(&pb.Step{Holder: ann, Take: 5, Offer: offer}, "12-13#1 20-20#1")
	if status := l.step(&pb.Step{}).Status; status.Next.Offset != 30 || status.Open != 3 {
		t.Errorf("the status is %v", status)
	}
}

func TestOfferFromAnotherHistoryIsIgnored(t *testing.T) {
	l := newLedger(t)
	l.take(ann, 10, "10-19#1")
	afterLoss := offerOf(10, &pb.Run{From: 10, To: 15, Epoch: 1}, &pb.Run{From: 15, To: 40, Epoch: 2})
	l.expectTaken(&pb.Step{Holder: bob, Take: 5, Offer: afterLoss}, "")
	l.expectTaken(&pb.Step{Holder: bob, Take: 5, Offer: offerOf(25, &pb.Run{From: 25, To: 40, Epoch: 1})}, "")
}

func TestNewSessionEvictsOnlyItsOwnMember(t *testing.T) {
	l := newLedger(t)
	l.expectTaken(&pb.Step{Holder: ann, Member: 7, Take: 2}, "10-11#1")
	l.expectTaken(&pb.Step{Holder: bob, Member: 8, Take: 2}, "12-13#1")
	l.expectTaken(&pb.Step{Holder: 3, Member: 7, Take: 3, Evicts: true}, "10-11#2 14-14#1")
}

func TestResetForgetsWhatLiesAhead(t *testing.T) {
	l := newLedger(t)
	l.take(ann, 6, "10-15#1")
	l.ack(ann, 10, 10, Reject)
	l.ack(ann, 14, 14, Reject)
	before := l.ask(&pb.Move{TopicId: "id", To: &pb.Position{Offset: 13, Epoch: 1}}).Number
	if before != 11 || l.ack(ann, 15, 15, Accept) || !slices.Equal(l.dead(), []uint64{10}) {
		t.Fatalf("it was at %d, and the dead records are %v", before, l.dead())
	}
	l.ask(&pb.Decide{TopicId: "id", Outcome: pb.Outcome_OUTCOME_RETURN, Below: 100})
	l.take(bob, 3, "10-10#1 13-14#1")
}

func TestHeadLimitsItsTopics(t *testing.T) {
	head := &pb.Head{}
	for i := range MaxTopics + 1 {
		_, err := subscribe(head, &pb.Subscription{Topic: fmt.Sprint(i)})
		if errors.Is(err, errTooManyTopics) != (i == MaxTopics) {
			t.Fatalf("topic %d has the error %v", i, err)
		}
	}
}

func FuzzKeysAreParsed(f *testing.F) {
	f.Add("a/b%2F", uint32(7))
	f.Fuzz(func(t *testing.T, queue string, number uint32) {
		head, topic, partition := parseKey(partitionKey(queue, "jobs", number))
		if head != headKey(queue) || topic != "jobs" || partition != number {
			t.Errorf("got %q, %q and %d", head, topic, partition)
		}
	})
}

// These bytes are never rewritten.
func TestStoredStateOpens(t *testing.T) {
	state := &pb.State{
		Format: 1,
		Head: &pb.Head{
			Settings: []*pb.Setting{{Name: "n", Value: "v", User: "u"}}, Topics: []*pb.Subscription{{Topic: "t", TopicId: "i", Partitions: 3}},
			NoticeCount: 4, Notices: []*pb.Notice{{Topic: "t", Partition: 2, Version: 5}},
		},
		Progress: &pb.Progress{
			TopicId: "i", Next: &pb.Position{Offset: 9, Epoch: 2}, Version: 5, Dead: 1, FirstDead: 3, Lost: 6,
			Open:    []*pb.Span{{From: 7, To: 8, Attempts: 2, Holder: 10, Member: 11, UntilMs: 12, IsAbandoned: true}},
			Stopped: "s", CopyUntilMs: 13, CopyFailure: "c",
		},
	}
	const stateBytes = "\x08\x01\x12\x20\x0a\x09\x0a\x01n\x12\x01v\x1a\x01u\x12\x08\x0a\x01t\x12\x01i\x18\x03\x18\x04\x22\x07\x0a\x01t\x10\x02\x18\x05" +
		"\x1a\x37\x0a\x01i\x12\x04\x08\x09\x10\x02\x1a\x1c\x08\x07\x10\x08\x18\x02\x21\x0a\x00\x00\x00\x00\x00\x00\x00" +
		"\x29\x0b\x00\x00\x00\x00\x00\x00\x00\x30\x0c\x38\x01\x20\x05\x28\x01\x30\x03\x38\x06\x42\x01s\x48\x0d\x52\x01c"
	const deadBytes = "\x10\x05\x1a\x08attempts\x22\x01e\x28\x07"
	for golden, want := range map[string]proto.Message{stateBytes: state, deadBytes: &pb.Dead{Attempts: 5, Reason: reasonAttempts, Error: "e", AtMs: 7}} {
		got := want.ProtoReflect().New().Interface()
		if err := proto.Unmarshal([]byte(golden), got); err != nil || !proto.Equal(got, want) {
			t.Errorf("got %v and the error %v, want %v", got, err, want)
		}
	}
	if key := partitionKey("a/b", "jobs", 3); key != "a%2Fb/jobs/3" {
		t.Errorf("the key is %q", key)
	}
}
