package ledgerkind

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness/oldstates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// desk is a ledger in a harness, beside a kind that notes its deliveries.
type desk struct {
	*testing.T
	h            *ringactor.Harness
	kind, groups ringactor.Kind
	// A change of the origin is what a restore or a repair looks like to the ledger.
	surroundings
	searches []time.Time
	// isDeaf makes the groups take deliveries without answering.
	isDeaf bool
	// refusal makes them fail deliveries with that reason.
	refusal string
}

func newDesk(t *testing.T) *desk {
	low := &lowered.Limits{lowered.TransactionalIDs: 600, lowered.OpenTransactions: 20}
	d := &desk{T: t, surroundings: surroundings{origin: 1, low: low}}
	search := func(_ context.Context, _ ringactor.Node, since time.Time) error {
		d.searches = append(d.searches, since)
		return nil
	}
	d.kind = newKind(search, func(*turn.Turn) surroundings { return d.surroundings })
	d.groups = ringactor.Durable("groups", func(t *ringactor.Turn, got *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
		if delivery, ok := message.(*ledger.Delivery); ok {
			if d.refusal != "" {
				return nil, ringactor.Refuse(d.refusal, "the group fails")
			}
			texts := delivery.Messages
			for _, e := range delivery.Entries {
				texts = append(texts, e.Value[:min(len(e.Value), 10)])
			}
			got.Value = got.Value[max(len(got.Value)-1000, 0):] + fmt.Sprintf("%s", texts)
			if d.isDeaf {
				t.Defer()
			}
		}
		return got, nil
	})
	d.h = ringactor.NewHarness(t, d.kind, d.groups)
	return d
}

// resume goes on from a ledger in format 1, which release 0.12 has stored.
func (d *desk) resume(state string) {
	d.Helper()
	oldstates.Load(d, (*harness.Local)(reflect.ValueOf(d.h).Elem().FieldByName("local").UnsafePointer()), state)
}

func (d *desk) ask(request proto.Message) proto.Message {
	d.Helper()
	answer, err := ringactor.Request[proto.Message](d.Context(), d.h, d.kind, Key, request)
	if err != nil {
		d.Fatalf("%v: %v", request, err)
	}
	return answer
}

func answerTo[T proto.Message](d *desk, request proto.Message) T {
	d.Helper()
	answer := d.ask(request)
	typed, ok := answer.(T)
	if !ok {
		d.Fatalf("%T %v is answered with %T %v", request, request, answer, answer)
	}
	return typed
}

func (d *desk) refuses(request proto.Message, want ledger.Refusal) {
	d.Helper()
	if got := answerTo[*ledger.Refused](d, request).Refusal; !errors.Is(got, want) {
		d.Fatalf("%T %v is refused with %q, want %q", request, request, got.Error(), want.Error())
	}
}

// askInTime sends a request that isn't late, so it may name the present counts.
func askInTime[T proto.Message](d *desk, request proto.Message, seen **ledger.Counts) T {
	d.Helper()
	answer := d.ask(request)
	if outdated, ok := answer.(*ledger.Outdated); ok {
		*seen = outdated.Counts
		answer = d.ask(request)
	}
	typed, ok := answer.(T)
	if !ok {
		d.Fatalf("%T %.200v is answered with %T %v", request, request, answer, answer)
	}
	return typed
}

func (d *desk) start(m *ledger.Init) *ledger.Initialized {
	d.Helper()
	return askInTime[*ledger.Initialized](d, m, &m.Seen)
}

func (d *desk) init(id string) *ledger.Identity {
	d.Helper()
	return d.start(&ledger.Init{Id: id, TimeoutMs: 60_000}).Identity
}

func (d *desk) join(m *ledger.Join) *ledger.Joined {
	d.Helper()
	return askInTime[*ledger.Joined](d, m, &m.Seen)
}

func joining(id string, who *ledger.Identity, topics ...string) *ledger.Join {
	return &ledger.Join{Id: id, Identity: who, MayAdd: true, Topics: topics}
}

func (d *desk) begin(id string, who *ledger.Identity) uint64 {
	d.Helper()
	return answerTo[*ledger.Joined](d, joining(id, who, "orders")).Number
}

func ending(id string, who *ledger.Identity, commit bool) *ledger.End {
	return &ledger.End{Id: id, Identity: who, Commit: commit, Bump: true}
}

func (d *desk) end(id string, who *ledger.Identity, commit bool) *ledger.Identity {
	d.Helper()
	return answerTo[*ledger.Identity](d, ending(id, who, commit))
}

func (d *desk) hasFate(number uint64, want ledger.Fate) {
	d.Helper()
	if got := answerTo[*Blocks](d, &ReadBlocks{Indexes: []uint64{number / BlockSize}}).Blocks[0].FateOf(number); got != want {
		d.Fatalf("%d has %v, want %v", number, got, want)
	}
}

