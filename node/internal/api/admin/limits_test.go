//go:build long

package admin_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	overrideLimit = "PATCH /v1/limits/{name}/override"
	resetLimit    = "DELETE /v1/limits/{name}/override"
)

func init() {
	const path, body = "/v1/limits/bank/override", `{"running":1}`
	exchanges = append(exchanges,
		exchange{operation: "GET /v1/limits", want: 200},
		exchange{operation: "GET /v1/limits", fault: muteChanges, want: 504, code: client.CodeTimeout},
		exchange{operation: overrideLimit, path: path, body: body, want: 404, code: client.CodeNotFound},
		exchange{operation: overrideLimit, path: path, body: body, fault: muteChanges, want: 504, code: client.CodeTimeout},
		exchange{operation: resetLimit, path: path, want: 404, code: client.CodeNotFound},
		exchange{operation: resetLimit, path: path, fault: muteChanges, want: 504, code: client.CodeTimeout})
}

func exchangeWithLimits(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	shop := shoptest.StartWithLimit(t, ringactor.Limit("bank", ringactor.Running(5)))
	send := func(operation, body string, want int, code client.Code) {
		t.Helper()
		method, path, _ := strings.Cut(strings.Replace(operation, "{name}", "bank", 1), " ")
		header := map[string]string{"Authorization": "Bearer " + shoptest.AdminToken}
		judge(operation, "http://"+shop.AdminAddress(), request{method: method, path: path, body: body, header: header}, want, code)
	}
	send(overrideLimit, `{"running":7,"per_tenant":2,"rate":10,"per_ms":1000}`, 200, "")
	send("GET /v1/limits", "", 200, "")
	for _, body := range []string{`{}`, `{"rate":5}`, `{"per_ms":5}`, `{"running":-1}`, `{"running":4294967297}`, `{"rate":1,"per_ms":18446744073710}`, `{"burst":1}`} {
		send(overrideLimit, body, 400, client.CodeInvalid)
	}
	send(resetLimit, "", 200, "")
}
