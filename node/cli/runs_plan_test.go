package cli_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// parcels is a workflow whose runs locate a depot, and then wait for the signal Done. They never read the signal Note.
type parcels struct {
	*shoptest.Shop
	flow     *workflow.Workflow[bool, bool]
	isBroken *atomic.Bool

	t      *testing.T
	expect func(line string, wantExit int, parts ...string)
}

func TestCommandsMendRuns(t *testing.T) {
	p := parcels{isBroken: new(atomic.Bool)}
	locate, apologize := ringactor.DefineActivity[int, int]("Locate"), ringactor.DefineActivity[int, int]("Apologize")
	done := workflow.DefineSignal[bool]("Done")
	p.flow = workflow.Define("parcel", func(w *workflow.Run, apologizes bool) (bool, error) {
		if _, err := workflow.Do(w, locate, 0).Get(); err != nil {
			if apologizes {
				_, _ = workflow.Do(w, apologize, 0).Get()
			}
			return false, err
		}
		w.SetAttribute("located", "yes")
		return done.Receive(w, 0)
	}, workflow.Signals(done, workflow.DefineSignal[int]("Note")))
	p.Shop = shoptest.StartWithKind(t, p.flow.With(ringactor.Replicas(1),
		apologize.Implement(func(context.Context, string, int) (int, error) { return 0, nil }),
		locate.Implement(func(context.Context, string, int) (int, error) {
			if p.isBroken.Load() {
				return 0, ringactor.Refuse("no_depot", "no depot")
			}
			return 1, nil
		})))
	p.Until("the new cluster has its feature level", func() bool {
		_, err := p.Admin.PreviewMend(t.Context(), "parcel", "none", client.Mend{Action: client.MendKill})
		return err == nil
	})
	for name, test := range map[string]func(parcels){
		"rewind one run":          parcels.rewindOne,
		"retry and rewind":        parcels.retryAndRewind,
		"signal, cancel and kill": parcels.signalCancelAndKill,
		"bad arguments":           parcels.badArguments,
		"bad plans":               parcels.badPlans,
		"replaced runs":           parcels.replaced,
		"pipe":                    parcels.pipe,
		"faults":                  parcels.faults,
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			p.t, p.expect = t, commandsFor(t, p.Shop)
			test(p)
		})
	}
}

// start returns when the runs have failed or wait. A run apologizes for its failure if its id contains "sorry".
func (p parcels) start(ids ...string) {
	for _, id := range ids {
		p.Until("the run starts", func() bool {
			_, err := p.flow.Start(p.t.Context(), p.Node, id, strings.Contains(id, "sorry"))
			return err == nil
		})
		p.settle(id)
	}
}

func (p parcels) startFailed(ids ...string) {
	p.isBroken.Store(true)
	defer p.isBroken.Store(false)
	p.start(ids...)
}

func (p parcels) settle(id string) (status workflow.Status) {
	p.Until("the run waits or has ended", func() bool {
		var err error
		status, err = p.flow.Run(p.Node, id).Status(p.t.Context())
		return err == nil && (status.Phase != workflow.Running || status.Attributes["located"] != "")
	})
	return status
}

func (p parcels) wantRuns(phase workflow.Phase, notes int, ids ...string) {
	p.t.Helper()
	for _, id := range ids {
		if status := p.settle(id); status.Phase != phase || status.Unread["Note"] != notes {
			p.t.Errorf("run %q is %s with the signals %v, want %s with %d notes", id, status.Phase, status.Unread, phase, notes)
		}
	}
}

// edit copies the file "plan" to "edited", and replaces pairs of texts.
func (p parcels) edit(oldAndNew ...string) {
	text, err := os.ReadFile("plan")
	if err == nil {
		err = os.WriteFile("edited", []byte(strings.NewReplacer(oldAndNew...).Replace(string(text))), 0o600)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

// proxy returns the address of a server that may pass its requests on to the node.
func (p parcels) proxy(handle func(w http.ResponseWriter, r *http.Request, node http.Handler)) string {
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: p.AdminAddress()})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handle(w, r, node)
	}))
	p.t.Cleanup(server.Close)
	return server.URL
}

