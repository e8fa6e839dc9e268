package ledgerkind

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

func (d *desk) initAs(user, id string) *ledger.Identity {
	d.Helper()
	d.h.Advance(time.Millisecond)
	return d.start(&ledger.Init{Id: id, TimeoutMs: ledger.MaxTimeout.Milliseconds(), User: user}).Identity
}

func (d *desk) storeCursor(id string) {
	d.Helper()
	who := d.init(id)
	d.begin(id, who)
	answerTo[*ledger.Identity](d, &ledger.End{Id: id, Identity: who, Commit: true, Bump: true, Position: []byte("cursor")})
}

func (d *desk) hasIDs(want ...string) {
	d.Helper()
	var got []string
	for _, p := range answerTo[*ledger.Listing](d, &ledger.List{}).Producers {
		got = append(got, p.Id)
	}
	if !slices.Equal(got, want) {
		d.Errorf("the ledger has the ids %q, want %q", got, want)
	}
}

func TestFullLedgerForgetsTheOldestIdleIDOfTheLargestUser(t *testing.T) {
	d := newDesk(t)
	d.low[lowered.TransactionalIDs] = 8
	d.storeCursor("cursor")
	d.initAs("shop", "quiet")
	open, busy := d.initAs("flink", "open"), d.initAs("flink", "busy")
	d.begin("open", open)
	forgotten := d.initAs("flink", "job-0")
	for i := 1; i <= 100; i++ {
		d.begin("busy", busy)
		busy = d.end("busy", busy, true)
		d.initAs("flink", fmt.Sprint("job-", i))
	}
	d.initAs("shop", "new")
	d.hasIDs("busy", "cursor", "job-100", "job-98", "job-99", "new", "open", "quiet")
	d.end("open", open, true)

	d.refuses(joining("job-0", forgotten, "orders"), ledger.UnknownProducer)
	d.refuses(ending("job-0", forgotten, true), ledger.UnknownProducer)
	again := d.start(&ledger.Init{Id: "job-0", Current: forgotten, TimeoutMs: 1000}).Identity
	d.begin("job-0", again)
	d.refuses(ending("job-0", forgotten, true), ledger.UnknownProducer)
}

func TestOnlyIDsInUseFillTheLedger(t *testing.T) {
	d := newDesk(t)
	d.low[lowered.TransactionalIDs] = 2
	d.storeCursor("cursor")
	who := d.init("open")
	d.begin("open", who)
	d.refuses(&ledger.Init{Id: "new", TimeoutMs: 1}, ledger.TooManyIDs)
	d.end("open", who, false)
	d.init("new")
	d.hasIDs("cursor", "new")
}

func TestIDsFromBeforeTheUpgradeMakeRoom(t *testing.T) {
	d := newDesk(t)
	d.low[lowered.TransactionalIDs] = 2
	d.resume("ids-level-12") // it has the ids "older" and "old"
	d.status()
	d.initAs("", "new")
	d.hasIDs("new", "old")
}

func TestIdleIDsExpireUnlessTheyHaveAPosition(t *testing.T) {
	d := newDesk(t)
	for i := range expirySlice + 50 {
		d.init(fmt.Sprint(i))
	}
	d.storeCursor("consumer")
	d.h.Advance(ledger.IdleLimit)
	if ids := d.status().Ids; ids != expirySlice+51 {
		t.Errorf("%d ids are left after seven days", ids)
	}
	d.h.Advance(expiryPeriod + time.Minute)
	d.hasIDs("consumer")
	if started := d.start(&ledger.Init{Id: "consumer", TimeoutMs: 1}); string(started.Position) != "cursor" {
		t.Errorf("the consumer has %v", started)
	}
	answerTo[*ledger.Producer](d, &ledger.Abort{Id: "consumer", Forget: true})
	d.refuses(&ledger.Abort{Id: "consumer"}, ledger.UnknownProducer)
}
