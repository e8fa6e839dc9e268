package survey

import (
	"errors"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestLedgerFindings(t *testing.T) {
	openFor := func(ms int64) *ledgerState {
		oldest := &ledger.Producer{Open: &ledger.Transaction{Number: 7, BeganMs: 1000, Topics: []string{"orders"}}}
		return &ledgerState{status: &ledger.Status{NowMs: 1000 + ms, Oldest: oldest}, longAfter: longTransaction}
	}
	for name, c := range map[string]struct {
		state *ledgerState
		want  []client.Cause
	}{
		"no ledger":             {nil, nil},
		"no answer":             {&ledgerState{err: errors.New("timeout")}, []client.Cause{client.CauseUnknown}},
		"just below five min":   {openFor(299_999), nil},
		"open for five minutes": {openFor(300_000), []client.Cause{client.CauseReadersHeldBack}},
		"a search with a loss": {
			&ledgerState{status: &ledger.Status{IsSearching: true, Losses: 1, LostTopics: []string{"orders"}}, longAfter: longTransaction},
			[]client.Cause{client.CauseRecordsHidden, client.CauseLedgerSearching},
		},
	} {
		var got []client.Cause
		for _, f := range (&View{ledger: c.state}).ledgerFindings() {
			got = append(got, f.Cause)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
