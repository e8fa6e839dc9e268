//go:build long

package admin_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/repair"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

type exchange struct {
	operation string
	path      string // where it differs from the operation's
	body      string
	header    map[string]string
	fault     func(any) any
	want      int
	code      client.Code // of an answer that is an error
}

var exchanges = []exchange{
	{operation: "GET /livez", want: 200},
	{operation: "GET /readyz", want: 200},
	{operation: "GET /readyz", path: "/readyz?verbose", want: 200},
	{operation: "GET /readyz", path: "/readyz?verbose=perhaps", want: 400, code: client.CodeInvalid},
	{operation: "GET /metrics", want: 200},
	{operation: "GET /v1/members/{node}/can-stop", path: "/v1/members/2/can-stop", want: 200},
	{operation: "GET /v1/members/{node}/can-stop", path: "/v1/members/two/can-stop", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/members/{node}/can-stop", path: "/v1/members/9/can-stop", want: 404, code: client.CodeNotFound},
	{operation: "GET /v1/members/{node}/can-stop", path: "/v1/members/2/can-stop", fault: mute, want: 503, code: client.CodeUnavailable},
	{operation: "GET /v1/members/{node}/can-stop", path: "/v1/members/2/can-stop", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/status", want: 200},
	{operation: "GET /v1/status", fault: mute, want: 503, code: client.CodeUnavailable},
	{operation: "GET /v1/status", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/whoami", want: 200},
	{operation: "GET /v1/members", want: 200},
	{operation: "GET /v1/members", fault: mute, want: 503, code: client.CodeUnavailable},
	{operation: "PUT /v1/members/{node}/drain", path: "/v1/members/2/drain", want: 200},
	{operation: "GET /v1/members/{node}/drain", path: "/v1/members/2/drain", want: 200},
	{operation: "DELETE /v1/members/{node}/drain", path: "/v1/members/2/drain", want: 200},
	{operation: "DELETE /v1/members/{node}", path: "/v1/members/2", want: 409, code: client.CodeRefused},
	{operation: "DELETE /v1/members/{node}", path: "/v1/members/3", want: 409, code: client.CodeRefused},
	{operation: "DELETE /v1/members/{node}", path: "/v1/members/4", want: 204},
	{operation: "GET /v1/programs", want: 200},
	{operation: "GET /v1/programs", fault: mute, want: 503, code: client.CodeUnavailable},
	{operation: "GET /v1/peers", want: 200},
	{operation: "GET /v1/peers", fault: mute, want: 503, code: client.CodeUnavailable},

	{operation: "GET /v1/ring/owner", path: "/v1/ring/owner?key=user-42", want: 200},
	{operation: "GET /v1/ring/owner", path: "/v1/ring/owner?key=unplaced", want: 503, code: client.CodeUnavailable},
	{operation: "GET /v1/ring/owner", want: 400, code: client.CodeInvalid},

	{operation: "PUT /v1/blocked/{node}", path: "/v1/blocked/2?reason=stolen", want: 200},
	{operation: "PUT /v1/blocked/{node}", path: "/v1/blocked/9", want: 200},
	{operation: "PUT /v1/blocked/{node}", path: "/v1/blocked/1", want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/blocked/{node}", path: "/v1/blocked/two", want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/blocked/{node}", path: "/v1/blocked/3?reason=" + strings.Repeat("x", 256), want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/blocked/{node}", path: "/v1/blocked/3", fault: halted, want: 503, code: client.CodeHalted},
	{operation: "PUT /v1/blocked/{node}", path: "/v1/blocked/3", fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "GET /v1/blocked", want: 200},
	{operation: "GET /v1/blocked", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/blocked", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "DELETE /v1/blocked/{node}", path: "/v1/blocked/0", want: 400, code: client.CodeInvalid},
	{operation: "DELETE /v1/blocked/{node}", path: "/v1/blocked/2", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "DELETE /v1/blocked/{node}", path: "/v1/blocked/2", fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "DELETE /v1/blocked/{node}", path: "/v1/blocked/2", want: 204},
	{operation: "DELETE /v1/blocked/{node}", path: "/v1/blocked/2", want: 404, code: client.CodeNotFound},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/cluster$blocked/3", body: `{"value":"x"}`, want: 400, code: client.CodeInvalid},

	{operation: "GET /v1/topics", want: 200},
	{operation: "GET /v1/topics", path: "/v1/topics?limit=-1", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/topics", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/topics", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/topics", body: `{"name":"orders","partitions":1}`, want: 201},
	{operation: "POST /v1/topics", body: `{"name":"orders","partitions":1}`, want: 409, code: client.CodeAlreadyExists},
	{operation: "POST /v1/topics", body: `{"name":"o/o","partitions":1}`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/topics", body: `{"name":"o","partitions":0}`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/topics", body: `{"name":"o","partitions":1,"replication_factor":99}`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/topics", body: `{"name":"o","partitions":1,"replicas":3}`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/topics", body: `{"name":"o","partitions":1} {}`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/topics", body: `{`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/topics", body: strings.Repeat(" ", 500_000), want: 413, code: client.CodeTooLarge},
	{operation: "POST /v1/topics", body: `{}`, header: map[string]string{"Content-Type": "text/plain"}, want: 415, code: client.CodeMediaType},
	{operation: "POST /v1/topics", body: `{"name":"o","partitions":1}`, fault: func(any) any {
		return &partition.Failed{Code: partition.CodeNotEnoughNodes, Message: "too few"}
	}, want: 422, code: client.CodeNotEnoughNodes},
	{operation: "POST /v1/topics", body: `{"name":"o","partitions":1}`, fault: closing, want: 503, code: client.CodeUnavailable},
	{operation: "POST /v1/topics", body: `{"name":"o","partitions":1}`, fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "GET /v1/topics/{name}", path: "/v1/topics/demo", want: 200},
	{operation: "GET /v1/topics/{name}", path: "/v1/topics/a%20b", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/topics/{name}", path: "/v1/topics/nil", want: 404, code: client.CodeNotFound},
	{operation: "GET /v1/topics/{name}", path: "/v1/topics/demo", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/topics/{name}", path: "/v1/topics/demo", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "DELETE /v1/topics/{name}", path: "/v1/topics/%FF", want: 400, code: client.CodeInvalid},
	{operation: "DELETE /v1/topics/{name}", path: "/v1/topics/demo", fault: closing, want: 503, code: client.CodeUnavailable},
	{operation: "DELETE /v1/topics/{name}", path: "/v1/topics/demo", fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "DELETE /v1/topics/{name}", path: "/v1/topics/demo", want: 204},
	{operation: "DELETE /v1/topics/{name}", path: "/v1/topics/demo", want: 404, code: client.CodeNotFound},

	{operation: "GET /v1/status", path: "/v1/status?summary&limit=1&topic=demo", want: 200},
	{operation: "GET /v1/status", path: "/v1/status?topic=demo", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/status", path: "/v1/status?summary&topic=a/b", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/status", path: "/v1/status?summary&limit=-1", want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/balance/pause", want: 204},
	{operation: "PUT /v1/balance/pause", fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "DELETE /v1/balance/pause", want: 204},
	{operation: "DELETE /v1/balance/pause", fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "GET /v1/plan", want: 200},
	{operation: "GET /v1/plan", path: "/v1/plan?drain=3&drain=4", want: 200},
	{operation: "GET /v1/plan", path: "/v1/plan?drain=three", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/plan", path: "/v1/plan?drain=9", want: 404, code: client.CodeNotFound},
	{operation: "GET /v1/plan", fault: closing, want: 503, code: client.CodeUnavailable},
	{operation: "GET /v1/plan", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/explain/{name}", path: "/v1/explain/cart", want: 200},
	{operation: "GET /v1/explain/{name}", path: "/v1/explain/orders", want: 200},
	{operation: "GET /v1/explain/{name}", path: "/v1/explain/cart?topic", want: 404, code: client.CodeNotFound},
	{operation: "GET /v1/explain/{name}", path: "/v1/explain/a%20b", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/explain/{name}", path: "/v1/explain/cart", fault: closing, want: 503, code: client.CodeUnavailable},
	{operation: "GET /v1/explain/{name}", path: "/v1/explain/cart", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/kinds", want: 200},
	{operation: "GET /v1/kinds", path: "/v1/kinds?limit=-1", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/kinds", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/kinds", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/kinds/{name}", path: "/v1/kinds/cart", want: 200},
	{operation: "GET /v1/kinds/{name}", path: "/v1/kinds/a%20b", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/kinds/{name}", path: "/v1/kinds/nil", want: 404, code: client.CodeNotFound},
	{operation: "GET /v1/kinds/{name}", path: "/v1/kinds/cart", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/kinds/{name}", path: "/v1/kinds/cart", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "PATCH /v1/kinds/{name}", path: "/v1/kinds/cart", body: `{"replicas":5}`, want: 400, code: client.CodeInvalid},
	{operation: "PATCH /v1/kinds/{name}", path: "/v1/kinds/nil", body: `{"replication_factor":5}`, want: 404, code: client.CodeNotFound},
	{operation: "PATCH /v1/kinds/{name}", path: "/v1/kinds/cart", body: `{"partitions":4}`, want: 400, code: client.CodeInvalid},
	{operation: "PATCH /v1/kinds/{name}", path: "/v1/kinds/cart", body: `{"accept_types":true}`, want: 409, code: client.CodeRefused},
	{operation: "PATCH /v1/kinds/{name}", path: "/v1/kinds/cart", body: `{"replication_factor":5}`, fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/splits/{name}", path: "/v1/splits/cart", body: `{"to":4,"partition":0}`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/splits/{name}", path: "/v1/splits/nil", body: `{}`, want: 404, code: client.CodeNotFound},
	{operation: "POST /v1/splits/{name}", path: "/v1/splits/cart", body: `{"partition":0}`, want: 409, code: client.CodeRefused},
	{operation: "POST /v1/splits/{name}", path: "/v1/splits/cart", body: `{}`, fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "POST /v1/splits/{name}", path: "/v1/splits/cart", body: `{}`, fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/repair/plan", path: "/v1/repair/plan?lost=2&lost=3", want: 200},
	{operation: "POST /v1/repair/plan", path: "/v1/repair/plan?lost=2&lost=3", body: "no backup", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/repair/plan", path: "/v1/repair/plan?lost=9", want: 409, code: client.CodeRefused},
	{operation: "POST /v1/repair", path: "/v1/repair?confirm_stopped&lost=2&lost=3", want: 200},
	{operation: "POST /v1/repair", path: "/v1/repair?lost=2&lost=3", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/repair", path: "/v1/repair?confirm_stopped&lost=2", want: 409, code: client.CodeRefused},
	{operation: "DELETE /v1/repair/set-aside", path: "/v1/repair/set-aside?lost=2&lost=3", want: 200},
	{operation: "DELETE /v1/repair/set-aside", path: "/v1/repair/set-aside?lost=two", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/repair/accept", want: 204},
	{operation: "POST /v1/repair/accept", fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "DELETE /v1/repair/set-aside", want: 409, code: client.CodeRefused},
	{operation: "DELETE /v1/kinds/{name}", path: "/v1/kinds/a%20b", want: 400, code: client.CodeInvalid},
	{operation: "DELETE /v1/kinds/{name}", path: "/v1/kinds/nil", want: 404, code: client.CodeNotFound},
	{operation: "DELETE /v1/kinds/{name}", path: "/v1/kinds/cart", want: 409, code: client.CodeRefused},
	{operation: "DELETE /v1/kinds/{name}", path: "/v1/kinds/unused", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "DELETE /v1/kinds/{name}", path: "/v1/kinds/unused", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "DELETE /v1/kinds/{name}", path: "/v1/kinds/unused", want: 204},

	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x"}`, want: 200},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x","value_base64":""}`, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x","revison":1}`, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: "{\"value\":\"\xff\"}", want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/", body: `{"value":"x"}`, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/%FF", body: `{"value":"x"}`, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x","revision":999}`, want: 412, code: client.CodeRevisionMismatch},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x"}`, header: map[string]string{"If-None-Match": "*"}, want: 412, code: client.CodeRevisionMismatch},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x"}`, header: map[string]string{"If-Match": `"999"`}, want: 412, code: client.CodeRevisionMismatch},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x"}`, header: map[string]string{"If-Match": `9`}, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x"}`, header: map[string]string{"If-None-Match": `"9"`}, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x","revision":1}`, header: map[string]string{"If-Match": `"1"`}, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"` + strings.Repeat("x", 64<<10+1) + `"}`, want: 413, code: client.CodeTooLarge},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `x`, header: map[string]string{"Content-Type": "text/plain"}, want: 415, code: client.CodeMediaType},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x"}`, fault: func(m any) any {
		if _, ok := m.(*consensus.Propose); ok {
			return &consensus.Failed{Code: consensus.CodeRefused, Message: "full", Reason: metadata.ReasonLimit}
		}
		return nil
	}, want: 422, code: client.CodeLimitExceeded},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x"}`, fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "PUT /v1/config/{key}", path: "/v1/config/a/b", body: `{"value":"x"}`, fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "GET /v1/config/{key}", path: "/v1/config/a/b", want: 200},
	{operation: "GET /v1/config/{key}", path: "/v1/config/a/b?stale", want: 200},
	{operation: "GET /v1/config/{key}", path: "/v1/config/a/b?stale=maybe", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/config/{key}", path: "/v1/config/nil", want: 404, code: client.CodeNotFound},
	{operation: "GET /v1/config/{key}", path: "/v1/config/a/b", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/config/{key}", path: "/v1/config/a/b", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/write", path: "/v1/write", body: `{"writes":[{"key":"nil","delete":{}},{"key":"nil","put":{"value":"","revision":1}}]}`, want: 200},
	{operation: "POST /v1/write", path: "/v1/write", body: `{"writes":[{}` + strings.Repeat(",{}", 32) + `]}`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/write", path: "/v1/write", body: strings.Repeat(" ", 388<<10+1), want: 413, code: client.CodeTooLarge},
	{operation: "POST /v1/write", path: "/v1/write", body: `x`, header: map[string]string{"Content-Type": "text/plain"}, want: 415, code: client.CodeMediaType},
	{operation: "GET /v1/read", path: "/v1/read?keys=a/b&keys=nil&keys=%FF", want: 200},
	{operation: "GET /v1/read", path: "/v1/read?keys=a" + strings.Repeat("&keys=a", 32), want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/read", path: "/v1/read?keys=a/b&keys=nil", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/read", path: "/v1/read?keys=a/b", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/config", path: "/v1/config?prefix=a/", want: 200},
	{operation: "GET /v1/config", path: "/v1/config?prefix=%FF", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/config", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/config", fault: muteChanges, want: 504, code: client.CodeTimeout},
	{operation: "DELETE /v1/config/{key}", path: "/v1/config/a/b?revision=x", want: 400, code: client.CodeInvalid},
	{operation: "DELETE /v1/config/{key}", path: "/v1/config/a/b?revision=999", want: 412, code: client.CodeRevisionMismatch},
	{operation: "DELETE /v1/config/{key}", path: "/v1/config/a/b", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "DELETE /v1/config/{key}", path: "/v1/config/a/b", fault: muteChanges, want: 504, code: client.CodeUnknownOutcome},
	{operation: "DELETE /v1/config/{key}", path: "/v1/config/a/b", want: 200},
	{operation: "DELETE /v1/config/{key}", path: "/v1/config/a/b", want: 200},

	{operation: "POST /v1/certificate", want: 200},
	{operation: "PUT /v1/certificate", body: `{"certificate":"AAAA"}`, want: 409, code: client.CodeRefused},
	{operation: "PUT /v1/certificate", body: `{"certificate":7}`, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/join/{id}", path: "/v1/join/abc", body: `{"bundle":"AAAA","lifetime_seconds":60}`, want: 204},
	{operation: "PUT /v1/join/{id}", path: "/v1/join/abc", body: `{"bundle":"","lifetime_seconds":60}`, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/join/{id}", path: "/v1/join/abc", body: `{"bundle":"AAAA","lifetime_seconds":90000}`, want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/join/{id}", path: "/v1/join/abc", want: 200},
	{operation: "POST /v1/join/{id}", path: "/v1/join/abc", want: 404, code: client.CodeNotFound},

	{operation: "GET /v1/events", path: "/v1/events?follow=false&tail=9", want: 200},
	{operation: "GET /v1/events", path: "/v1/events?follow=perhaps", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/events", path: "/v1/events?tail=-1", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/events", path: "/v1/events?after=yesterday", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/watch", path: "/v1/watch?follow=false", want: 200},
	{operation: "GET /v1/watch", path: "/v1/watch?follow=false&key=nil", want: 200},
	{operation: "GET /v1/watch", path: "/v1/watch?key=a&prefix=b", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/watch", path: "/v1/watch?key=%FF", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/watch", header: map[string]string{"Last-Event-ID": "x"}, want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/watch", fault: closing, want: 503, code: client.CodeShuttingDown},
	{operation: "GET /v1/watch", fault: muteChanges, want: 504, code: client.CodeTimeout},

	{operation: "GET /v1/raft", want: 200},
	{operation: "GET /v1/raft", fault: mute, want: 503, code: client.CodeUnavailable},
	{operation: "GET /v1/raft/{group}", path: "/v1/raft/meta", want: 200},
	{operation: "GET /v1/raft/{group}", path: "/v1/raft/meta", fault: leading, want: 200},
	{operation: "GET /v1/raft/{group}", path: "/v1/raft/nil", want: 404, code: client.CodeNotFound},
	{operation: "GET /v1/raft/{group}", path: "/v1/raft/meta", fault: mute, want: 503, code: client.CodeUnavailable},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=demote&node=1", want: 200},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=demote&node=1&replica=10", want: 200},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=demote&node=1&replica=11", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=promote&node=1", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=add-learner&node=4", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=exile&node=1", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=remove&node=0", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/nil/members?change=demote&node=1", want: 404, code: client.CodeNotFound},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=demote&node=1", fault: halted, want: 503, code: client.CodeHalted},
	{operation: "POST /v1/raft/{group}/members", path: "/v1/raft/meta/members?change=demote&node=1", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/raft/{group}/transfer", path: "/v1/raft/meta/transfer", want: 200},
	{operation: "POST /v1/raft/{group}/transfer", path: "/v1/raft/meta/transfer?to=2", want: 200},
	{operation: "POST /v1/raft/{group}/transfer", path: "/v1/raft/meta/transfer?to=3", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/raft/{group}/transfer", path: "/v1/raft/meta/transfer?to=two", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/raft/{group}/transfer", path: "/v1/raft/nil/transfer", want: 404, code: client.CodeNotFound},
	{operation: "POST /v1/raft/{group}/transfer", path: "/v1/raft/meta/transfer", fault: halted, want: 503, code: client.CodeHalted},
	{operation: "POST /v1/raft/{group}/transfer", path: "/v1/raft/meta/transfer", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/raft/{group}/snapshot", path: "/v1/raft/meta/snapshot", want: 200},
	{operation: "POST /v1/raft/{group}/snapshot", path: "/v1/raft/nil/snapshot", want: 404, code: client.CodeNotFound},
	{operation: "POST /v1/raft/{group}/snapshot", path: "/v1/raft/meta/snapshot", fault: halted, want: 503, code: client.CodeHalted},
	{operation: "POST /v1/raft/{group}/snapshot", path: "/v1/raft/meta/snapshot", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/log/level", want: 200},
	{operation: "PUT /v1/log/level", body: `{"level":"warn"}`, want: 200},
	{operation: "PUT /v1/log/level", body: `{"level":"loud"}`, want: 400, code: client.CodeInvalid},
	{operation: "PUT /v1/log/level", body: `{"level":"warn"}`, header: map[string]string{"Content-Type": "text/plain"}, want: 415, code: client.CodeMediaType},
	{operation: "POST /v1/performance", want: 200},
	{operation: "POST /v1/performance", fault: mute, want: 503, code: client.CodeUnavailable},
	{operation: "GET /debug/bundle", want: 200},
	{operation: "GET /v1/wipe", want: 200},
	{operation: "GET /v1/wipe", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/wipe", want: 200},
	{operation: "POST /v1/wipe", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/backup/renew", want: 409, code: client.CodeRefused},
	{operation: "POST /v1/backup/renew", path: "/v1/backup/renew?unencrypted=perhaps", want: 400, code: client.CodeInvalid},
	{operation: "POST /v1/backup/renew", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/backup/keys", want: 200},
	{operation: "GET /v1/backup/keys", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/backup/accept", want: 409, code: client.CodeRefused},
	{operation: "POST /v1/backup/accept", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/backup/expire", want: 409, code: client.CodeRefused},
	{operation: "POST /v1/backup/expire", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/archive", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/archive/resume", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "POST /v1/archive/adopt", fault: mute, want: 504, code: client.CodeTimeout},
	{operation: "GET /v1/backup", fault: snapshotted, want: 200},
	{operation: "GET /v1/backup", path: "/v1/backup?partial=perhaps", want: 400, code: client.CodeInvalid},
	{operation: "GET /v1/backup", fault: halted, want: 503, code: client.CodeHalted},
	{operation: "GET /v1/backup", fault: mute, want: 504, code: client.CodeTimeout},
}

func init() { // the routes of a member fail alike
	for _, operation := range []string{"DELETE /v1/members/{node}", "GET /v1/members/{node}/drain", "PUT /v1/members/{node}/drain", "DELETE /v1/members/{node}/drain"} {
		_, path, _ := strings.Cut(operation, " ")
		of := func(node string) string { return strings.Replace(path, "{node}", node, 1) }
		exchanges = append(exchanges, exchange{operation: operation, path: of("two"), want: 400, code: client.CodeInvalid},
			exchange{operation: operation, path: of("9"), want: 404, code: client.CodeNotFound},
			exchange{operation: operation, path: of("2"), fault: closing, want: 503, code: client.CodeShuttingDown},
			exchange{operation: operation, path: of("2"), fault: muteChanges, want: 504, code: client.CodeTimeout})
	}
}

func TestServerMatchesOpenAPI(t *testing.T) {
	document := loadSpec(t)
	operations := document.operations()
	var served []string
	for _, r := range newWorld(t).server.Routes() {
		served = append(served, strings.ReplaceAll(r, "...", ""))
	}
	slices.Sort(served)
	if documented := slices.Sorted(maps.Keys(operations)); !slices.Equal(served, documented) {
		t.Fatalf("served:\n%s\ndocumented:\n%s", strings.Join(served, "\n"), strings.Join(documented, "\n"))
	}

	seen := map[string]bool{}
	judge := func(operation string, base string, r request, want int, code client.Code) {
		t.Helper()
		res, body := r.do(t, base)
		label := fmt.Sprintf("%s %s %.80s", r.method, r.path, r.body)
		seen[fmt.Sprint(operation, " ", res.StatusCode)] = true
		if err := document.answer(operations[operation], res.StatusCode, body); err != nil {
			t.Errorf("%s: %v", label, err)
		}
		var failure client.Error
		if code != "" && json.Unmarshal([]byte(body), &failure) != nil || failure.Code != code || res.StatusCode != want {
			t.Errorf("%s: status %d, want %d with code %q: %s", label, res.StatusCode, want, code, body)
		}
	}

	w := newWorld(t)
	for _, e := range []client.Event{{Type: client.EventNodeReady, Node: 1}, {Type: client.EventMoveStarted, Kind: "cart", Partition: new(uint32), Replicas: []uint64{1}, Reason: "r"}} {
		w.cfg.History.Record(e)
	}
	w.setUp(t, newKind("cart"))
	w.setUp(t, newKind("unused"))
	w.setUp(t, &metadata.UpdateNode{NodeId: 1, Generation: 1, Kinds: &metadata.KindNames{Names: []string{"cart"}}})
	w.setUp(t, &metadata.RegisterNode{Node: &metadata.Node{NodeId: 4, Replica: 40, Address: "node4:9093", Weight: 1, Generation: 1, FeatureLevel: 2}})
	repairs := repair.Config{Self: raftactor.Peer{NodeID: 1, Replica: 10}, Store: w.cfg.Store, Meta: w.cfg.PIDs.Meta}
	if _, err := w.system.Root.SpawnNamed(repair.Props(repairs), repair.Name); err != nil {
		t.Fatal(err)
	}
	hasty := w.cfg // for what ends by its time; the others have as long as they need
	hasty.RequestTimeout = 600 * time.Millisecond
	server, err := admin.New(hasty)
	if err != nil {
		t.Fatal(err)
	}
	hastyURL := serve(t, server.Handler())
	for _, e := range exchanges {
		method, path, _ := strings.Cut(e.operation, " ")
		if e.path != "" {
			path = e.path
		}
		base := w.url
		if e.want == http.StatusGatewayTimeout || e.code == client.CodeUnavailable {
			if await.Quick() { // each of these waits for the timeout
				continue
			}
			base = hastyURL
		}
		w.on(e.fault)
		judge(e.operation, base, request{method: method, path: path, body: e.body, header: e.header}, e.want, e.code)
	}
	w.on(nil)
	judge("PATCH /v1/kinds/{name}", w.url, request{method: "PATCH", path: "/v1/kinds/cart", body: `{"replication_factor":5}`}, 200, "")
	judge("PATCH /v1/kinds/{name}", w.url, request{method: "PATCH", path: "/v1/kinds/cart", body: `{"replication_factor":99}`}, 400, client.CodeInvalid)
	judge("POST /v1/splits/{name}", w.url, request{method: "POST", path: "/v1/splits/cart", body: `{"to":64}`}, 200, "")
	judge("PUT /v1/certificate", w.url, request{method: "PUT", path: "/v1/certificate", body: w.signedCertificate(t)}, 200, "")
	w.setUp(t, &metadata.SetConfig{Key: "cluster$backup/schedule", Value: fmt.Appendf(nil, `{"cluster":%q,"series":"s","ticket":1,"logs":{"outlived":1}}`, w.cfg.Self.ClusterID())})
	judge("POST /v1/backup/renew", w.url, request{method: "POST", path: "/v1/backup/renew"}, 204, "")
	judge("POST /v1/backup/accept", w.url, request{method: "POST", path: "/v1/backup/accept"}, 204, "")
	judge("POST /v1/backup/expire", w.url, request{method: "POST", path: "/v1/backup/expire"}, 204, "")
	oneGroup := newWorld(t, func(c *admin.Config) { c.PIDs.Meta = c.System.NewLocalPID(actors.RaftName("counter")) })
	judge("GET /v1/archive", oneGroup.url, request{method: "GET", path: "/v1/archive"}, 409, client.CodeRefused)
	draining := newWorld(t)
	for _, id := range []uint64{1, 2} {
		draining.setUp(t, &metadata.UpdateNode{NodeId: id, Generation: 1, Drain: new(true)})
	}
	judge("PUT /v1/members/{node}/drain", draining.url, request{method: "PUT", path: "/v1/members/3/drain"}, 409, client.CodeRefused)
	judge("POST /v1/certificate", newWorld(t, func(c *admin.Config) { c.Renewer = nil }).url, request{method: "POST", path: "/v1/certificate"}, 409, client.CodeRefused)
	w.mu.Lock()
	w.live, w.ready[1] = errors.New("the store does not answer"), client.Condition{Name: "caught_up", Detail: "9 behind"}
	w.sick = errors.New("a collector failed")
	w.mu.Unlock()
	judge("GET /livez", w.url, request{method: "GET", path: "/livez"}, 503, client.CodeNotLive)
	judge("GET /readyz", w.url, request{method: "GET", path: "/readyz?verbose"}, 503, client.CodeNotReady)
	judge("GET /metrics", w.url, request{method: "GET", path: "/metrics"}, 500, client.CodeInternal)

	embedded := newWorld(t, func(c *admin.Config) { c.Program.LogLevel = nil })
	judge("GET /v1/log/level", embedded.url, request{method: "GET", path: "/v1/log/level"}, 404, client.CodeNotFound)
	judge("PUT /v1/log/level", embedded.url, request{method: "PUT", path: "/v1/log/level"}, 404, client.CodeNotFound)

	exchangeWithKinds(t, judge)
	exchangeWhileServicesWait(t, judge)
	exchangeWithShop(t, judge)
	exchangeCoordination(t, judge)
	exchangeWithLimits(t, judge)
	exchangeWithLedger(t, judge)
	exchangeWithTopics(t, judge)
	exchangeWithLogs(t, judge)
	exchangeWithRecords(t, judge)
	exchangeWithConsumers(t, judge)
	exchangeWithKafkaGroups(t, judge)
	exchangeWithQueues(t, judge)
	exchangeWithArchive(t, judge)
	exchangePartialWrites(t, judge)
	exchangeUnderDev(t, judge)
	exchangeWithUsers(t, judge)
	locked := newWorld(t, withTokens(t, "s3cret"))
	full := newWorld(t, func(c *admin.Config) { c.MaxRequests = 1 })
	release := full.occupy(t)
	for operation := range operations {
		method, path, _ := strings.Cut(operation, " ")
		if strings.Count(path, "/") > 1 { // not the probes
			judge(operation, w.url, request{method: method, path: path + "?dry_run=true"}, 400, client.CodeInvalid)
		}
		if operation != "POST /v1/join/{id}" { // a new machine has no token yet
			judge(operation, locked.url, request{method: method, path: path}, 401, client.CodeUnauthorized)
		}
		judge(operation, w.url, request{method: method, path: path, host: "evil.example"}, 403, client.CodeForbidden)
		if operation == postRelayed+"calls" || operation == postRelayed+"events" { // see exchangeWhileServicesWait
			continue
		}
		if operation == "POST /v1/write" { // its writes take the slots: see TestSharedWriteCountsAsARequest
			draining := newWorld(t)
			must(0, draining.server.Drain(t.Context()))(t)
			judge(operation, draining.url, request{method: method, path: path}, 503, client.CodeShuttingDown)
			continue
		}
		refusal := client.CodeBusy
		if strings.HasSuffix(path, "/keepalive") { // they have slots of their own, and this server has no leases
			refusal = client.CodeUnavailable
		}
		judge(operation, full.url, request{method: method, path: path}, 503, refusal)
	}
	release()

	for operation, op := range operations {
		for status := range op["responses"].(object) {
			// Events of kinds need real partitions: TestHTTPEvents in package node and the tests of package client have these answers.
			streamed := strings.Contains(operation, " /v1/kinds/") && strings.HasSuffix(operation, "/events") && (status == "200" || status == "410")
			if !seen[operation+" "+status] && !streamed && !await.Quick() {
				t.Errorf("%s never answered with the documented status %s", operation, status)
			}
		}
	}
}
