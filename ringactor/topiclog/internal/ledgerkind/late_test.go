package ledgerkind

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
)

func TestHeldUpRequestsOfTheOlderProtocolChangeNothing(t *testing.T) {
	d := newDesk(t)
	start := &ledger.Init{Id: "p", TimeoutMs: 60_000}
	who := d.start(start).Identity
	adding := func(topic string) *ledger.Join {
		return &ledger.Join{Id: "p", Identity: who, MayAdd: true, KeepsEpoch: true, Topics: []string{topic}}
	}
	add, offsets := adding("orders"), sending("p", who, "a=1")
	first := d.join(add).Number
	d.join(offsets)
	doom := &ledger.Join{Id: "p", Identity: who, KeepsEpoch: true, Doom: true, Seen: d.join(adding("orders")).Counts}
	unsentOffsets := sending("p", who, "a=2")
	unsentOffsets.Seen = doom.Seen
	commit := &ledger.End{Id: "p", Identity: who, Commit: true}
	repeatedCommit := &ledger.End{Id: "p", Identity: who, Commit: true, Seen: askInTime[*ledger.Ended](d, commit, &commit.Seen).Counts}
	second := d.join(adding("others")).Number

	d.h.Advance(4 * time.Second)
	abort := &ledger.End{Id: "p", Identity: who, Seen: commit.Seen}
	for _, late := range []proto.Message{start, add, offsets, unsentOffsets, doom, commit, repeatedCommit, abort} {
		if outdated := answerTo[*ledger.Outdated](d, late); outdated.AgeMs != 4000 || outdated.Number != 0 {
			t.Errorf("%T %v is answered with %v", late, late, outdated)
		}
	}
	d.hasFate(first, ledger.Committed)
	d.hasFate(second, ledger.Open)
	d.hasDelivered("[a=1]", 0)
	if open := answerTo[*ledger.Listing](d, &ledger.List{}).Producers[0].Open; len(open.Topics) != 1 {
		t.Errorf("the second transaction is %v", open)
	}
}

func TestHeldUpOffsetNeverReplacesALaterOne(t *testing.T) {
	d := newDesk(t)
	who := d.init("p")
	early := sending("p", who, "a=5")
	d.join(early)
	d.join(sending("p", who, "a=9"))
	answerTo[*ledger.Outdated](d, early)
	d.end("p", who, true)
	d.hasDelivered("[a=9]", 0)
}
