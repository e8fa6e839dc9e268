//go:build long && unix

package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// runbookShell precedes the commands of the runbooks. Its functions replace systemd, which runs node 1 there.
const runbookShell = `set -eE
trap 'echo "this command failed: $BASH_COMMAND" >&2' ERR
trap '[ -z "$started" ] || { kill $started; wait $started; }' EXIT
started=
systemctl() {
	case "$1" in
	start)
		if ! runs; then
			"$PROGRAM" run --config "$CONFIG" >>"$LOG" 2>&1 &
			started=$!
			echo $started >"$PID"
		fi
		"$PROGRAM" wait --server "$ADMIN" --nodes 3 # the unit is Type=notify
		;;
	stop)
		kill "$(cat "$PID")"
		while runs; do sleep 0.1; done
		started=
		;;
	restart)
		systemctl stop
		systemctl start
		;;
	status) runs ;;
	esac
}
runs() { kill -0 "$(cat "$PID")" 2>/dev/null; }
rivven-node() { "$PROGRAM" "$@" || [ "$1" = status ] || [ "$1" = check ]; } # whose exit codes are about the cluster
journalctl() { cat "$LOG"; }
`

// TestRunbooks runs all shell blocks of the runbooks in their order on a cluster of three nodes, of which node 1 has the alerts.
func TestRunbooks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is missing")
	}
	traces := newCollector(t)
	kafkaPorts := freeport.Ports(t, len(c.members))
	for i, m := range c.members {
		m.environment = append(m.environment, fmt.Sprint("RIVVEN_KAFKA_BIND_ADDRESS=127.0.0.1:", kafkaPorts[i]), "RIVVEN_LOGS_TOPICS=logs-*")
		m.environment = append(m.environment, "OTEL_EXPORTER_OTLP_ENDPOINT="+traces.URL, "OTEL_BSP_SCHEDULE_DELAY=100",
			fmt.Sprintf("OTEL_RESOURCE_ATTRIBUTES=service.instance.id=node%d", m.id))
	}
	c.startAll()
	c.createTopic()
	createLedger(t, c, kafkaPorts[0])
	t.Run("metrics", func(t *testing.T) { checkQueriedMetrics(t, c) })
	t.Run("traces", func(t *testing.T) { traces.checkTraces(t, c) })

	first, program := c.members[0], mustProgram(t)
	dir := t.TempDir()
	key, err := c.ca.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "ca", "ca.pem"), c.ca.CertificatePEM())
	writeFile(t, filepath.Join(dir, "ca", "ca.key"), key)
	log, pid := filepath.Join(dir, "node.log"), filepath.Join(dir, "node.pid")
	writeFile(t, log, nil)
	writeFile(t, pid, fmt.Appendln(nil, first.process.Process.Pid))
	var servers []string
	for _, m := range c.members {
		servers = append(servers, fmt.Sprintf("127.0.0.1:%d", m.admin))
	}
	places := strings.NewReplacer("RIVVEN_SERVER=127.0.0.1:9094", "RIVVEN_SERVER="+strings.Join(servers, ","),
		"127.0.0.1:9094", servers[0], "/etc/rivven/node.yaml", first.config, "/var/lib/rivven", first.dataDir())

	var script strings.Builder
	script.WriteString(runbookShell)
	blocks := shellBlocks(t, filepath.Join(repositoryRoot(t), "node", "deploy", "runbooks.md"))
	for _, b := range blocks {
		for i, line := range strings.Split(b.text, "\n") {
			if len(line) > 80 {
				t.Errorf("runbooks.md:%d has %d columns, want at most 80", b.line+i, len(line))
			}
		}
		fmt.Fprintf(&script, "echo '== runbooks.md:%d'\n%s", b.line, places.Replace(b.text))
	}
	if len(blocks) < 16 {
		t.Fatalf("the runbooks have %d shell blocks", len(blocks))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, bash, "-c", script.String())
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PROGRAM="+program, "ADMIN="+servers[0], "CONFIG="+first.config, "LOG="+log, "PID="+pid)
	out := &output{}
	cmd.Stdout, cmd.Stderr = io.MultiWriter(out, t.Output()), io.MultiWriter(out, t.Output())
	cmd.WaitDelay = 30 * time.Second
	if err := cmd.Run(); err != nil {
		t.Errorf("%v:\n%s%s", err, out.tail(4000), nodeLogs(t, dir))
	}
}

// createLedger starts a transactional producer, because only a cluster with transactions has their series.
func createLedger(t *testing.T, c *cluster, kafkaPort int) {
	c.until("a transactional producer starts", patience, func(ctx context.Context) error {
		producer, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprint("127.0.0.1:", kafkaPort)), kgo.TransactionalID("billing-7"))
		if err != nil {
			return err
		}
		defer producer.Close()
		_, _, err = producer.ProducerID(ctx)
		return err
	})
}

// checkQueriedMetrics compares the queries of the alerts and of the dashboard with what the nodes export: a metric or the value of a label
// that doesn't exist would never be noticed. Counters must exist before something happens, or the first time is missed.
func checkQueriedMetrics(t *testing.T, c *cluster) {
	exported := map[string]bool{"up": true} // Prometheus's own
	c.until("the metrics of peers", 30*time.Second, func(ctx context.Context) error {
		for _, m := range c.members {
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/metrics", m.admin), http.NoBody)
			if err != nil {
				return err
			}
			res, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			b, err := io.ReadAll(res.Body)
			_ = res.Body.Close()
			if err != nil {
				return err
			}
			for _, s := range regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? `).FindAllStringSubmatch(string(b), -1) {
				exported[s[1]] = true
				for _, label := range regexp.MustCompile(`\w+="[^"]*"`).FindAllString(s[2], -1) {
					exported[s[1]+" "+label] = true
				}
			}
		}
		// These are published every few seconds.
		if !exported["rivven_remote_peer_rtt_seconds"] || !exported["rivven_certificate_expiry_timestamp_seconds"] || !exported[`rivven_health_findings cause="records_hidden"`] {
			return fmt.Errorf("there are %d others", len(exported))
		}
		return nil
	})
	asked := map[string]bool{}
	for _, name := range []string{"alerts.yaml", "dashboard.json"} {
		b, err := os.ReadFile(filepath.Join(repositoryRoot(t), "node", "deploy", name))
		if err != nil {
			t.Fatal(err)
		}
		queries := strings.ReplaceAll(string(b), `\"`, `"`)
		for _, s := range regexp.MustCompile(`\b((?:rivven|process|go)_\w+|up)(?:\{([^}]*)\}|\[|\)| )`).FindAllStringSubmatch(queries, -1) {
			asked[s[1]] = true
			for _, label := range regexp.MustCompile(`\w+="[^"$]*"`).FindAllString(s[2], -1) {
				if !strings.HasPrefix(label, "job=") && s[1] != "up" { // Prometheus sets these itself
					asked[s[1]+" "+label] = true
				}
			}
		}
	}
	if len(asked) < 30 {
		t.Fatalf("only %d metrics are asked for: %v", len(asked), asked)
	}
	for _, metric := range slices.Sorted(maps.Keys(asked)) {
		// This program has no workflow, consumer or group: see TestRunsAreCountedOnce, TestConsumerReportsItsLagDuringACall and TestKafkaGroupsAreShownAndReset.
		if !exported[metric] && !strings.HasPrefix(metric, "rivven_workflow_") && !strings.HasSuffix(metric, "_lag_events") {
			t.Errorf("a query asks for %s, which no node exports", metric)
		}
	}
}
