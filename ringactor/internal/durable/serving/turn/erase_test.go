package turn_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const secret = "12 Secret Street"

// erasedTables lists the tables from which an erasure removes or blanks the records of its key, and
// TestAnErasureLeavesNothing must fill each. sparedTables says why the others need no rule of their own.
var (
	erasedTables = map[string]*store.Declaration{
		"messages.AwaitedTable": messages.AwaitedTable.Declaration, "events.Table": events.Table.Declaration, "indexes.Stamps": indexes.Stamps.Declaration,
		"history.Table": history.Table.Declaration, "indexes.Table": indexes.Table.Declaration, "items.Collections": items.Collections.Declaration,
		"items.Table": items.Table.Declaration, "keystates.Table": keystates.Table.Declaration, "messages.KeptTable": messages.KeptTable.Declaration,
		"messages.OutboxTable": messages.OutboxTable.Declaration, "reminders.Table": reminders.Table.Declaration, "replies.Deferred": replies.Deferred.Declaration,
		"replies.RequestIDs": replies.RequestIDs.Declaration, "replies.Answers": replies.Answers.Declaration,
		"transactions.Locks": transactions.Locks.Declaration, "unique.Table": unique.Table.Declaration,
	}
	sparedTables = map[string]string{
		"epochs.Table": "numbers", "erasures.tallies": "numbers", "backupholds.Table": "numbers", "items.cleared": "numbers", "replies.Sessions": "numbers",
		"transactions.Outcomes": "random ids", "messages.Streams": "names of kinds", "messages.unboundTable": "names of kinds",
		"indexes.catalogs": "names of indexes, and the key at which a walk stands", "unique.Declarations": "names of indexes",
		"events.droppedKeys": "hashes of keys", "pauses.Table": "keys that an operator has named", "erasures.Table": "keys, until their erasures end",
	}
)

func TestEveryTableHasARuleForErasing(t *testing.T) {
	declaration, found := regexp.MustCompile(`(\w*)[\s=]*store\.Declare(Resident)?[(\[]`), 0
	files, err := filepath.Glob("../../*/*/*.go")
	fixture.Must(t, err)
	for _, file := range files {
		pkg := filepath.Base(filepath.Dir(file))
		if strings.HasSuffix(file, "_test.go") || strings.HasSuffix(file, ".pb.go") || pkg == "fixture" || pkg == "store" {
			continue
		}
		source, err := os.ReadFile(file)
		fixture.Must(t, err)
		for _, match := range declaration.FindAllSubmatch(source, -1) {
			found++
			if name := pkg + "." + string(match[1]); erasedTables[name] == nil && sparedTables[name] == "" {
				t.Errorf("the table %s has no rule for erasing: add it to eraser.removeRecords and erasedTables, or to sparedTables", name)
			}
		}
	}
	if want := len(erasedTables) + len(sparedTables); found != want {
		t.Errorf("%d tables are declared, and %d have rules", found, want)
	}
}

// customers is a shelf with every feature, whose keys run a function of the test for each request.
type customers struct {
	shelf
	do    func(*turn.Turn)
	state string   // that the next request stores
	heard []string // by the key "friend"
}

func newCustomers(t *testing.T) *customers {
	c := &customers{shelf: newUniqueShelf(t)}
	c.offer("a", "")
	c.deploy(24*time.Hour, 1)
	c.Settings.History, c.Handler = settings.History{Turns: 5, Time: time.Hour}, c.handle
	c.advance(time.Second)
	return c
}

func (c *customers) handle(t *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
	if failure, ok := m.(*turn.Failure); ok {
		m = wrapperspb.String(failure.Reason)
	}
	text := m.(*wrapperspb.StringValue).GetValue()
	switch {
	case turn.IsRequest(t):
		c.do(t)
		next, err := proto.Marshal(wrapperspb.String(c.state))
		return next, m, err
	case t.Key() == "friend":
		c.heard = append(c.heard, text)
	case strings.HasPrefix(text, "refuse"):
		return nil, nil, &consensus.Refusal{Reason: "no", Message: text}
	case strings.HasPrefix(text, "defer"):
		t.Defer()
	default:
		return nil, nil, errors.New(text)
	}
	return state, nil, nil
}

func (c *customers) ask(key, id, text string, do func(*turn.Turn)) *protocol.Reply {
	c.do = do
	return c.Request(testGroup.Kind, key, consensus.Pack(wrapperspb.String(text)), []byte(id))
}

