package records

import (
	"testing"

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
