//go:build long

package console_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var approval = workflow.DefineSignal[bool]("Approve")

func awaitApproval(w *workflow.Run, _ int) (bool, error) {
	w.SetStatus("waits for approval")
	return approval.Receive(w, 48*time.Hour)
}

// devCluster is the command dev with three nodes, logs and the workflow "checkout". The test asks node 1.
type devCluster struct {
	*user
	admin string
	api   *client.Client
}

func startDevCluster(t *testing.T) *devCluster {
	c, dir, first := &devCluster{user: newUser(t)}, t.TempDir(), make(chan string, 1)
	var free []any
	for _, port := range freeport.Ports(t, 6) { // no other test takes these while their node is down
		free = append(free, port)
	}
	ports := fmt.Appendf(nil, `[{"main":%d,"gossip":%d},{"main":%d,"gossip":%d},{"main":%d,"gossip":%d}]`, free...)
	if err := os.WriteFile(filepath.Join(dir, "dev.json"), ports, 0o600); err != nil {
		t.Fatal(err)
	}
	flow := workflow.Define("checkout", awaitApproval, workflow.Signals(approval))
	app := cli.App{Kinds: append(shoptest.KafkaKinds(), flow.Kind), Serve: func(ctx context.Context, n *cli.Node) error {
		if n.Config().ID == 1 {
			select {
			case first <- n.AdminAddress():
			default: // it has restarted
			}
		}
		<-ctx.Done()
		return nil
	}}
	ended, faults := make(chan struct{}), &strings.Builder{}
	go func() {
		defer close(ended)
		app.Run(t.Context(), []string{"dev", "--admin-port", "0", "--data-dir", dir}, io.Discard, faults)
	}()
	t.Cleanup(func() { <-ended })
	select {
	case c.admin = <-first:
	case <-ended:
		t.Fatalf("dev has ended: %s", faults)
	}
	var err error
	if c.api, err = client.New(client.Config{Addresses: []string{c.admin}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.api.Close)
	c.must("wait --nodes 3 --timeout 5m")
	return c
}

func (c *devCluster) run(line string) (output string, exit int) {
	var out strings.Builder
	exit = cli.App{}.Run(c.t.Context(), append(strings.Fields(line), "--server", c.admin), &out, &out)
	return out.String(), exit
}

func (c *devCluster) must(line string) string {
	c.t.Helper()
	out, exit := c.run(line)
	if exit != 0 {
		c.t.Fatalf("%s: exit %d\n%s", line, exit, out)
	}
	return out
}

// openAllPages waits until each page has read all that it can. No page may claim any of the texts.
func (c *devCluster) openAllPages(falseClaims ...string) {
	c.t.Helper()
	for _, page := range []string{
		"", "cluster", "cluster?kind=checkout", "cluster?topic=orders", "topics", "topics/orders", "topics/orders?view=groups",
		"topics/orders?view=partitions", "topics/orders?view=transactions", "topics/orders?view=settings", "groups", "groups/billing",
		"consumers/billing", "transactions", "coordination", "kinds/checkout", "kinds/checkout/runs/waiting", "kinds/checkout/keys/waiting",
	} {
		c.Eval(fmt.Sprintf(`new Promise((resolve) => {
			if (location.hash === %[1]q) resolve();
			addEventListener("hashchange", () => setTimeout(resolve), { once: true });
			location.hash = %[1]q;
		})`, "#/"+page))
		c.Wait("the end of the reads of #/"+page, `!document.querySelector("[aria-busy]") && !/Reading/.test(document.querySelector("main").innerText)`)
		text := c.Eval(`document.querySelector("main").innerText`).(string)
		for _, claim := range falseClaims {
			if strings.Contains(text, claim) {
				c.t.Errorf("#/%s says %q:\n%s", page, claim, text)
			}
		}
	}
}

func TestNodesThatAreDownInBrowser(t *testing.T) {
	c := startDevCluster(t)
	c.must("topics create orders --partitions 3")
	c.must("topics create single --partitions 3 --replication-factor 1")
	for _, id := range []string{"waiting", "approved", "cancelled"} {
		c.must("runs start checkout " + id + " 1")
	}
	c.Open("http://" + c.admin + "/#/")
	c.approveRun()
	c.followThroughAnOutage()

	c.must("dev kill 2")
	c.must("dev restart 1")
	c.visit("#/cluster", "Needs attention")
	c.shows(".facts", "2 of 3")
	c.shows(".nodes tr", "node2")
	c.shows(".findings", "rivven-node dev start 2")
	if status, _ := c.run("status"); !strings.Contains(status, "node2") {
		t.Errorf("status has no row for the node that is down:\n%s", status)
	}
	c.openAllPages("2 of 2", "node2 leads")

	c.must("dev kill 3")
	c.Open("http://" + c.admin + "/?again#/cluster?topic=orders")
	c.shows(".findings", "quorum is lost")
	c.shows(".ring", "leader unknown for 3")
	c.Eval(`location.hash = "#/cluster?kind=checkout"`)
	c.shows(`.legend [data-node="1"]`, "may lead, stores 1")
	c.visit("#/kinds/checkout", "checkout")
	c.shows(".tabs", "Runs")
	c.openAllPages("node2 leads", "node3 leads", "led by", "leads 0", "leads 1", "A group appears", "No group reads", "No transaction is open", "There are no")
	for _, line := range []string{"topics describe orders", "topics describe orders --timeout 1s", "consumers list"} {
		if out, exit := c.run(line); exit == 0 || strings.Contains(out, "start the node") {
			t.Errorf("%s without a quorum: exit %d\n%s", line, exit, out)
		}
	}
	c.checkErrors("ERR_", "404 (Not Found)")
}

func (c *devCluster) approveRun() {
	c.visit("#/kinds/checkout", "checkout")
	c.fill(`[name="attribute"]`, "approved ")
	c.Press("Enter")
	c.shows("h1", "approved")
	c.click(".title button", "Signal")
	c.shows(`dialog select[name="value"]`, "Choose one")
	if c.Eval(`document.querySelector("dialog form").checkValidity()`) != false {
		c.t.Error("a boolean can be sent without a choice")
	}
	c.Eval(`document.querySelector("dialog form").elements.value.value = "true"`)
	c.click("dialog button", "Send signal")
	c.shows(".notice", "Approve with the value true")
	c.shows(".timeline .done", "Wait for the signal Approve")
	c.lacks(".timeline", "cancelled")

	c.must("runs cancel checkout cancelled")
	c.visit("#/kinds/checkout/runs/cancelled", "cancelled")
	c.shows(".about .phase", "cancelled")
	c.shows(".timeline .cancelled", "Wait for the signal Approve")
	for _, id := range []string{"approved", "cancelled"} {
		if out := c.must("runs show checkout " + id); strings.Contains(out, "waits") || strings.Contains(out, "open") {
			c.t.Errorf("a run that has ended seems to wait:\n%s", out)
		}
	}
}

// followThroughAnOutage searches a topic of which node 3 has the only copy of a partition.
func (c *devCluster) followThroughAnOutage() {
	topic, err := c.api.Topic(c.t.Context(), "single")
	if err != nil {
		c.t.Fatal(err)
	}
	partitionOf := map[uint64]uint32{}
	for i := range topic.Partitions {
		partitionOf[topic.Partitions[i].Replicas[0]] = topic.Partitions[i].Partition
	}
	write := func(node uint64) { c.must(fmt.Sprint("topics write single tea --partition ", partitionOf[node])) }
	write(3)
	c.must("dev stop 3")
	c.visit("#/topics/single?contains=tea", "single")
	c.shows(recordView, "Searched what could be read", fmt.Sprintf("Partition %d is left out", partitionOf[3]))
	c.lacks(recordView, "No record matches")

	c.click(recordView+" button", "Follow")
	c.shows(recordView, "Waiting for new records", "is left out")
	write(1)
	c.recordCount(1)
	c.must("dev start 3")
	c.must("wait --timeout 5m")
	write(3)
	c.recordCount(3)
	c.lacks(recordView, "is left out")
}
