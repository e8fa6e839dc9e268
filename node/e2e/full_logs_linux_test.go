//go:build long

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// operatedLog is a cluster of node/examples/events with the topic "orders", and an operator who only reads the status.
type operatedLog struct {
	*eventsRun
	partitions int
	writers    atomic.Uint64
}

// withLog runs a test in a namespace. mount may put disks under the nodes before they start.
func withLog(t *testing.T, partitions int, mount func(*appCluster), test func(*operatedLog)) {
	inNamespaceWith(t, "node/examples/events", func(n *network) {
		o := &operatedLog{eventsRun: &eventsRun{example: &example{appCluster: n.appCluster}}, partitions: partitions}
		o.programs = programs{node: o.programs.app}
		if mount != nil {
			mount(o.appCluster)
		}
		for _, m := range o.members {
			o.run(m)
			o.brokers = append(o.brokers, fmt.Sprint("127.0.0.1:", o.ports[m.id-1]))
		}
		o.wait(o.members[0], 3)
		o.operate("topics create orders --partitions " + strconv.Itoa(partitions))
		o.awaitInSync("orders", 3)
		test(o)
		o.noPanics()
	})
}

func logsOf(m *member) string { return filepath.Join(m.dataDir(), "events") }

func (o *operatedLog) operate(command string) string {
	o.t.Helper()
	out, err := o.try(o.members[0], strings.Fields(command)...)
	if err != nil {
		o.t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return string(out)
}

// request makes one attempt.
func (o *operatedLog) request(method, topic string, partition int, body []byte) ([]byte, error) {
	url := fmt.Sprintf("http://%s/events?topic=%s&partition=%d&writer=%d&sequence=1", o.brokers[partition%3], topic, partition, o.writers.Add(1))
	request, err := http.NewRequestWithContext(o.t.Context(), method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	res, err := o.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s/%d: %d %s", method, topic, partition, res.StatusCode, answer)
	}
	return answer, err
}

// appendEvent appends a line of 32 KB, and returns it.
func (o *operatedLog) appendEvent(partition int) ([]byte, error) {
	random := make([]byte, 24_000)
	_, _ = rand.Read(random)
	event := append(base64.StdEncoding.AppendEncode(nil, random), '\n')
	_, err := o.request(http.MethodPost, "orders", partition, event)
	return event, err
}

// appendToAll appends to all partitions at once, and returns how many have taken the event.
func (o *operatedLog) appendToAll() (stored int, _ error) {
	var writers sync.WaitGroup
	failures := make([]error, o.partitions)
	for p := range failures {
		writers.Go(func() { _, failures[p] = o.appendEvent(p) })
	}
	writers.Wait()
	if failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil }); len(failures) > 0 {
		return o.partitions - len(failures), failures[0]
	}
	return o.partitions, nil
}

func (o *operatedLog) awaitAppends() {
	o.t.Helper()
	o.until("all partitions take appends", time.Minute, func(context.Context) error {
		_, err := o.appendToAll()
		return err
	})
}

func (o *operatedLog) fill() {
	o.until("all appends are refused", patience, func(context.Context) error {
		stored, err := o.appendToAll()
		if stored > 0 || !strings.Contains(err.Error(), "room") && !strings.Contains(err.Error(), "full") {
			return errors.Join(fmt.Errorf("%d were stored", stored), err)
		}
		o.t.Log(err)
		return nil
	})
}

// awaitFinding also waits for the metric on which the finding's alert is based.
func (o *operatedLog) awaitFinding(cause client.Cause, text string) (found client.Finding) {
	o.t.Helper()
	o.until("the status reports "+string(cause), time.Minute, func(ctx context.Context) error {
		controller := o.leader(o.members[0])
		all := o.status(controller).Diagnosis.Findings
		i := slices.IndexFunc(all, func(f client.Finding) bool { return f.Cause == cause && strings.Contains(f.Message, text) })
		if i < 0 || controller.metric(ctx, fmt.Sprintf("rivven_health_findings{cause=%q}", cause)) == 0 {
			return fmt.Errorf("it has %+v", all)
		}
		found = all[i]
		return nil
	})
	o.t.Logf("%s: %s; %s", cause, found.Message, found.NextStep)
	return found
}

// follow runs the first command that a finding advises.
func (o *operatedLog) follow(f client.Finding) {
	o.t.Helper()
	advice := regexp.MustCompile(`"(?:rivven-node|events) ([^"]*)"`).FindStringSubmatch(f.NextStep)
	if advice == nil {
		o.t.Fatalf("there is no command in %q", f.NextStep)
	}
	o.operate(advice[1])
}

