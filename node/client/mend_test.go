//go:build long

package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestRewindsAreGuardedAuditedAndCounted(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int64
	weigh := ringactor.DefineActivity[int, int64]("WeighLetter")
	flow := workflow.Define("letter", func(w *workflow.Run, in int) (int64, error) { return workflow.Do(w, weigh, in).Get() }, workflow.ExposeOnly("Result", "Status", "_Rewind"))
	kind := flow.With(ringactor.Replicas(1), weigh.Implement(func(context.Context, string, int) (int64, error) { return attempts.Add(1), nil }))
	s, ctx := service{shop: shoptest.StartWithKind(t, kind)}, t.Context()
	admin, caller := s.shop.Admin, s.client(t, shoptest.CallerToken)
	mend := client.Mend{Action: client.MendRewind, Rewind: client.Rewind{To: "WeighLetter", Step: new(0), ID: "new"}}
	s.shop.Until("the kind has its feature level", func() bool { return errorOf(admin.PreviewMend(ctx, "letter", "a", mend)) == nil })
	run := flow.Run(ringactor.Via(caller), "a")
	expect := func(want int64, err error) {
		t.Helper()
		if got, failure := run.Result(ctx); got != want || err != nil {
			t.Fatalf("the result is %d, want %d: %v", got, want, errors.Join(err, failure))
		}
	}
	expect(1, errorOf(flow.Start(ctx, s.shop.Node, "a", 0)))
	failsByName(t, errorOf(caller.PreviewMend(ctx, "letter", "a", mend)), client.CodeNotFound, "_Plan")
	failsByName(t, errorOf(caller.ApplyMend(ctx, "letter", "a", mend, "p", "")), client.CodeNotFound, "_Apply__Rewind")
	if _, err := s.client(t, shoptest.SupportToken).Rewind(ctx, "letter", "a", mend.Rewind); !errors.Is(err, client.CodeForbidden) {
		t.Errorf("with a token that may only read: %v", err)
	}
	expect(1, errorOf(caller.PreviewRewind(ctx, "letter", "a", mend.Rewind)))
	expect(2, errorOf(caller.Rewind(ctx, "letter", "a", mend.Rewind)))
	expect(3, errorOf(run.Rewind(ctx, workflow.Rewind{To: "WeighLetter", ID: workflow.SameID})))

	preview, err := admin.PreviewMend(ctx, "letter", "a", mend)
	expect(3, err)
	for _, c := range []struct{ plan, want string }{{"p", "false"}, {"p", "true"}, {"q", "falsechanged"}} {
		result, err := admin.ApplyMend(ctx, "letter", "a", mend, c.plan, preview.Guard)
		expect(4, err)
		if fmt.Sprint(result.Repeated, result.Reason) != c.want {
			t.Errorf("the plan %s: got %+v, want %s", c.plan, result, c.want)
		}
	}
	status, err := run.Status(ctx)
	if notes := fmt.Sprint(status.Notes); strings.Count(notes, "rewound by app at") != 2 || !strings.Contains(notes, "rewound by alice with the plan p") {
		t.Errorf("the notes are %s: %v", notes, err)
	}
	s.shop.Until("the rewinds are audited and counted", func() bool {
		audit, _ := os.ReadFile(s.shop.AuditFile)
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/metrics", nil)
		r.Header.Set("Authorization", "Bearer "+shoptest.AdminToken)
		s.proxy().ServeHTTP(w, r)
		return strings.Contains(string(audit), "/keys/a/_Rewind") && strings.Contains(string(audit), "/keys/a/_Apply__Rewind") &&
			strings.Contains(w.Body.String(), `rivven_workflow_runs_rewound_total{kind="letter"} 3`)
	})
}
