//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	copiedPartitions, copiedMiB = 48, 144
	// narrowLink limits what reaches node 3, and what leaves it, to 40 Mbit/s each. Each queue holds a fifth of a second.
	narrowLink = `tc qdisc add dev lo root handle 1: htb
for way in 1:dst 2:src; do
	tc class add dev lo parent 1: classid 1:${way%:*} htb rate 10gbit quantum 1514
	tc qdisc add dev lo parent 1:${way%:*} tbf rate 40mbit burst 16k latency 200ms
	tc filter add dev lo parent 1: protocol ip u32 match ip ${way#*:} 127.0.1.3/32 flowid 1:${way%:*}
done`
)

// TestCatchingUpOverANarrowLink restarts a node that has missed 144 MiB. Its link must carry little more than that, and
// another topic must not wait for it. The test logs its figures.
func TestCatchingUpOverANarrowLink(t *testing.T) {
	inNamespaceWith(t, "node/examples/events", func(n *network) {
		e := &eventsRun{example: &example{appCluster: n.appCluster}, brokers: []string{fmt.Sprint("127.0.0.1:", n.ports[0])}}
		e.programs = programs{node: n.programs.app}
		n.shell(narrowLink)
		for _, m := range e.members {
			m.host = fmt.Sprintf(hostsIPv4, m.id)
		}
		for _, m := range e.members {
			e.run(m)
		}
		first, late := e.members[0], e.members[2]
		e.wait(first, 3)
		e.command(first, "topics", "create", "large", "--partitions", strconv.Itoa(copiedPartitions))
		e.command(first, "topics", "create", "other", "--partitions", "1")
		e.awaitInSync("large", 3)
		e.awaitInSync("other", 3)
		e.command(first, "topics", "elect", "other", "0", "--node", "1")
		var before, during []time.Duration
		e.until("the usual writes are measured", patience, func(context.Context) error {
			if before = append(before, e.appendLines("other", 0, "tea")); len(before) < 40 {
				return fmt.Errorf("only %d writes", len(before))
			}
			return nil
		})

		late.kill()
		e.awaitInSync("large", 2)
		mebibyte := strings.Repeat(strings.Repeat("x", 1023)+"\n", 1024)
		for i := range copiedMiB {
			e.appendLines("large", i%copiedPartitions, mebibyte)
		}
		e.appendLines("other", 0, "milk")
		e.awaitInSync("other", 2)

		sent, began := n.linkBytes(), time.Now()
		e.run(late)
		e.awaitInSync("other", 3)
		rejoined, lapses := time.Since(began), 0
		e.until("node 3 catches up", 3*time.Minute, func(ctx context.Context) error {
			during = append(during, e.appendLines("other", 0, "honey"))
			if e.checkInSync(ctx, "other", 3) != nil {
				lapses++
			}
			return e.checkInSync(ctx, "large", 3)
		})
		took, ratio := time.Since(began), float64(n.linkBytes()-sent)/(copiedMiB<<20)
		slices.Sort(before)
		slices.Sort(during)
		t.Logf("the link carried %.3f times the data in %.1f s", ratio, took.Seconds())
		t.Logf("the other topic was in sync after %.1f s, and then lacked a copy after %d of %d writes", rejoined.Seconds(), lapses, len(during))
		t.Logf("the median of its writes was %v before and %v meanwhile; the slowest took %v", before[len(before)/2], during[len(during)/2], during[len(during)-1])
		if ratio < 1 || ratio > 1.15 {
			t.Errorf("the link carried %.3f times the data, want 1 to 1.15", ratio)
		}
		if lapses+1 >= len(during) {
			t.Error("the other topic lacked a copy until the large one had caught up")
		}
		e.noPanics()
	})
}

// appendLines appends lines through the first broker, and returns how long that took.
func (e *eventsRun) appendLines(name string, partition int, lines string) time.Duration {
	e.t.Helper()
	return e.appendLinesAs(1, name, partition, lines)
}

// appendLinesAs is for concurrent appends, each of which needs a writer of its own.
func (e *eventsRun) appendLinesAs(writer int, name string, partition int, lines string) time.Duration {
	e.t.Helper()
	address := fmt.Sprintf("http://%s/events?topic=%s&partition=%d&writer=%d&sequence=%d", e.brokers[0], name, partition, writer, e.calls.Add(1))
	began := time.Now()
	e.until("an append to "+name, patience, func(context.Context) error {
		res, err := e.http.Post(address, "text/plain", strings.NewReader(lines))
		if err != nil {
			return err
		}
		defer func() { _ = res.Body.Close() }()
		if text, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", res.Status, text)
		}
		return nil
	})
	return time.Since(began)
}

// linkBytes returns what narrowLink has carried in both directions, with the headers of all packets.
func (n *network) linkBytes() (sum int64) {
	var queues []struct {
		Kind  string
		Bytes int64
	}
	out, err := stdoutOf("tc", "-json", "-statistics", "qdisc", "show", "dev", "lo")
	if err == nil {
		err = json.Unmarshal(out, &queues)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	for _, q := range queues {
		if q.Kind == "tbf" {
			sum += q.Bytes
		}
	}
	return sum
}
