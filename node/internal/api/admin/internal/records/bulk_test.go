package records

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestLongReadFetchesEachRecordAboutOnce(t *testing.T) {
	const partitions, events = 12, 5000
	logs := evenLogs(partitions, events, 160)
	all, _ := readAll(t, New(logs), logs.topic(), client.RecordQuery{From: client.FromOldest, Limit: client.MaxRecords})
	// A request that stalls for seconds finds no kept pages, so there is room for some of those.
	if len(all) != partitions*events || logs.fetched > 3*len(all) {
		t.Errorf("%d records were fetched for %d, want %d", logs.fetched, len(all), partitions*events)
	}
}

func TestLongReadOfManyPartitionsKeepsItsPages(t *testing.T) {
	const partitions, events = 307, 431
	logs := evenLogs(partitions, events, 7)
	all, _ := readAll(t, New(logs), logs.topic(), client.RecordQuery{From: client.FromOldest, Limit: client.MaxRecords})
	wantInTurn(t, all, partitions, events)
	if logs.fetches > 10*partitions { // with room for some requests that stall
		t.Errorf("%d fetches for %d partitions", logs.fetches, partitions)
	}
}

func TestLongReadHoldsOnlyThePagesThatFit(t *testing.T) {
	const partitions, events = 83, 2
	logs := evenLogs(partitions, events, 1<<20)
	s := New(logs)
	q := client.RecordQuery{From: client.FromOldest, Limit: client.MaxRecords}
	c, _, err := s.begin(t.Context(), logs.topic(), &q)
	if err != nil {
		t.Fatal(err)
	}
	work := &scan{logs: logs, topic: logs.topic(), cursor: c, merge: newMerge(c, q.Limit), held: heldPages{}}
	if err := work.run(t.Context(), time.Hour); err != nil || len(work.held) == 0 || len(work.held) > maxHeldWeight>>20 {
		t.Errorf("%d pages of 1 MiB are held, error %v", len(work.held), err)
	}
	all, _ := readAll(t, s, logs.topic(), q)
	wantInTurn(t, all, partitions, events)
}

// wantInTurn expects all records of evenLogs, in their order.
func wantInTurn(t *testing.T, all []client.Record, partitions, events int) {
	t.Helper()
	if len(all) != partitions*events {
		t.Fatalf("%d records, want %d", len(all), partitions*events)
	}
	for i, r := range all {
		if int(r.Partition) != i%partitions || int(r.Offset) != i/partitions {
			t.Fatalf("record %d is offset %d of partition %d", i, r.Offset, r.Partition)
		}
	}
}

func TestLongReadShowsThePresentFateOfATransaction(t *testing.T) {
	logs := evenLogs(1, 2*minBulkLimit, 10)
	logs.runs = []ledger.Run{{From: 0, To: 2 * minBulkLimit, Fate: ledger.Open}}
	s, q := New(logs), client.RecordQuery{From: client.FromOldest, Limit: minBulkLimit}
	first, err := s.Read(t.Context(), t.Context(), logs.topic(), &q)
	if err != nil {
		t.Fatal(err)
	}
	logs.runs = []ledger.Run{{From: 0, To: 2 * minBulkLimit, Fate: ledger.Aborted}}
	q.Cursor = first.Next
	rest, _ := readAll(t, s, logs.topic(), q)
	if len(rest) == 0 || rest[0].Transaction != client.FateAborted {
		t.Errorf("the next page has %d records, and doesn't know of the abort", len(rest))
	}
}
