package ledgerkind

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var group = &ledger.Receiver{Kind: "groups", Key: "g"}

// sending has an entry for each text, which begins with its key and "=".
func sending(id string, who *ledger.Identity, texts ...string) *ledger.Join {
	m := &ledger.Join{Id: id, Identity: who, MayAdd: true, Receiver: group}
	for _, text := range texts {
		key, _, _ := strings.Cut(text, "=")
		m.Entries = append(m.Entries, &ledger.Entry{Key: key, Value: []byte(text)})
	}
	return m
}

func (d *desk) parcels() []*ledger.Parcel { return answerTo[*ledger.Parcels](d, group).Parcels }

func (d *desk) hasDelivered(want string, parcelsLeft int) {
	d.Helper()
	got, err := ringactor.Request[*wrapperspb.StringValue](d.Context(), d.h, d.groups, "g", &wrapperspb.StringValue{})
	if left := d.parcels(); err != nil || got.Value != want || len(left) != parcelsLeft {
		d.Errorf("the group has got %v, want %q, and the parcels %v are left: %v", got, want, left, err)
	}
}

func TestParcelsArriveInTheOrderOfTheirCommitsAndAgainWithoutAnAnswer(t *testing.T) {
	d := newDesk(t)
	who := map[string]*ledger.Identity{}
	for _, id := range []string{"a", "b", "aborted", "doomed"} {
		who[id] = d.init(id)
		d.join(sending(id, who[id], id+"=1"))
		d.join(sending(id, who[id], id+"=2", "x=1", id+"=3"))
	}
	if open := d.parcels(); len(open) != 4 || open[0].Commit != 0 || open[0].Entries[0].Sent >= open[1].Entries[0].Sent {
		t.Errorf("the parcels are %v", open)
	}
	d.join(&ledger.Join{Id: "doomed", Identity: who["doomed"], Doom: true})
	d.refuses(ending("doomed", who["doomed"], true), ledger.Doomed)
	d.isDeaf = true
	for _, id := range []string{"b", "aborted", "doomed", "a"} {
		d.end(id, who[id], len(id) == 1)
	}
	d.hasDelivered("[b=3 x=1]", 2)
	d.isDeaf = false
	d.h.Advance(deliveryTimeout)
	d.hasDelivered("[b=3 x=1][b=3 x=1 a=3 x=1]", 0)
}

func TestCommittedOffsetsOutlastEveryFailureButThatOfTheirKind(t *testing.T) {
	for _, reason := range []string{"outbox_full", "too_large", "crashed", "blocked", "dropped", "purged", "lost", "deleted"} {
		d := newDesk(t)
		who := d.init("p")
		d.join(sending("p", who, "a=1"))
		d.refusal = reason
		d.end("p", who, true)
		d.h.Advance(3 * redeliveryPause)
		d.hasDelivered("", 1)
		d.refusal = ""
		d.h.Advance(redeliveryPause)
		d.hasDelivered("[a=1]", 0)
	}
	d := newDesk(t)
	who := d.init("p")
	d.join(sending("p", who, "a=1"))
	d.refusal = "no_such_kind"
	d.end("p", who, true)
	d.hasDelivered("", 0)
}

func TestOffsetsAreKeptByPartition(t *testing.T) {
	d := newDesk(t)
	who := d.init("p")
	for poll := range 200 {
		var offsets []string
		for partition := range 40 {
			offsets = append(offsets, fmt.Sprint(partition, "=", poll))
		}
		d.join(sending("p", who, offsets...))
	}
	if entries := d.parcels()[0].Entries; len(entries) != 40 || string(entries[0].Value) != "0=199" {
		t.Errorf("the parcel has %v", entries)
	}
}

// Each transaction is as large as it may be, and all of them together are many times what the group may have.
func TestProducerOutlivesItsLimits(t *testing.T) {
	d := newDesk(t)
	who := d.init("p")
	var offsets []string
	for partition := range ledger.MaxMessageBytes / ledger.MinEntryBytes {
		offsets = append(offsets, fmt.Sprint(partition, "="))
	}
	for i := range 6 {
		d.join(sending("p", who, offsets...))
		d.refuses(sending("p", who, "one more="), ledger.TooLarge)
		who = d.end("p", who, i%2 == 0)
	}
}

func TestTransactionGoesOnThroughTheUpgrade(t *testing.T) {
	d := newDesk(t)
	d.resume("open-level-12") // the transaction of "p" has the message "old" for the group
	who := answerTo[*ledger.Listing](d, &ledger.List{}).Producers[0].Identity
	old := &ledger.Join{Id: "p", Identity: who, MayAdd: true, Receiver: group, Message: []byte("late")}
	d.join(sending("p", who, "new=1"))
	answerTo[*ledger.Outdated](d, old) // it would be delivered before the entry
	d.end("p", who, true)
	d.hasDelivered("[old new=1]", 0)
}