// fromRouter is like ask, for a router that never confirms an answer.
func (c *customers) fromRouter(b *turn.Batch, node, incarnation uint64, key, text string) *protocol.Reply {
	c.do = func(t *turn.Turn) { t.Publish(one) }
	return b.Run(&turn.Request{Caller: &turn.Caller{Node: node, Incarnation: incarnation}, Number: 1, Key: key, Message: consensus.Pack(wrapperspb.String(text))})
}

func (c *customers) erase(action protocol.Erase_Action, key string) *protocol.Erasing {
	answer, err := c.Serve(testGroup.Kind, &protocol.Erase{Action: action, Key: key})
	if err != nil {
		c.t.Fatal(err)
	}
	return answer.(*protocol.Erasing)
}

// step takes one step as a new leader with a full disk. It delivers no message.
func (c *customers) step() {
	c.Commit(func(b *turn.Batch) {
		b.SetBudget(fullDisk{})
		turn.EraseKeys{}.Step(b, &turn.Request{})
		applied, err := b.Base().Apply(0, b.Entry)
		if err = errors.Join(err, replica.Check(b.Entry)); err != nil || b.Entry.SizeVT() > 1<<20 || len(b.Entry.Effects)+len(b.Entry.Removed) > turn.RecordsPerStep {
			c.t.Fatalf("an entry of %d bytes with %d effects: %v", b.Entry.SizeVT(), len(b.Entry.Effects), err)
		}
		sameAfter(c.t, b, applied)
	})
}

func (c *customers) expectErased() {
	c.t.Helper()
	if tally := erasures.TallyOf(c.State.Tx()); tally.GetCompleted() != 1 {
		c.t.Fatalf("the tally is %v, and the erasure %v", tally, erasures.Get(c.State.Tx(), "", "k"))
	}
	for _, kind := range []string{testGroup.Kind, unique.Kind} {
		var snapshot bytes.Buffer
		if _, err := harness.KindOf(c.Local, kind).State.WriteTo(&snapshot); err != nil || strings.Contains(snapshot.String(), secret) {
			c.t.Errorf("kind %s still has %.3000q: %v", kind, snapshot.String(), err)
		}
	}
}

func isErased(r *protocol.Reply) bool {
	return r.GetFailed().GetCode() == partition.CodeRejected && r.GetFailed().GetReason() == erasures.Reason
}

func TestAnErasureLeavesNothing(t *testing.T) {
	c, data := newCustomers(t), wrapperspb.String(secret)
	c.Settings.History.Turns = 0 // the friend's history would be a copy in another key
	c.ask("friend", "", "", func(t *turn.Turn) {
		t.Call(testGroup.Kind, "k", wrapperspb.String("defer"))
		t.Send(testGroup.Kind, "k", wrapperspb.String("refuse "+secret))
		t.Call(testGroup.Kind, "k", wrapperspb.String("fail"))
		t.Send(testGroup.Kind, "k", data)
	})
	c.state, c.Settings.History.Turns = secret, 5
	c.ask("k", "first", secret, func(t *turn.Turn) {
		turn.ItemsOf(t).Put(items.Spec{Name: "c", Type: "t.T"}, secret, []byte(secret))
		t.Publish(data)
		t.Remind(secret, time.Hour, data)
		t.CallWith(testGroup.Kind, "k", wrapperspb.String("defer "+secret), turn.Timeout(time.Hour))
	})
	c.advance(0)
	c.ask("k", "waits", secret, func(t *turn.Turn) { t.Defer() })
	c.Commit(func(b *turn.Batch) {
		c.fromRouter(b, 2, 1, "k", secret)
		b.Change(entry.Put(&messages.Pending{Number: epochs.Last.Get(b.Tx()) + 1, Place: messages.Activities, Key: "k", Message: consensus.Pack(data), DueMs: messages.SetAsideMs}))
	})
	c.state = secret + " 2"
	c.ask("k", "locked", secret, func(t *turn.Turn) {
		t.Send(testGroup.Kind, "friend", wrapperspb.String("farewell"))
		t.Send(testGroup.Kind, "k", data)
	})
	for name, table := range erasedTables {
		if table.Len(c.State.Tx()) == 0 {
			t.Errorf("the test doesn't fill %s", name)
		}
	}

	c.erase(protocol.Erase_ACTION_BEGIN, "k")
	c.step()
	if at := c.erase(protocol.Erase_ACTION_ASK, "k"); !strings.Contains(at.GetWaitsFor(), "transaction") || !at.GetHasUniques() {
		t.Errorf("while the key is locked: %v", at)
	}
	c.advance(0)
	c.expectErased()
	for name, table := range erasedTables {
		if left := table.Len(c.State.Tx()); left > 0 && name != "replies.RequestIDs" && name != "replies.Answers" {
			t.Errorf("%s has %d records", name, left)
		}
	}
	if want := []string{"farewell", erasures.Reason, erasures.Reason}; !slices.Equal(c.heard, want) {
		t.Errorf("the friend has heard %q, want %q", c.heard, want)
	}
	for _, id := range []string{"first", "waits", "locked"} {
		if r := c.ask("k", id, secret, nil); !isErased(r) || replies.ByID(c.State.Tx(), "k", []byte(id)).GetInput() != 0 {
			t.Errorf("the repetition of %s gets %v", id, r)
		}
	}
	c.ask("k", "", "", func(*turn.Turn) {})
	c.refill(c.state) // the key and its value are free
}

