package turn_test

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// gateTable says what becomes of an input at each entrance, under each condition of the key "k", whose state is "full".
//
//	full, empty   the handler or the import has found that state
//	waits         it is kept, and has exactly one turn once the conditions have ended
//	dead          it has become a dead letter
//	left          nothing has happened, which for a moved key leaves it to the other partition
//	!reason       it was refused or aborted, with that reason if it has one
//
// Of two conditions, the one further left counts unless it makes no difference to the entrance.
const gateTable = `
entrance    open     moved   unserved        paused   kind-paused  app-paused  locked   working  catching-up  set-aside  expired
request     full     left    !kind_unserved  !paused  !paused      !           !locked  full     !locked      !crashed   empty
message     full     waits   waits           waits    waits        waits       waits    full     waits        dead       empty
reminder    full     left    waits           waits    waits        waits       waits    full     waits        dead       left
result      full     left    waits           waits    waits        waits       waits    full     full         dead       full
first-step  full     left    !kind_unserved  !paused  !paused      !           !locked  full     !locked      !crashed   empty
later-step  full     !split  !               !paused  !paused      !           waits    full     waits        !crashed   empty
import      full     !split  !kind_unserved  full     full         full        !locked  full     !locked      full       empty
key-import  full     left    !kind_unserved  full     full         full        !locked  full     !locked      full       empty
delete      deleted  !split  !kind_unserved  deleted  deleted      deleted     !locked  deleted  deleted      deleted    deleted
key-delete  deleted  left    !kind_unserved  deleted  deleted      deleted     !locked  deleted  deleted      deleted    deleted
claim       claimed  left    left            claimed  claimed      claimed     left     claimed  claimed      claimed    claimed
report      saved    left    !kind_unserved  saved    saved        saved       saved    saved    saved        saved      saved
attempt     starts   left    left            left     left         left        starts   starts   starts       starts     starts
expiry      left     left    left            left     left         left        left     left     left         left       deleted`

// wantOfPair returns the outcome under two conditions, of which the first is further left.
func wantOfPair(entrance string, row map[string]string, first, second string) string {
	isOverdue := second == "expired" || second == "catching-up"
	switch {
	case isOverdue && first != "set-aside": // a key expires only if it could have had a turn, and has no work left
		return row[first]
	case entrance == "later-step" && second == "locked" && first != "moved", // see gate.Step
		entrance == "reminder" && second == "expired",                          // it is gone before the screen sees it
		(entrance == "import" || entrance == "delete") && second == "unserved", // a stand-in refuses the whole command
		row[first] == row["open"]:
		return row[second]
	}
	return row[first]
}

func TestGate(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(gateTable), "\n")
	conditions := strings.Fields(lines[0])[1:]
	for _, line := range lines[1:] {
		entrance, row := strings.Fields(line)[0], map[string]string{}
		for i, want := range strings.Fields(line)[1:] {
			row[conditions[i]] = want
		}
		for i, first := range conditions {
			t.Run(entrance+"/"+first, func(t *testing.T) { tryGate(t, entrance, row[first], first) })
			for _, second := range conditions[i+1:] {
				if first != "open" {
					t.Run(entrance+"/"+first+"+"+second, func(t *testing.T) { tryGate(t, entrance, wantOfPair(entrance, row, first, second), first, second) })
				}
			}
		}
	}
}

func tryGate(t *testing.T, entrance, want string, conditions ...string) {
	c := newCarts(t)
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(conditions, name) })
	}
	c.declines = true
	switch entrance {
	case "reminder":
		c.ask("k", "in 2h input")
	case "result", "report", "attempt":
		c.ask("k", "charge")
	}
	c.impose(has)

	var got string
	c.Commit(func(b *turn.Batch) { got = c.enter(b, entrance) })
	got = cmp.Or(got, c.whereIsInput())
	if got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	mayExpire := has("expired") && (len(conditions) == 1 || has("set-aside"))
	if got != "deleted" && !mayExpire && c.stored() != "full" {
		t.Errorf("the key has lost its state, and has %q", c.stored())
	}
	if got != "waits" || has("moved") {
		return
	}
	c.lift()
	switch {
	case has("catching-up") && !has("working") && entrance != "result":
		c.expectSeen("input", "renewed")
	case has("expired") && entrance == "reminder":
		c.expectSeen("input")
	case has("expired") && entrance != "result":
		c.expectSeen("input", "")
	case len(c.seen["input"]) != 1 || c.seen["input"][0] == "":
		t.Errorf("afterwards its turns have found %q", c.seen["input"])
	}
}

var lockOfK = &transactions.Lock{Key: "k", Hop: &transactions.Hop{Id: []byte("other"), Steps: []*transactions.Step{{Kind: "sum", Key: "k"}, {Kind: "z", Key: "z"}}}}

// impose lets two hours go by as in an outage, and leaves the key in some conditions.
func (c *carts) impose(has func(...string) bool) {
	if !has("expired", "working", "catching-up") {
		c.Settings.ExpireAfter = 24 * time.Hour
	}
	if has("working") {
		c.ask("k", "call bank defer")
	}
	if has("catching-up") {
		c.ask("k", "in 30m set renewed")
	}
	c.pause("k", has("paused"))
	c.pause("", has("kind-paused"))
	if has("locked") {
		c.Commit(func(b *turn.Batch) { transactions.Locks.Put(b.Tx(), lockOfK) })
	}
	if has("set-aside") {
		c.Screen = func(*turn.Request) turn.Verdict {
			return turn.Verdict{gate.SetAside, protocol.NewFailed(partition.CodePanicked, messages.ReasonCrashed, "it is set aside")}
		}
	}
	if has("moved") {
		c.State.Share = &keymap.Share{Modulus: 2, Partition: 1 - keymap.PartitionOf("k", 2)}
	}
	c.Settings.StandIn, c.AppPaused = has("unserved"), has("app-paused")
	harness.Stall(c.Local, 2*time.Hour)
}