func (p parcels) rewindOne() {
	const rewind = "runs rewind parcel a-sorry --to Locate"
	p.startFailed("a-sorry")
	p.expect(rewind, 4, "Apologize")
	p.expect(rewind+" --may-repeat Apologize --check", 0, "would be rewound", "step 0", "new id", "Apologize (1 step)")
	p.expect(rewind+" --may-repeat Apologize --lifetime 1", 4)
	p.expect(rewind+" --may-repeat Apologize --step 1", 4)
	p.wantRuns(workflow.Failed, 0, "a-sorry")
	p.expect(rewind+" --may-repeat Apologize --step 0", 0, "is rewound")
	p.wantRuns(workflow.Running, 0, "a-sorry")
	p.expect("runs show parcel a-sorry", 0, "rewound")
	p.expect(rewind, 4)
	p.expect(rewind+" --activity-id same -o json", 0, `"outcome": "succeeded"`, `"keeps_id": true`)
	p.expect("runs rewind parcel none --to Locate", 3)
}

func (p parcels) retryAndRewind() {
	p.startFailed("b-plain", "b-sorry1", "b-sorry2", "b-sorry3")
	p.expect("runs retry parcel --prefix b- --plan retry", 0, "\n3 ", "left out (not_retryable)", "would retry 1 run, and leaves out 3")
	p.expect("runs rewind parcel --prefix b- --to Locate --plan unnamed", 0, "Apologize", "would rewind 1 run, and leaves out 3")
	p.expect("runs rewind parcel --prefix b- --phase failed --since 1h --to Locate --may-repeat Apologize --plan plan", 0, "would rewind 4 runs")
	p.wantRuns(workflow.Failed, 0, "b-plain", "b-sorry1")

	p.expect("runs apply retry", 0, "1 applied", "3 left out")
	p.edit(`{"run":"b-sorry3"`, `#{"run":"b-sorry3"`, "\n", "\r\n", `{"format"`, "\ufeff"+`{"format"`)
	p.expect("runs apply edited", 4, `run "b-plain" no longer fits (changed)`, "2 applied", "1 no longer fit", "1 left out")
	p.wantRuns(workflow.Running, 0, "b-plain", "b-sorry1", "b-sorry2")
	p.wantRuns(workflow.Failed, 0, "b-sorry3")
	p.expect("runs apply plan -o json", 4, `{"run":"b-plain","reason":"changed"`, `{"applied":1,"already_applied":2,"no_longer_fit":1,`)
}

func (p parcels) signalCancelAndKill() {
	const odd = "c-3/\x1b[2J\n"
	p.start("c-1", "c-2", odd)
	p.expect("runs signal parcel Note 7 --prefix c- --attribute located=yes --plan signal", 0, "would signal 3 runs")
	p.expect("runs apply signal", 0, "3 applied")
	p.expect("runs apply signal", 0, "0 applied, 3 already applied")
	p.wantRuns(workflow.Running, 1, "c-1", "c-2", odd)

	p.expect("runs kill parcel --prefix c- --plan kill", 0, "would kill 3 runs")
	p.expect("runs kill parcel --prefix c- --limit 2 --plan two", 0, "would kill 2 runs", "more runs match")
	p.expect("runs cancel parcel --prefix c-3 --plan cancel", 0, `c-3/\u001b[2J\u000a`, "would cancel 1 run")
	p.expect("runs apply cancel", 0, "1 applied")
	p.expect("runs apply kill", 4, `run "c-3/\x1b[2J\n" no longer fits`, "2 applied")
	p.wantRuns(workflow.Cancelled, 1, odd)
	p.wantRuns(workflow.Killed, 1, "c-1", "c-2")

	p.expect("runs kill parcel --before 1h --plan empty", 0, "no run matches")
	p.expect("runs apply empty", 0, "0 applied")
}

func (p parcels) badArguments() {
	p.start("d-1")
	for line, want := range map[string]string{
		"kill parcel":                                     "accepts 2 arg(s), received 1",
		"kill parcel d-1 --phase parked":                  "needs --plan",
		"kill parcel d-1 --plan plan":                     "takes no ID",
		"kill parcel --plan=":                             "--plan is empty",
		"kill parcel --prefix= --plan plan":               "--prefix is empty",
		"kill parcel --phase dead --plan plan":            "want one of",
		"kill parcel --plan .":                            "exists already",
		"signal parcel d-1 Note --plan plan":              "WORKFLOW SIGNAL [JSON]",
		"signal parcel Note 1 --or-start 1 --plan plan":   "is for one run",
		"signal parcel Missing --plan plan":               "Missing",
		"signal parcel Note true --plan plan":             "Note",
		"rewind parcel d-1":                               `"to" not set`,
		"rewind parcel d-1 --to Locate --activity-id old": "want same or new",
		"apply plan --rate 0":                             "--rate is 0",
		"apply plan":                                      "nothing has changed",
	} {
		p.expect("runs "+line, 2, want)
	}
	p.expect("runs kill order --plan plan", 3, "no workflow")
	if left, _ := os.ReadDir("."); len(left) > 0 {
		p.t.Errorf("%v is left", left)
	}
	p.wantRuns(workflow.Running, 0, "d-1")
}

