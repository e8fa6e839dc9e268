//go:build long

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// versionEnvironment makes the test's program a version of a shop, with all commands.
const versionEnvironment = "E2E_SHOP_VERSION"

var openRuns = flag.Int("e2e.open-runs", 0, "TestDeployCheckMemory compares so many open runs with a tenth of them")

func shopKinds[Quote any, Cents int32 | int64](version string) []ringactor.Kind {
	type wallet struct{ Cents Cents }
	wallets := ringactor.Define[wallet]("wallet")
	indexVersion := ringactor.IndexVersion(1)
	if version == "reindexed" {
		indexVersion = ringactor.IndexVersion(2)
	}
	ringactor.Index(wallets, "rich", func(w *wallet) ringactor.Tuple { return ringactor.Values(w.Cents) }, indexVersion)
	if version != "bare" {
		ringactor.Unique(wallets, "cents", func(w *wallet) string { return fmt.Sprint(w.Cents) }, indexVersion)
	}
	if version == "migrated" {
		ringactor.Migrate(wallets, 1, func(old wallet) wallet { return old })
	}
	if version == "migrated" || version == "forgetful" {
		ringactor.Migrate(wallets, 2, func(old wallet) wallet { return old })
	}
	if version == "bare" {
		return []ringactor.Kind{wallets.Kind}
	}
	audit, quote := ringactor.DefineActivity[int, int]("Audit"), ringactor.DefineActivity[int, Quote]("Quote")
	fill := ringactor.Declare[Cents, int](wallets, "Fill").Expose()
	fill.Implement(func(t *ringactor.Turn, w *wallet, cents Cents) (int, error) {
		w.Cents += cents
		t.After(24*time.Hour, fill.Message(cents))
		audit.Run(t, 0)
		return 0, nil
	})
	checkout := workflow.Define("checkout", func(w *workflow.Run, _ int) (Quote, error) {
		q, _ := workflow.Do(w, quote, 0).Get()
		return q, w.Sleep(24 * time.Hour)
	})
	return []ringactor.Kind{
		wallets.With(audit.Implement(func(context.Context, string, int) (int, error) { return 0, errors.New("not now") }, ringactor.Backoff(time.Hour, time.Hour))),
		checkout.With(quote.Implement(func(context.Context, string, int) (q Quote, err error) {
			err = json.Unmarshal([]byte(`{"Cents": 500}`), &q)
			return q, err
		}, ringactor.Concurrency(256))),
	}
}

var peakLine = regexp.MustCompile(`VmHWM:\s*(\d+)`)

func runShopVersion(version string) int {
	kinds := shopKinds[struct{ Cents, Tax int64 }, int64]
	switch version {
	case "added":
		kinds = shopKinds[struct{ Cents, Tax, Fee int64 }, int64]
	case "renamed":
		kinds = shopKinds[struct{ Amount, Tax int64 }, int64]
	case "narrowed":
		kinds = shopKinds[struct{ Cents, Tax int64 }, int32]
	}
	code := cli.App{Name: "shop", Kinds: kinds(version)}.Run(context.Background(), os.Args[1:], os.Stdout, os.Stderr)
	status, _ := os.ReadFile("/proc/self/status") // only Linux has it
	fmt.Fprintf(os.Stderr, "%s\n", peakLine.Find(status))
	return code
}

// shopCluster is a cluster of that shop.
type shopCluster struct {
	*cluster
	api    *client.Client
	server string
}

func newShopCluster(t *testing.T, count int) *shopCluster {
	c := &shopCluster{cluster: newCluster(t, count)}
	c.api, c.server = c.members[0].client(), fmt.Sprint("127.0.0.1:", c.members[0].admin)
	c.deploy("first", c.members...)
	return c
}

func (c *shopCluster) deploy(version string, members ...*member) {
	c.restartWith(version, members...)
	c.expect(version, "wait --timeout 2m", 0)
}

func (c *shopCluster) restartWith(version string, members ...*member) {
	for _, m := range members {
		if m.app {
			m.kill()
		}
		m.app = true
		writeFile(c.t, m.config, []byte(m.yaml()))
		m.runProgram(os.Args[0], []string{versionEnvironment + "=" + version}, "run", "--config", m.config)
	}
}

// expect runs a command of a version, and returns its output and its standard error.
func (c *shopCluster) expect(version, command string, code int, want ...string) (string, string) {
	c.t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(c.t.Context(), os.Args[0], append(strings.Fields(command), "--server", c.server)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), versionEnvironment+"="+version), &stderr
	out, err := cmd.Output()
	c.t.Logf("%s: %s\n%s", version, command, out)
	if cmd.ProcessState.ExitCode() != code {
		c.t.Errorf("%v, want exit code %d: %s", err, code, &stderr)
	}
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			c.t.Errorf("the output lacks %q", text)
		}
	}
	return string(out), stderr.String()
}

func (c *shopCluster) send(kind, key, message string) {
	c.until("a request is handled", patience, func(ctx context.Context) error {
		_, err := c.api.Call(ctx, client.Call{Kind: kind, Key: key, Message: message, Body: json.RawMessage("1")})
		return err
	})
}