// lift ends all conditions that operators and other partitions have imposed.
func (c *carts) lift() {
	c.Settings.StandIn, c.AppPaused, c.Screen = false, false, nil
	c.pause("k", false)
	c.pause("", false)
	c.Commit(func(b *turn.Batch) {
		abort := proto.CloneOf(lockOfK.GetHop())
		abort.Abort(turn.AbortedEarlier, false)
		b.Visit(abort)
	})
	c.pass(0)
}

// enter gives the key an input. It returns "" unless the outcome is known without a look at the state.
func (c *carts) enter(b *turn.Batch, entrance string) string {
	input := consensus.Pack(text("input"))
	step := &transactions.Step{Kind: testGroup.Kind, Key: "k", Message: input}
	activity := messages.FirstScheduled(b.Tx(), consensus.Pack(one).GetTypeUrl())
	deliver := func(it *messages.Pending) {
		it.Number, it.Key, it.OtherKey, it.SinceMs = 1, "from", "k", b.Entry.TimeMs
		b.Inbox.Deliver(&turn.Request{}, &messages.Deliver{Kind: "other", Epoch: &epochs.Epoch{Id: 7}, Messages: []*messages.Pending{it}})
	}
	skipping, deletion := importOf("imported", protocol.ImportKeys_EXISTING_SKIP), &protocol.DeleteKey{Key: "k"}
	switch entrance {
	case "request":
		return requestIn(b, "k", text("input"), "")
	case "message":
		deliver(&messages.Pending{Message: input})
	case "reminder":
		all := slices.Collect(reminders.OfKey(b.Tx(), "k", nil))
		b.Run(&turn.Request{Key: "k", Reminder: all[len(all)-1]})
	case "result":
		b.Work.Conclude(&turn.Request{}, activity, turn.Outcome{Result: input})
	case "first-step":
		return requestIn(b, "k", &transactions.Transaction{Steps: []*transactions.Step{step}}, "")
	case "later-step":
		deliver(&messages.Pending{IsHop: true, Message: consensus.Pack(&transactions.Hop{Id: []byte("id"), At: 1, Steps: []*transactions.Step{{Kind: "other", Key: "from"}, step}})})
	case "import":
		return requestIn(b, "", skipping, "")
	case "key-import":
		return requestIn(b, "k", &protocol.ForKey{Change: &protocol.ForKey_Import{Import: skipping}}, "")
	case "delete":
		return requestIn(b, "", deletion, "deleted")
	case "key-delete":
		return requestIn(b, "k", &protocol.ForKey{Change: &protocol.ForKey_Delete{Delete: deletion}}, "deleted")
	case "report":
		report := (&turn.Attempt{Activity: activity}).NewReport()
		report.Content = &protocol.Report_Progress{Progress: consensus.Pack(one)}
		return requestIn(b, "k", report, "saved")
	case "claim":
		b.Reclaim("k", unique.Edit{Claims: []*unique.Claim{{Key: "k", Index: "text", Conflict: "none"}}})
		return outcomeIf(unique.Table.Len(b.Tx()) > 0, "claimed")
	case "attempt":
		return outcomeIf(b.Gate().Admits("k", gate.Attempt), "starts")
	case "expiry":
		turn.ExpireKeys{}.Step(b, &turn.Request{})
		return outcomeIf(!b.IsUsed("k"), "deleted")
	}
	return ""
}

func outcomeIf(holds bool, outcome string) string {
	if holds {
		return outcome
	}
	return ""
}

func requestIn(b *turn.Batch, key string, m proto.Message, success string) string {
	reply := b.Run(&turn.Request{Caller: &turn.Caller{Node: 2, Incarnation: 1}, Number: 1, Key: key, Message: consensus.Pack(m), OfRuntime: key == "", Modulus: b.Base().Share.GetModulus()})
	answer, _ := consensus.Unpack(reply.GetMessage())
	switch imported, isImport := answer.(*protocol.ImportedKeys); {
	case reply.GetFailed() != nil || imported.GetCode() != 0:
		return "!" + reply.GetFailed().GetReason() + imported.GetReason()
	case isImport:
		return cmp.Or(outcomeIf(len(imported.GetSkipped()) > 0, "full"), "empty")
	}
	return outcomeIf(reply != nil, success)
}

// whereIsInput returns the outcomes that the state shows, so more than one is a fault too.
func (c *carts) whereIsInput() string {
	var found []string
	for _, state := range c.seen["input"] {
		found = append(found, cmp.Or(state, "empty"))
	}
	isInput := func(m *anypb.Any) bool { return bytes.Contains(m.GetValue(), []byte("input")) }
	tx := c.State.Tx()
	for it := range messages.Kept(tx, 0) {
		if isInput(it.GetMessage()) {
			found = append(found, cmp.Or(outcomeIf(it.GetPlace() == messages.DeadLetters, "dead"), outcomeIf(it.GetFailures() > 0, "fails"), "waits"))
		}
	}
	for r := range reminders.From(tx, nil) {
		if isInput(r.GetMessage()) {
			found = append(found, cmp.Or(outcomeIf(r.GetFailures() > 0, "fails"), "waits"))
		}
	}
	for it := range messages.Outgoing(tx, 0) {
		if failed := records.Decode(it.GetMessage().GetValue(), &transactions.Hop{}).GetFailed(); failed != nil {
			found = append(found, "!"+failed.GetReason())
		}
	}
	return cmp.Or(strings.Join(found, " and "), "left")
}
