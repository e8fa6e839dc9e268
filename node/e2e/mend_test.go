//go:build long

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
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

var mendedRuns = flag.Int("e2e.mended-runs", 100, "how many failed runs TestPlanMendsRuns has, and how many open ones; at least 100")

// ordersEnvironment makes the test's program the app with orders. Its value is the URL of the orderServices.
const ordersEnvironment = "E2E_ORDER_SERVICES"

// runOrders runs an app whose orders note a failure in an actor, so that they can't be retried.
func runOrders(services string) int {
	views := ringactor.Define[string]("view")
	record := ringactor.Handle(views, "Record", func(_ *ringactor.Turn, view *string, text string) (bool, error) {
		*view = text
		return true, nil
	})
	locate, charge := ringactor.DefineActivity[string, string]("Locate"), ringactor.DefineActivity[string, string]("Charge")
	delivered := workflow.DefineSignal[bool]("Delivered")
	orders := workflow.Define("order", func(w *workflow.Run, _ struct{}) (bool, error) {
		depot, err := workflow.Do(w, locate, w.ID()).Get()
		if err != nil {
			_, _ = workflow.Call(w, record, w.ID(), "aborted").Get()
			return false, err
		}
		if _, err := workflow.Do(w, charge, w.ID()).Get(); err != nil {
			return false, err
		}
		w.SetAttribute("depot", depot)
		return delivered.Receive(w, 0)
	}, workflow.Signals(delivered))
	kinds := []ringactor.Kind{views.Kind, orders.With(ringactor.Partitions(3),
		locate.Implement(orderActivity(services+"/locate")), charge.Implement(orderActivity(services+"/charge")))}
	code := cli.App{Name: "orders", Kinds: kinds}.Run(context.Background(), os.Args[1:], os.Stdout, os.Stderr)
	status, _ := os.ReadFile("/proc/self/status") // only Linux has it
	fmt.Fprintf(os.Stderr, "%s\n", peakLine.Find(status))
	return code
}

func orderActivity(address string) func(ctx context.Context, id, order string) (string, error) {
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}, Timeout: time.Minute}
	return func(_ context.Context, id, order string) (string, error) {
		res, err := web.PostForm(address, url.Values{"id": {id}, "order": {order}})
		if err != nil {
			return "", err
		}
		defer res.Body.Close()
		answer, err := io.ReadAll(res.Body)
		if string(answer) == "nowhere" {
			return "", ringactor.Refuse("no_depot", "no depot serves this address")
		}
		return string(answer), err
	}
}

// orderServices is a bank, and a service that finds depots. Both remember their answer to each activity id.
type orderServices struct {
	mu      sync.Mutex
	isFixed bool
	answers map[string]string // by activity id
	effects map[string]int    // by path and order
}

func (s *orderServices) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id, order := r.FormValue("id"), r.FormValue("order")
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answers[id] == "" {
		s.effects[r.URL.Path+"/"+order]++
		switch {
		case r.URL.Path == "/charge":
			s.answers[id] = "paid"
		case s.isFixed:
			s.answers[id] = "right"
		case strings.HasPrefix(order, "failed-"):
			s.answers[id] = "nowhere"
		default:
			s.answers[id] = "wrong"
		}
	}
	io.WriteString(w, s.answers[id])
}

type orderCluster struct {
	*cluster
	api         *client.Client
	environment string
	servers     []string
}

func (c *orderCluster) start(m *member) {
	m.app = true // for the default election timeouts
	writeFile(c.t, m.config, []byte(m.yaml()))
	m.runProgram(os.Args[0], []string{c.environment}, "run", "--config", m.config)
}

func (c *orderCluster) command(ctx context.Context, line string, servers []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, os.Args[0], append(strings.Fields(line), "--server", strings.Join(servers, ","))...)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), c.environment)
	return cmd
}

// planCounts contains the counts that a command has printed, and its peak of resident memory.
type planCounts struct {
	Planned, Applied int
	AlreadyApplied   int `json:"already_applied"`
	peakKiB          int
}

// succeed runs a command, which must exit with 0.
func (c *orderCluster) succeed(format string, args ...any) (counts planCounts) {
	c.t.Helper()
	var stderr bytes.Buffer
	line, began := fmt.Sprintf(format, args...), time.Now()
	cmd := c.command(c.t.Context(), line+" -o json", c.servers)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil || json.Unmarshal(out, &counts) != nil {
		c.t.Fatalf("%s: %v\n%.3000s%s", line, err, out, &stderr)
	}
	if peak := peakLine.FindStringSubmatch(stderr.String()); peak != nil {
		counts.peakKiB, _ = strconv.Atoi(peak[1])
	}
	c.t.Logf("%s: %+v in %v\n%.1500s", line, counts, time.Since(began).Round(time.Millisecond), out)
	return counts
}

func (c *orderCluster) place(orders []string) {
	const callers = 32
	var all sync.WaitGroup
	for first := range callers {
		all.Go(func() {
			for i := first; i < len(orders) && !c.t.Failed(); i += callers {
				start := client.Call{Kind: "order", Key: orders[i], Message: "Start", RequestID: "start", Wait: patience}
				_, err := c.api.Call(c.t.Context(), start)
				for end := time.Now().Add(patience); err != nil && time.Now().Before(end); { // the client soon gives up on an overload
					<-time.After(time.Second)
					_, err = c.api.Call(c.t.Context(), start)
				}
				if err != nil {
					c.t.Errorf("start %s: %v", orders[i], err)
				}
			}
		})
	}
	all.Wait()
}

