package cli_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestCommandsShowAndSteerRuns(t *testing.T) {
	var open atomic.Bool
	post, note := ringactor.DefineActivity[string, string]("Post"), workflow.DefineSignal[string]("Note")
	flow := workflow.Define("letter", func(w *workflow.Run, _ int) (string, error) {
		w.SetAttribute("to", "1"+w.ID())
		text, err := note.Receive(w, 0)
		if err != nil {
			return "", err
		}
		return workflow.Do(w, post, text).Get()
	}, workflow.Signals(note))
	shop := shoptest.StartWithKind(t, flow.With(ringactor.Replicas(1), ringactor.History(10, time.Hour), post.Implement(func(_ context.Context, _, text string) (string, error) {
		if !open.Load() {
			return "", ringactor.Refuse("closed", "not \x1b[1mtoday")
		}
		return text, nil
	})))
	expect := commandsFor(t, shop)
	for _, id := range []string{"a", "b", "c"} {
		shop.Until("the run starts", func() bool {
			_, err := flow.Start(t.Context(), shop.Node, id, 0)
			return err == nil
		})
	}
	ends := func(id string, want error) {
		t.Helper()
		if _, err := flow.Run(shop.Node, id).Result(t.Context()); !errors.Is(err, want) {
			t.Fatalf("run %s ends with %v, want %v", id, err, want)
		}
	}
	expect("runs list letter --limit 2", 0, "running", "more runs follow")
	expect("runs signal letter a Note hello", 2, "no JSON")
	expect("runs signal letter a Note 5", 2, "no JSON of Note")
	expect(`runs signal letter a Note "hello"`, 0, "has the signal")
	ends("a", &workflow.Error{Reason: "closed"})
	if _, err := shop.Admin.Call(t.Context(), client.Call{Kind: "letter", Key: "a", Message: "Result"}); !errors.Is(err, ringactor.Refuse("closed", "")) || errors.Is(err, ringactor.Refuse("open", "")) {
		t.Errorf("a client gets %#v, which must match only a refusal with its reason", err)
	}
	expect("runs show letter a", 0, `run "a" is failed`, "go.Post", `closed: not \u001b[1mtoday`)
	expect("kinds history letter a", 0, `"value":"hello"`)
	open.Store(true)
	expect("runs retry letter a", 0)
	ends("a", nil)
	expect("runs show letter a -o json", 0, `"phase": "completed"`, `"retries": 1`, `"result": "\"hello\""`)
	expect("runs cancel letter b", 0)
	ends("b", workflow.ErrCancelled)
	expect("runs kill letter c", 0)
	if out, _, _ := run(t, "runs", "list", "letter", "--phase", "killed"); strings.Count(out, "\n") != 2 || !strings.Contains(out, "\nc ") {
		t.Errorf("the killed runs are:\n%s", out)
	}
	for flags, want := range map[string]string{
		"--attribute to=1b": "b", "--attribute to=1b --phase killed": "", "--attribute to=1b --attribute to=1a": "", "--phase cancelled --since 1h": "b",
		"--before 1h": "", "--since 2999-01-01T00:00:00Z": "", "--oldest-first --limit 2": "ab", "b": "b", "b --before 1h": "",
	} {
		out, _, exit := run(t, strings.Fields("runs list letter "+flags)...)
		if got := strings.Join(regexp.MustCompile(`(?m)^[a-c]\b`).FindAllString(out, -1), ""); got != want || exit != 0 {
			t.Errorf("%s: want the runs %q:\n%s", flags, want, out)
		}
	}
	expect("runs show letter a", 0, "to=1a")
	expect("runs list order", 3, "no workflow")
	expect("runs list letter --attribute to", 2, "want NAME=VALUE")
	expect("runs list letter --since yesterday", 2, "such as 2h")
	expect("runs list letter --phase dead", 2, "want one of")
	expect("runs show letter d", 3, `has no run "d"`)
	expect(`runs start letter d "text"`, 2, "no JSON of Start")
	expect("runs start letter d 1", 0, "has started")
	expect("runs start letter d 1", 0, "so nothing was started")
	expect("runs start letter d 2", 4, "another input")
	expect(`kinds call letter d Note "bye" --request-id 1`, 0, "{}")
	expect("runs start letter d 1 --wait 1m", 0, `"bye"`)

	// The workflow isn't exposed, so only the role admin can do all that.
	caller, _ := client.New(client.Config{Addresses: []string{shop.AdminAddress()}, Token: shoptest.CallerToken})
	defer caller.Close()
	if _, err := caller.Call(t.Context(), client.Call{Kind: "letter", Key: "a", Message: "Status"}); !errors.Is(err, client.CodeNotFound) {
		t.Errorf("a caller gets %v", err)
	}
	public := httptest.NewRecorder()
	ringactor.Handler(shop.Node, flow.Kind).ServeHTTP(public, httptest.NewRequest(http.MethodPost, "/v1/kinds/letter/keys/a/Status", strings.NewReader("{}")))
	if public.Code != http.StatusNotFound {
		t.Errorf("the app's own server answers %d", public.Code)
	}

	var export strings.Builder
	_, err := flow.Start(t.Context(), shop.Node, "open", 0)
	if _, failure := shop.Admin.Durable("letter").Export(t.Context(), &export, "open"); errors.Join(err, failure) != nil {
		t.Fatal(err, failure)
	}
	copied := strings.NewReader(strings.Replace(export.String(), `"open"`, `"copy"`, 1))
	if _, err := shop.Admin.Durable("letter").Import(t.Context(), copied, client.ImportOptions{}); err == nil || !strings.Contains(err.Error(), "restore a backup") {
		t.Errorf("the import of an open run: %v", err)
	}
}