func (o *operatedLog) awaitHealth() {
	o.t.Helper()
	o.until("the status has no findings", time.Minute, func(context.Context) error {
		// The tests' certificates last an hour, and their machine may be busy.
		left := slices.DeleteFunc(o.status(o.members[0]).Diagnosis.Findings, func(f client.Finding) bool {
			return f.Cause == client.CauseCertificateExpires || f.Cause == client.CauseNodeSlow
		})
		if len(left) > 0 {
			return fmt.Errorf("it has %+v", left)
		}
		return nil
	})
}

// keepReading reads the partitions in turn until stop is called, and at least once each.
func (o *operatedLog) keepReading() (stop func()) {
	var stopped atomic.Bool
	var reader sync.WaitGroup
	reader.Go(func() {
		for pace, i := time.Tick(50*time.Millisecond), 0; !o.t.Failed() && (i < o.partitions || !stopped.Load()); i++ {
			<-pace
			lines, err := o.request(http.MethodGet, "orders", i%o.partitions, nil)
			if overtaken := err != nil && strings.Contains(err.Error(), "the cursor can't be continued"); len(lines) == 0 && !overtaken {
				o.t.Errorf("partition %d can't be read: %v", i%o.partitions, err)
			}
		}
	})
	stop = func() { stopped.Store(true); reader.Wait() }
	o.t.Cleanup(stop)
	return stop
}

func TestOperatorFreesDisksFullOfEvents(t *testing.T)         { testFullOfEvents(t, 12) }
func TestOperatorFreesDisksFullOfManyPartitions(t *testing.T) { testFullOfEvents(t, 200) }

func testFullOfEvents(t *testing.T, partitions int) {
	withLog(t, partitions, func(c *appCluster) { c.mountDataDisks(120) }, func(o *operatedLog) {
		o.must(o.client(0, strings.NewReader("tea\n"), nil, "produce", "unrelated"))
		o.awaitAppends()
		stop := o.keepReading()
		o.fill()
		full := o.awaitFinding(client.CauseDiskFull, "no more room for logs")
		stop()
		o.keepReading()()
		if lines, err := o.request(http.MethodGet, "unrelated", 0, nil); string(lines) != "tea\n" {
			t.Errorf("the other topic has %q: %v", lines, err)
		}
		for _, metric := range []string{`rivven_store_errors_total{reason="no_space"}`, "rivven_topic_disk_full", `rivven_topic_stored_bytes{topic="orders"}`} {
			if o.members[full.Nodes[0]-1].metric(t.Context(), metric) == 0 {
				t.Errorf("%s is 0", metric)
			}
		}
		if out := o.operate("topics describe orders"); strings.Count(out, "no room on node") != partitions || strings.Contains(out, "unknown") {
			t.Errorf("the description lacks replicas, or that they are full:\n%s", out)
		}

		stop = o.keepReading()
		o.follow(full)
		o.awaitHealth()
		o.awaitAppends()
		stop()
		o.checkEpochs()

		// The other way out also works after a restart on full disks.
		o.operate("topics update orders --unset log.max_bytes")
		o.fill()
		for _, m := range o.members {
			m.kill()
		}
		for _, m := range o.members {
			o.run(m)
		}
		o.ready(o.members...)
		o.operate("topics trim orders --all --timeout 30s")
		o.awaitHealth()
		o.awaitAppends()
		for _, m := range o.members {
			if lines := m.log.lines("only the room that checkpoints need"); len(lines) > 0 {
				t.Errorf("logs have made the Raft groups of node %d short of room: %s", m.id, lines[0])
			}
		}
	})
}

func (o *operatedLog) checkEpochs() {
	described, err := o.api.Topic(o.t.Context(), "orders")
	o.must(err)
	var sum uint64
	for _, p := range described.Partitions {
		sum += p.LeaderEpoch
	}
	o.t.Logf("the epochs of %d partitions add up to %d", o.partitions, sum)
	if sum > 3*uint64(o.partitions) {
		o.t.Error("want at most three for each")
	}
}

func TestOperatorSeesSeparateDisksFill(t *testing.T) {
	const size = 128 << 20
	mount := func(c *appCluster) {
		for _, m := range c.members {
			c.mountDisk(logsOf(m), size>>20)
		}
	}
	withLog(t, 3, mount, func(o *operatedLog) {
		o.awaitAppends()
		var others []string
		fillTo := func(percent int64) {
			for _, m := range o.members {
				others = append(others, o.leaveFree(logsOf(m), size*(100-percent)/100))
			}
		}
		fillTo(90)
		o.awaitFinding(client.CauseTopicDiskLow, "% full")
		o.awaitAppends()
		fillTo(97)
		if f := o.awaitFinding(client.CauseDiskFull, "events"); !strings.Contains(f.NextStep, "remove other files") {
			t.Errorf("the logs are small, but the advice is to %s", f.NextStep)
		}
		o.keepReading()()
		for _, name := range others {
			o.must(os.Remove(name))
		}
		o.awaitHealth()
		o.awaitAppends()
	})
}