func (d *desk) status() *ledger.Status { return answerTo[*ledger.Status](d, &ledger.GetStatus{}) }

func (d *desk) report(topic string, partition uint32, offset, number uint64) ledger.Fate {
	d.Helper()
	return answerTo[*Fates](d, &ReportLost{Topic: topic, Partition: partition, Sightings: []*Sighting{{Number: number, Offset: offset}}}).Fates[0]
}

func TestNewProducerAbortsAndFences(t *testing.T) {
	d := newDesk(t)
	old := d.init("p")
	if old.Epoch != 0 { // Flink relies on it
		t.Errorf("a new id has the epoch %d", old.Epoch)
	}
	number := d.begin("p", old)
	d.hasFate(number, ledger.Open)
	d.init("p")
	d.hasFate(number, ledger.Aborted)
	d.refuses(joining("p", old, "orders"), ledger.Fenced)
	d.refuses(ending("p", old, true), ledger.Fenced)
	d.refuses(ending("p", old, false), ledger.Fenced)
	d.refuses(&ledger.Init{Id: "p", Current: old, TimeoutMs: 1}, ledger.Fenced)
	d.refuses(joining("q", old), ledger.UnknownProducer)
	d.refuses(joining("p", &ledger.Identity{Producer: 7}), ledger.UnknownProducer)
}

func TestLateRequestsMissTheNextTransaction(t *testing.T) {
	d := newDesk(t)
	first := d.init("p")
	committed := d.begin("p", first)
	second := d.end("p", first, true)
	if again := d.end("p", first, true); !proto.Equal(again, second) {
		t.Errorf("the repeat of a commit is answered with %v, want %v", again, second)
	}
	d.refuses(ending("p", first, false), ledger.WrongState)
	d.refuses(joining("p", first, "orders"), ledger.Fenced)
	open := d.begin("p", second)
	d.refuses(ending("p", first, true), ledger.Fenced)
	d.hasFate(committed, ledger.Committed)
	d.hasFate(open, ledger.Open)
	d.hasFate(open+1, ledger.Lost)
}

func TestOlderProtocolAddsFirstAndRepeatsItsEnd(t *testing.T) {
	d := newDesk(t)
	who := d.init("p")
	d.refuses(&ledger.Join{Id: "p", Identity: who, Topics: []string{"orders"}}, ledger.WrongState)
	d.refuses(&ledger.End{Id: "p", Identity: who, Commit: true}, ledger.WrongState)
	d.begin("p", who)
	d.refuses(&ledger.Join{Id: "p", Identity: who, Topics: []string{"orders", "other"}}, ledger.WrongState)
	commit := &ledger.End{Id: "p", Identity: who, Commit: true}
	askInTime[*ledger.Ended](d, commit, &commit.Seen)
	answerTo[*ledger.Identity](d, commit)
	d.refuses(&ledger.End{Id: "p", Identity: who}, ledger.WrongState)
}

func TestTimeoutAbortsAndTheProducerRecovers(t *testing.T) {
	d := newDesk(t)
	who := d.init("p")
	number := d.begin("p", who)
	d.h.Advance(time.Minute - time.Millisecond)
	d.hasFate(number, ledger.Open)
	d.h.Advance(time.Millisecond)
	d.hasFate(number, ledger.Aborted)
	d.refuses(joining("p", who, "orders"), ledger.Expired)
	d.refuses(ending("p", who, true), ledger.Expired)
	d.begin("p", d.end("p", who, false))
}

func TestExhaustedEpochsGiveAnotherProducerID(t *testing.T) {
	await.Medium(t)
	d := newDesk(t)
	first := d.init("p")
	before, who := first, first
	for who.Producer == first.Producer {
		before, who = who, d.end("p", who, false)
	}
	if before.Epoch != 32765 || who.Epoch != 0 || !proto.Equal(d.end("p", before, false), who) {
		t.Errorf("%v is followed by %v", before, who)
	}
}

func TestLimits(t *testing.T) {
	d := newDesk(t)
	d.refuses(&ledger.Init{Id: "p", TimeoutMs: ledger.MaxTimeout.Milliseconds() + 1}, ledger.Invalid)
	d.refuses(&ledger.Init{Id: strings.Repeat("p", ledger.MaxIDBytes+1), TimeoutMs: 1}, ledger.Invalid)
	who := map[int]*ledger.Identity{}
	for i := range 21 {
		who[i] = d.init(fmt.Sprint(i))
	}
	for i := range 20 {
		d.begin(fmt.Sprint(i), who[i])
	}
	d.refuses(joining("20", who[20], "orders"), ledger.TooManyOpen)

	var topics []string
	for i := range ledger.MaxTopics {
		topics = append(topics, fmt.Sprintf("%0249d", i))
	}
	d.refuses(joining("0", who[0], topics...), ledger.TooLarge)
	answerTo[*ledger.Joined](d, joining("0", who[0], topics[1:]...))
	offsets := func(i int, key string) *ledger.Join {
		return sending(fmt.Sprint(i), who[i], key+"="+strings.Repeat(" ", 300<<10))
	}
	d.join(offsets(0, "a"))
	d.refuses(offsets(0, "b"), ledger.TooLarge)
	d.join(offsets(1, "a"))
	d.refuses(offsets(2, "a"), ledger.ReceiverFull)
	d.end("0", who[0], true)
	d.join(offsets(2, "a"))
	d.begin("20", who[20])
}