func TestCommandListsTheSkipsOfASchedule(t *testing.T) {
	trips := shoptest.StartTrips(t)
	expect := commandsFor(t, trips.Shop)
	trips.Until("the schedule is set", func() bool { return trips.Flow.Schedule(t.Context(), trips.Node, "yearly", "@yearly", 0) == nil })
	expect("schedules show trip yearly", 0, "none")
	expect("schedules show trip yearly -o json", 0, `"skips": []`)
	expect("schedules show trip year", 3)
	expect("schedules show trip parked", 3, `no schedule "parked"`)
	expect("schedules show trip nightly", 0, "2026-03-01T02:00:00Z", "2026-03-03T02:00:00Z", " 3 ", "missed")
	if skips, err := trips.Flow.Skips(t.Context(), trips.Node, "nightly"); err != nil || len(skips) != 1 || skips[0].Count != 3 {
		t.Errorf("the skips are %v: %v", skips, err)
	}
}

func TestCommandsSayWhatHasBecomeOfARun(t *testing.T) {
	await.Medium(t)
	const fault = `the bank says <b>no</b>\u001b[2J\u202e`
	trips := shoptest.StartTrips(t)
	t.Run("cancelled", func(t *testing.T) {
		expect := commandsFor(t, trips.Shop)
		expect("runs cancel trip stubborn", 0, "is asked to end", "goes on", "runs kill trip ID")
		expect("runs cancel trip stubborn", 0, "had already been asked", "goes on")
		expect("runs list trip --phase running", 0, "asked to end", "unread signals")
		expect("runs show trip stubborn", 0, "Wave (1)", "goes on", "exists already", `succeeded later: "booked"`)
		expect("runs show trip stubborn -o json", 0, `"cancelled": true`, `"Wave": 1`, `"child_exists"`, `"late_result"`, `"notes"`)
		expect("runs kill trip stubborn", 0, "has ended", "Wave (1)")
	})
	t.Run("ended", func(t *testing.T) {
		expect := commandsFor(t, trips.Shop)
		expect("runs cancel trip <b>leg", 0, "had already ended as completed")
		expect("runs kill trip <b>leg", 0, "had already ended as completed")
		expect("runs kill trip <b>leg -o json", 0, `"phase":"completed"`)
		expect("runs retry trip <b>leg", 4, "can be retried")
		expect("runs cancel trip none", 3, "has no run")
	})
	t.Run("parked", func(t *testing.T) {
		expect := commandsFor(t, trips.Shop)
		expect("runs retry trip parked", 0, "but is parked", fault)
		expect("runs cancel trip parked", 0, "but is parked", fault, "runs kill trip ID")
	})
	t.Run("failing", func(t *testing.T) {
		expect := commandsFor(t, trips.Shop)
		expect("runs show trip failing", 0, "open; attempt 1 failed", fault)
		expect("runs show trip failing -o json", 0, `"attempts": 1`, `"last_error"`)
	})
	t.Run("compensation", func(t *testing.T) {
		expect := commandsFor(t, trips.Shop)
		expect("runs show trip unpaid", 0, "closed: "+fault, "Retry repeats it, and Kill gives it up")
		expect("runs list trip --phase failed", 0, "a compensation has failed")
		expect("runs list trip --phase failed -o json", 0, `"compensation_error"`)
		expect("runs kill trip hopeless", 0, "compensation is given up")
		expect("runs list trip hopeless", 0, "given up")
		trips.Refunds.Store(true)
		expect("runs retry trip unpaid", 0, "tried again")
		_, _ = trips.Flow.Run(trips.Node, "unpaid").Result(t.Context())
		expect("runs show trip unpaid", 0, `"booked"; taken 2 times`)
	})
}
