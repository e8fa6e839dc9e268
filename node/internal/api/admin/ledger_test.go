//go:build long

package admin_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// ledgerFaults switches on the states that a real ledger is in only for moments.
type ledgerFaults struct{ isSearching, losesAnswers atomic.Bool }

type faultyLedger struct {
	ledger.Client
	*ledgerFaults
}

func (l faultyLedger) Status(ctx context.Context) (*ledger.Status, error) {
	status, err := l.Client.Status(ctx)
	if err == nil {
		status.IsSearching = l.isSearching.Load()
	}
	return status, err
}

func (l faultyLedger) Abort(ctx context.Context, m *ledger.Abort) (*ledger.Producer, error) {
	if l.losesAnswers.Load() {
		return nil, partition.ErrUnknownOutcome
	}
	return l.Client.Abort(ctx, m)
}

func (l faultyLedger) Decide(ctx context.Context, m *ledger.Decide) (*ledger.Losses, error) {
	if l.losesAnswers.Load() {
		return nil, partition.ErrUnknownOutcome
	}
	return l.Client.Decide(ctx, m)
}

// exchangeWithLedger gets every documented answer of the routes about the transactions of logs.
func exchangeWithLedger(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	const ids, abort, losses, decide = "GET /v1/ledger/ids", "POST /v1/ledger/abort", "GET /v1/ledger/losses", "POST /v1/ledger/losses/{name}"
	faults := new(ledgerFaults)
	*admin.LedgerOf = func(system *actor.ActorSystem) ledger.Client {
		return faultyLedger{topiclog.LedgerOf(system), faults}
	}
	t.Cleanup(func() { *admin.LedgerOf = topiclog.LedgerOf })
	shop := shoptest.StartWithLogs(t)
	header := map[string]string{"Authorization": "Bearer " + shoptest.ViewerToken}
	ask := func(operation, rest, body string, want int, code client.Code) {
		t.Helper()
		method, path, _ := strings.Cut(strings.TrimSuffix(operation, "{name}")+rest, " ")
		judge(operation, "http://"+shop.AdminAddress(), request{method: method, path: path, body: body, header: header}, want, code)
	}
	number, odd := shop.Begin(shoptest.OddWriter), "?id="+url.QueryEscape(shoptest.OddWriter)
	shop.Lose("orders")
	for _, list := range []string{ids, losses} {
		ask(list, "", "", 200, "")
		ask(list, "?from=%ff", "", 400, client.CodeInvalid)
	}
	ask(abort, odd, "", 403, client.CodeForbidden)
	ask(decide, "orders", `{"reveal":true}`, 403, client.CodeForbidden)

	header["Authorization"] = "Bearer " + shoptest.AdminToken
	for _, bad := range []string{"", "?id=", "?id=%ff", "?id=" + strings.Repeat("x", 513), odd + "&number=0", odd + "&number="} {
		ask(abort, bad, "", 400, client.CodeInvalid)
	}
	for _, bad := range []string{`{}`, `{"reveal":true,"discard":true}`} {
		ask(decide, "orders", bad, 400, client.CodeInvalid)
	}
	ask(decide, "a%20b", `{"reveal":true}`, 400, client.CodeInvalid)
	faults.losesAnswers.Store(true)
	ask(abort, odd, "", 504, client.CodeUnknownOutcome)
	ask(decide, "orders", `{"reveal":true}`, 504, client.CodeUnknownOutcome)
	faults.losesAnswers.Store(false)
	ask(abort, "?id=nobody", "", 404, client.CodeNotFound)
	ask(abort, fmt.Sprint(odd, "&number=", number+1), "", 409, client.CodeRefused)
	ask(abort, fmt.Sprint(odd, "&number=", number), "", 200, "")
	ask(abort, odd, "", 409, client.CodeRefused)

	faults.isSearching.Store(true)
	ask(decide, "orders", `{"discard":true}`, 409, client.CodeRefused)
	ask(decide, "orders", `{"discard":true,"during_search":true}`, 200, "")
	faults.isSearching.Store(false)
	ask(decide, "orders", `{"discard":true}`, 404, client.CodeNotFound)
	ask(decide, "orders", strings.Repeat(" ", 500_000), 413, client.CodeTooLarge)
	header["Content-Type"] = "text/plain"
	ask(decide, "orders", `{}`, 415, client.CodeMediaType)

	shop.Until("the audit stream has the abort and the decision", func() bool {
		audit, _ := os.ReadFile(shop.AuditFile)
		return strings.Contains(string(audit), "/v1/ledger/abort?id=eu%2F") && strings.Contains(string(audit), "/v1/ledger/losses/orders")
	})
}