func (p parcels) badPlans() {
	p.start("e-1", "e-2")
	p.expect("runs cancel parcel --prefix e- --plan plan", 0)
	p.edit(`"cancel"`, `"kill"`)
	p.expect("runs apply edited", 2, "checksum")
	p.edit(`{"sha256"`, "# ")
	p.expect("runs apply edited", 2, "cut off")
	restored := p.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/v1/config" {
			reply(w, 200, client.ConfigList{Cluster: "restored"})
			return
		}
		node.ServeHTTP(w, r)
	})
	p.expect("runs apply plan --server "+restored, 2, `this is "restored"`)
	p.expect("runs apply plan --server "+p.AdminAddress()+","+restored, 2, "two clusters")
	p.t.Setenv("RIVVEN_TOKEN", shoptest.SupportToken)
	p.expect("runs apply plan", 7, "2 remaining")
	p.wantRuns(workflow.Running, 0, "e-1", "e-2")
}

// replaced lets a new run take an id: after one plan is made, and between the list and the preview of another.
func (p parcels) replaced() {
	p.start("h-1")
	p.expect("runs kill parcel --prefix h- --plan plan", 0, "would kill 1 run")
	before := p.settle("h-1").Started.Add(time.Millisecond).Format(time.RFC3339Nano)
	replacing := p.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost {
			killErr := p.flow.Run(p.Node, "h-1").Kill(r.Context())
			if _, err := p.flow.Using(workflow.ReuseID()).Start(r.Context(), p.Node, "h-1", false); err != nil || killErr != nil {
				p.t.Error(killErr, err)
			}
		}
		node.ServeHTTP(w, r)
	})
	p.expect("runs kill parcel --prefix h- --plan old --before "+before+" --server "+replacing, 0, "a later run", "would kill 0 runs")
	p.expect("runs apply plan", 4, "no longer fits (gone)")
	p.wantRuns(workflow.Running, 0, "h-1")
}

func (p parcels) pipe() {
	p.start("f-1")
	plan, summary, _ := run(p.t, strings.Fields("runs kill parcel --prefix f- --plan -")...)
	r, w, err := os.Pipe()
	if err != nil || !strings.Contains(summary, "would kill 1 run") {
		p.t.Fatal(err, summary)
	}
	defer r.Close()
	w.WriteString(plan)
	w.Close()
	defer func(stdin *os.File) { os.Stdin = stdin }(os.Stdin)
	os.Stdin = r
	p.expect("runs apply -", 0, "1 applied")
	p.wantRuns(workflow.Killed, 0, "f-1")
}

func (p parcels) faults() {
	p.start("g-1", "g-2", "g-3")
	p.expect("runs signal parcel Note 1 --prefix g- --plan plan", 0)
	down := p.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost {
			reply(w, 503, client.Error{Code: client.CodeNotLeader, Message: "no leader"})
			return
		}
		node.ServeHTTP(w, r)
	})
	p.expect("runs apply plan --patience 0s --server "+down, 5, `run "g-2" has not confirmed the plan (not_leader)`, "3 failed", "apply the plan again")
	p.expect("runs kill parcel --prefix g- --plan partial --patience 0s --server "+down, 5, "3 runs that could not be examined")

	var attempts atomic.Int32
	flaky := p.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		switch {
		case !strings.Contains(r.URL.Path, "/g-2/") || attempts.Add(1) > 2:
			node.ServeHTTP(w, r)
		case attempts.Load() == 1:
			reply(w, 503, client.Error{Code: client.CodeBusy, Reason: "overloaded", Message: "overloaded"})
		default: // the answer gets lost
			node.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusBadGateway)
		}
	})
	p.expect("kinds pause parcel g-3", 0)
	p.expect("runs apply plan --server "+flaky, 5, `run "g-3" has not confirmed the plan (paused)`, "1 applied, 1 already applied")
	p.expect("kinds resume parcel g-3", 0)
	p.expect("runs apply plan", 0, "1 applied, 2 already applied")
	p.wantRuns(workflow.Running, 1, "g-1", "g-2", "g-3")
}