// The timeouts of the open transactions are the first turns after the repair. Each of those may have been committed.
func TestGoingBackLosesWhatWasOpen(t *testing.T) {
	d := newDesk(t)
	d.h.Advance(time.Hour)
	began := d.h.Now()
	var open []uint64
	for i := range 2*closeSlice + 1 {
		open = append(open, d.begin(fmt.Sprint(i), d.init(fmt.Sprint(i))))
	}
	idle := d.init("idle")
	committed := d.begin("idle", idle)
	idle = d.end("idle", idle, true)
	d.origin++
	d.h.Advance(2 * time.Minute)
	for _, number := range append(open, committed+1) {
		d.hasFate(number, ledger.Lost)
	}
	d.hasFate(committed, ledger.Committed)
	if s := d.status(); s.Open != 0 || s.IsSearching || s.WentBackMs == 0 || len(d.searches) != 1 || !d.searches[0].Before(began) {
		t.Errorf("the ledger has %v, and has searched from %v", s, d.searches)
	}
	d.refuses(joining("idle", idle, "orders"), ledger.Fenced)
	d.refuses(&ledger.Init{Id: "idle", Current: idle, TimeoutMs: 1}, ledger.Fenced)
	d.refuses(&ledger.Init{Id: "younger than the backup", Current: &ledger.Identity{Producer: int64(committed + 1)}, TimeoutMs: 1}, ledger.Fenced)
	if again := d.init("idle"); again.Producer == idle.Producer || d.begin("idle", again) < committed+eraRoom {
		t.Errorf("%v is followed by %v, or by a number near %d", idle, again, committed)
	}
	d.refuses(joining("idle", idle, "orders"), ledger.Fenced)
}

// Two restores of one backup must get different numbers, also while the clock stands still.
func TestErasDifferWithoutTheClock(t *testing.T) {
	var numbers []uint64
	for _, origin := range []uint64{1, 0x9e3779b97f4a7c15, 0xc2b2ae3d27d4eb4f} {
		d := newDesk(t)
		d.init("p")
		d.origin = origin
		numbers = append(numbers, d.begin("p", d.init("p")))
	}
	slices.Sort(numbers)
	if numbers[1]-numbers[0] < eraRoom || numbers[2]-numbers[1] < eraRoom {
		t.Errorf("the histories go on with the numbers %d", numbers)
	}
}

func TestVerdictsCoverOneTopicAndNoLaterLoss(t *testing.T) {
	d := newDesk(t)
	first := d.begin("p", d.init("p"))
	foreign := []uint64{5, first + 1<<50} // of an older cluster, and of a younger one
	d.origin++
	for _, number := range append(foreign, first) {
		d.report("orders", 1, 30, number)
	}
	d.report("orders", 1, 20, first+1)
	d.report("orders", 0, 40, first+2)
	d.report("other", 0, 0, first)
	losses := answerTo[*ledger.Losses](d, &ledger.ListLosses{}).Losses
	want := []*ledger.Place{{Partition: 0, Offset: 40}, {Partition: 1, Offset: 20}}
	if s := d.status(); len(losses) != 4 || fmt.Sprint(losses[1].Places) != fmt.Sprint(want) || !slices.Equal(s.LostTopics, []string{"orders", "other"}) {
		t.Fatalf("the ledger has %v, and the losses %v", s, losses)
	}
	answerTo[*ledger.Losses](d, &ledger.Decide{Topic: "orders", Reveal: true})
	d.refuses(&ledger.Decide{Topic: "orders"}, ledger.NothingLost)
	second := d.begin("p", d.init("p"))
	d.origin++
	for _, number := range append(foreign, first, first+3) {
		if fate := d.report("orders", 0, 50, number); fate != ledger.Committed {
			t.Errorf("the revealed number %d has %v", number, fate)
		}
	}
	if d.report("other", 0, 0, first) != ledger.Lost || d.report("orders", 0, 60, second) != ledger.Lost {
		t.Error("the verdict covers another topic, or a later loss")
	}
	answerTo[*ledger.Losses](d, &ledger.Decide{Topic: "other"})
	if fate := d.report("other", 0, 0, first); fate != ledger.Aborted {
		t.Errorf("the discarded number has %v", fate)
	}
}