func TestALargeDeletedKeyIsErasedInSteps(t *testing.T) {
	c := newCustomers(t)
	for i := range 3 {
		fixture.WantCode(t, c.ask("k", fmt.Sprint(i), secret, func(t *turn.Turn) {
			for j := range 900 {
				t.Publish(wrapperspb.String(secret))
				for k := range 3 {
					turn.ItemsOf(t).Put(items.Spec{Name: "c", Type: "t.T"}, fmt.Sprint(i, j, k), []byte(secret))
				}
			}
		}), 0)
	}
	c.ask("other", "0", "kept", func(t *turn.Turn) { t.Publish(one) })
	c.ask("k", "", "", (*turn.Turn).Delete)
	c.erase(protocol.Erase_ACTION_BEGIN, "k")
	fixture.WantCode(t, c.ask("k", "", "", nil), partition.CodeUnavailable)
	if _, err := c.Serve(testGroup.Kind, &protocol.DeleteKey{Key: "k"}); !errors.Is(err, partition.ErrUnavailable) {
		t.Errorf("an edit during the erasure: %v", err)
	}
	for i := 0; i < 30 && erasures.Table.Len(c.State.Tx()) > 0; i++ {
		c.step()
	}
	c.expectErased()
	if page, err := events.Read(c.State.Tx(), &events.ReadEvents{After: &events.Position{}}, nil); err != nil || len(page.GetEvents()) != 1 {
		t.Errorf("a watcher gets %v, %v", page, err)
	}
	fixture.WantCode(t, c.ask("other", "0", "kept", nil), 0)
}

func TestAnErasureBlanksOnlyTheAnswersThatMayBeOfItsKey(t *testing.T) {
	c := newCustomers(t)
	c.Commit(func(b *turn.Batch) {
		c.fromRouter(b, 2, 1, "other", "kept")
		for node := range uint64(3) {
			c.fromRouter(b, 3+node, 1, "k", secret)
		}
		c.fromRouter(b, 6, 1, "k", secret)
		b.Entry.Answered[4].KeyHashes = nil // as in the entries below feature level 6
	})
	c.erase(protocol.Erase_ACTION_BEGIN, "k")
	c.step()
	c.Commit(func(b *turn.Batch) { // two nodes restart around the step that blanks their answers
		c.fromRouter(b, 4, 2, "other", "kept")
		turn.EraseKeys{}.Step(b, &turn.Request{})
		c.fromRouter(b, 5, 2, "other", "kept")
	})
	c.step()
	c.expectErased()
	c.Commit(func(b *turn.Batch) {
		for node, incarnation := range map[uint64]uint64{2: 1, 4: 2, 5: 2} {
			fixture.WantCode(t, c.fromRouter(b, node, incarnation, "other", "kept"), 0)
		}
		fixture.WantCode(t, c.fromRouter(b, 6, 1, "k", secret), partition.CodeUnknownOutcome)
		if !isErased(c.fromRouter(b, 3, 1, "k", secret)) || b.Changes() {
			t.Errorf("a repeated request has kept its answer, or has run again: %v", b.Entry)
		}
	})
}