// openRuns returns once the runs have their quotes. Their ids would clear a terminal.
func (c *shopCluster) openRuns(from, to int) {
	const clients = 64
	var wg sync.WaitGroup
	for first := range clients {
		wg.Go(func() {
			for i := from + first; i < to; i += clients {
				c.send("checkout", fmt.Sprint("\x1b[2Jo-", i), "Start")
			}
		})
	}
	wg.Wait()
	c.until("the runs sleep", patience, func(ctx context.Context) error {
		stats, err := c.api.Durable("checkout").Stats(ctx)
		if err == nil && stats.Pending[client.PlaceReminders] < uint64(to) {
			err = fmt.Errorf("pending are %v", stats.Pending)
		}
		return err
	})
}

// refusing returns the cluster behind a proxy that refuses the paths with a suffix.
func (c *shopCluster) refusing(suffix string, status int, code client.Code) *shopCluster {
	node := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: c.server}) }}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			c.t.Errorf("the check sends %s %s", r.Method, r.URL)
		}
		if !strings.HasSuffix(r.URL.Path, suffix) {
			node.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(client.Error{Code: code, Message: "no"})
	}))
	c.t.Cleanup(proxy.Close)
	return &shopCluster{cluster: c.cluster, server: proxy.Listener.Addr().String()}
}

func TestDeployCheck(t *testing.T) {
	t.Parallel()
	const check, objects = "deploy check", cli.ExitConflict
	c := newShopCluster(t, 3)
	c.send("wallet", "ann", "Fill")
	c.openRuns(0, 20)
	c.expect("first", check, 0, "20 open runs: 0 errors, 0 warnings, 0 unchecked")
	c.expect("added", check, 0, "20 open runs: 0 errors, 0 warnings, 0 unchecked")
	c.expect("renamed", check, objects, "in go.Quote.Result, Cents is gone, and Amount is new", `20 of 20 open runs would be parked at step 1, for example "\x1b[2Jo-0"`)
	c.expect("renamed", check+" wallet", 0)
	c.expect("renamed", check+" walet", cli.ExitNotFound)
	if out, _ := c.expect("narrowed", check+" -o json", objects, `"ok": false`, "in the state, Cents changes from int64 to int32"); !json.Valid([]byte(out)) {
		t.Error("the output is no JSON")
	}
	c.expect("reindexed", check, 0, "version 2 of the index rich will be filled", "the unique index cents will be filled again")
	c.expect("migrated", check, 0, "states will be stored in version 3", "the index rich will be filled again")
	c.expect("bare", check, objects, "checkout: this program lacks the kind, which still has work", "lacks the activity go.Audit",
		"lacks a handler for go.wallet.Fill", "the unique index cents is gone")
	c.refusing("/programs", http.StatusNotFound, client.CodeNotFound).expect("renamed", check, objects, "too old to describe", "would be parked")
	c.refusing("/export", http.StatusForbidden, client.CodeForbidden).expect("added", check, cli.ExitUnauthorized, "its runs could not be read")

	c.restartWith("renamed", c.members[2])
	c.until("the node reports its conflict", patience, func(ctx context.Context) error {
		status, err := c.api.Status(ctx)
		if err == nil && !strings.Contains(status.Redundancy.Missing, "node 3: its program would misread") {
			err = fmt.Errorf("missing is %q", status.Redundancy.Missing)
		}
		return err
	})
	if health, err := c.members[2].client().Ready(t.Context()); err == nil {
		t.Errorf("a rolling deployment would go on, because the node is ready: %+v", health)
	}
	c.expect("added", check, 0, "0 errors")
	c.deploy("added", c.members[2])
	if findings := fmt.Sprint(c.status(c.members[0]).Diagnosis.Findings); strings.Contains(findings, "would misread") {
		t.Errorf("with a program that fits, the findings are %s", findings)
	}
	c.expect("first", check, 0, "Fee is gone")

	c.deploy("migrated", c.members...)
	c.expect("first", check, objects, "the cluster stores states in version 3")
	c.expect("forgetful", check, objects, `can't read version 1, which is stored for 1 key, for example "ann"`)
}

func TestDeployCheckMemory(t *testing.T) {
	if *openRuns == 0 {
		t.Skip("it needs -e2e.open-runs")
	}
	c, opened := newShopCluster(t, 1), 0
	var peaks []int
	for _, runs := range []int{*openRuns / 10, *openRuns} {
		c.openRuns(opened, runs)
		began := time.Now()
		_, stderr := c.expect("renamed", "deploy check", cli.ExitConflict, fmt.Sprintf("%d of %d open runs", runs, runs))
		found := peakLine.FindStringSubmatch(stderr)
		if found == nil {
			t.Skip("the system doesn't report the peak of a process's memory")
		}
		peak, _ := strconv.Atoi(found[1])
		peaks, opened = append(peaks, peak), runs
		t.Logf("%d open runs: %v, and at most %.1f MiB resident", runs, time.Since(began), float64(peak)/1024)
	}
	if peaks[1] > peaks[0]*5/4 {
		t.Errorf("the memory grows from %d to %d KiB", peaks[0], peaks[1])
	}
}