func (c *orderCluster) awaitRuns(want int, index string, values ...string) {
	c.t.Helper()
	c.until(fmt.Sprint(want, " runs are ", values), patience+time.Duration(want)*10*time.Millisecond, func(ctx context.Context) error {
		count, err := c.api.Durable("order").Count(ctx, index, client.IndexQuery{Equal: values})
		if err == nil && count != uint64(want) {
			err = fmt.Errorf("there are %d", count)
		}
		return err
	})
}

// applyUntilKilled applies a plan through proxies that count the changed runs. Shortly before half, they kill the node
// that the command asks. At half, which the command reaches only through another node, they kill the command.
func (c *orderCluster) applyUntilKilled(line string, half int) (killed *member) {
	const lead = 40 // more than the command's open requests
	ctx, killCommand := context.WithCancel(c.t.Context())
	defer killCommand()
	var mu sync.Mutex
	var changed int
	var proxies []string
	for i, m := range c.members {
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.servers[i]})
		proxy.Transport = &http.Transport{MaxIdleConnsPerHost: lead, IdleConnTimeout: time.Second}
		proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
		proxy.ModifyResponse = func(res *http.Response) error {
			mu.Lock()
			defer mu.Unlock()
			if res.Request.Method == http.MethodPost && res.StatusCode == http.StatusOK {
				changed++
			}
			switch {
			case changed == half-lead && killed == nil:
				killed = m
				m.kill()
			case changed >= half:
				killCommand()
			}
			return ctx.Err()
		}
		server := httptest.NewServer(proxy)
		defer server.Close()
		proxies = append(proxies, server.URL)
	}
	if out, err := c.command(ctx, line, proxies).CombinedOutput(); ctx.Err() == nil {
		c.t.Fatalf("the command has ended before it was killed: %v\n%.3000s", err, out)
	}
	mu.Lock()
	defer mu.Unlock()
	return killed
}

// TestPlanMendsRuns lets a bug fail half of all orders, and give the others a wrong depot. One plan rewinds them all,
// although a node and the command are killed halfway. Every order then completes, and was charged once.
func TestPlanMendsRuns(t *testing.T) {
	t.Parallel()
	each := max(*mendedRuns, 100)
	all, tenth := 2*each, each/5
	services := &orderServices{answers: map[string]string{}, effects: map[string]int{}}
	server := httptest.NewServer(services)
	t.Cleanup(server.Close)
	c := &orderCluster{cluster: newCluster(t, 3), environment: ordersEnvironment + "=" + server.URL}
	c.api = c.clientOf(c.members...)
	for _, m := range c.members {
		c.servers = append(c.servers, fmt.Sprint("127.0.0.1:", m.admin))
		c.start(m)
	}
	c.ready(c.members...)
	for i := range 20 { // enough keys to reach each partition
		c.until("the new cluster has its feature level", patience, func(ctx context.Context) error {
			_, err := c.api.PreviewMend(ctx, "order", fmt.Sprint(i), client.Mend{Action: client.MendKill})
			return err
		})
	}
	var orders []string
	for i := range each {
		orders = append(orders, fmt.Sprint("failed-", i), fmt.Sprint("open-", i))
	}
	c.place(orders)
	c.awaitRuns(each, "phase", "failed")
	c.awaitRuns(each, "attribute", "depot", "wrong")
	if out, err := c.command(t.Context(), "wait --nodes 3 --timeout 2m", c.servers).CombinedOutput(); err != nil {
		t.Fatalf("not all partitions have their replicas: %v\n%s", err, out)
	}
	services.mu.Lock()
	services.isFixed = true
	services.mu.Unlock()

	const rewind = "runs rewind order --to Locate --activity-id new --may-repeat view.Record,Charge"
	// After a change of leaders, an earlier attempt may still be at work. Its run can't be rewound until that has ended.
	var largePlan planCounts
	for end := time.Now().Add(3 * patience); largePlan.Planned != all; {
		if time.Now().After(end) {
			t.Fatalf("want a plan for %d runs", all)
		}
		os.Remove(filepath.Join(c.dir, "all"))
		largePlan = c.succeed(rewind + " --plan all")
	}
	smallPlan := c.succeed(rewind+" --limit %d --plan tenth", tenth)
	killed := c.applyUntilKilled("runs apply all --rate 1000", each)
	largeApply := c.succeed("runs apply all --rate 1000")
	if largeApply.Applied == 0 || largeApply.AlreadyApplied == 0 || largeApply.Applied+largeApply.AlreadyApplied != all {
		t.Errorf("want the second command to do the rest of the %d runs", all)
	}
	c.start(killed)
	c.awaitRuns(all, "attribute", "depot", "right")

	const deliver = "runs signal order Delivered true --phase running"
	c.succeed(deliver+" --limit %d --plan first", tenth)
	smallApply := c.succeed("runs apply first --rate 1000")
	c.succeed(deliver + " --plan rest")
	c.succeed("runs apply rest --rate 1000")
	c.awaitRuns(all, "phase", "completed")

	services.mu.Lock()
	defer services.mu.Unlock()
	for _, order := range orders {
		if charges, searches := services.effects["/charge/"+order], services.effects["/locate/"+order]; charges != 1 || searches != 2 {
			t.Fatalf("order %s was charged %d times and located %d times, want 1 and 2", order, charges, searches)
		}
	}
	// A command needs about two pages of runs to reach its steady size.
	if tenth >= 2000 && (largePlan.peakKiB > smallPlan.peakKiB*5/4 || largeApply.peakKiB > smallApply.peakKiB*5/4) {
		t.Error("ten times the runs take over a quarter more memory")
	}
}