func TestAnErasureWaitsForTheCopiesOfASplitAndHoldsUpNoOther(t *testing.T) {
	c := newCustomers(t)
	c.Commit(func(b *turn.Batch) {
		b.Post(&messages.Pending{Place: messages.Outbox, Key: "k", OtherKind: "slow", OtherKey: "to", Message: consensus.Pack(one)})
		c.fromRouter(b, 2, 1, "k", secret)
		b.SetShare(&keymap.Share{Modulus: 1024, Partition: keymap.PartitionOf("z", 1024)})
	})
	c.Commit(func(b *turn.Batch) {
		for i, m := range []*protocol.Erase{{Key: "k", Action: protocol.Erase_ACTION_BEGIN_COPIES}, {Key: "z", Action: protocol.Erase_ACTION_BEGIN}} {
			fixture.WantCode(t, b.Run(&turn.Request{Caller: &turn.Caller{Node: 3}, Number: uint64(i + 1), OfRuntime: true, Modulus: 1024, Message: consensus.Pack(m)}), 0)
		}
	})
	for range 3 {
		c.step()
	}
	tx := c.State.Tx()
	if x := erasures.Get(tx, "", "k"); !strings.Contains(x.GetWaitsFor(), `"slow"`) || erasures.Table.Len(tx) != 1 || !isErased(replies.AnswerTo(tx, 2, 1)) {
		t.Errorf("%d erasures are left, among them %v", erasures.Table.Len(tx), x)
	}
	c.Commit(func(b *turn.Batch) {
		turn.EraseKeys{}.Step(b, &turn.Request{})
		if b.Changes() {
			t.Errorf("waiting writes %v", b.Entry)
		}
	})
}

func TestErasuresAreLimited(t *testing.T) {
	c := newCustomers(t)
	for i := range erasures.Max {
		c.erase(protocol.Erase_ACTION_BEGIN, fmt.Sprint(i))
	}
	_, err := c.Serve(testGroup.Kind, &protocol.Erase{Action: protocol.Erase_ACTION_BEGIN, Key: "k"})
	if !errors.Is(err, partition.ErrBusy) {
		t.Errorf("one erasure too many gets %v", err)
	}
}

func TestTheCachedAnswerOfAReadIsErased(t *testing.T) {
	p := newPartitionState(t)
	p.run(p.request(1, "k", one))
	read := p.request(1, "k", wrapperspb.Int64(0))
	p.run(read)
	p.caller(1).Passives.Erase("k")
	p.run(p.request(1, "k", one)) // it stores the read's answer
	fixture.WantCode(t, p.run(read)[0], partition.CodeUnavailable)
}

// The partition has many request ids, and is led by a stand-in.
func TestAnotherKindIsSearchedForTheAnswersOfTransactionsInSteps(t *testing.T) {
	c := newCustomers(t)
	answerOf := func(key string, withKeys bool) *protocol.Reply {
		hop := &transactions.Hop{Steps: []*transactions.Step{{Kind: testGroup.Kind, Key: "a"}, {Kind: "user", Key: key, Place: 1, Answer: consensus.Pack(wrapperspb.String(key + secret))}}}
		results := &transactions.Results{}
		fixture.Must(t, results.UnmarshalVT(hop.Answer(transactions.Origin_ANSWER_RESULTS).GetValue()))
		if !withKeys { // as below feature level 7
			results.Keys = nil
		}
		return &protocol.Reply{Message: consensus.Pack(results)}
	}
	aborted := consensus.Pack(&protocol.Aborted{Failed: protocol.Failedf(partition.CodeRefused, "user/k: k%s", secret)})
	answers := map[string]*protocol.Reply{"z-new": answerOf("k", true), "z-old": answerOf("old", false), "z-aborted": {Message: aborted}, "z-other": answerOf("other", true)}
	for i := range 20_000 {
		answers[fmt.Sprint(i)] = &protocol.Reply{}
	}
	c.Commit(func(b *turn.Batch) {
		for key, reply := range answers {
			id := &replies.RequestID{Key: key, Id: []byte("id"), TimeMs: b.Entry.TimeMs, Reply: reply}
			replies.RequestIDs.Put(b.Tx(), id)
			b.Entry.Ids = append(b.Entry.Ids, id)
		}
	})
	c.Settings.StandIn = true
	_, err := c.Serve(testGroup.Kind, &protocol.Erase{Action: protocol.Erase_ACTION_BEGIN_COPIES, Key: "k", OtherKind: "user"})
	fixture.Must(t, err)
	c.step()
	c.step()
	if isErased(replies.ByID(c.State.Tx(), "z-new", []byte("id")).GetReply()) {
		t.Error("one step has read all request ids")
	}
	c.advance(time.Second)
	var snapshot bytes.Buffer
	_, err = c.State.WriteTo(&snapshot)
	if text := snapshot.String(); err != nil || erasures.Table.Len(c.State.Tx()) > 0 || strings.Contains(text, "k"+secret) || strings.Count(text, secret) != 2 {
		t.Errorf("the erasure is %v, and the partition has lost the wrong answers: %v", erasures.Get(c.State.Tx(), "user", "k"), err)
	}
}
