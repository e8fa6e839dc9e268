//go:build long

package e2e

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const busyKills = 30

var busyPartitions = flag.Int("e2e.partitions", 256, "how many partitions TestBusyPartitionsSurviveKills has")

// TestBusyPartitionsSurviveKills appends single events to many partitions, so that their logs rely on the journals. Every
// fifth kill hits all nodes. At the end a clean stop must leave no journal, and each event must come back once and in order.
func TestBusyPartitionsSurviveKills(t *testing.T) { // not parallel: its nodes and their load need the processors
	e := &eventsRun{example: startExample(t, "events")}
	t.Logf("-e2e.seed=%d", e.seed)
	e.command(e.members[0], "topics", "create", "busy", "--partitions", strconv.Itoa(*busyPartitions))
	e.awaitInSync("busy", 3)
	callers := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: *busyPartitions}}
	defer callers.CloseIdleConnections()

	var producing sync.WaitGroup
	t.Cleanup(producing.Wait)
	var stops atomic.Bool
	acknowledged := make([]atomic.Int64, *busyPartitions)
	for p := range acknowledged {
		producing.Go(func() {
			for n := int64(1); !stops.Load() && t.Context().Err() == nil; n++ {
				e.appendBusy(callers, fmt.Sprintf("partition=%d&writer=1&sequence=%d", p, n), fmt.Sprintln(p, n))
				acknowledged[p].Store(n)
			}
		})
	}
	random := rand.New(rand.NewPCG(e.seed, 0))
	for kill := 1; kill <= busyKills; kill++ {
		victims := []*member{e.members[random.IntN(3)]}
		if kill%5 == 0 {
			victims = e.members
		}
		e.awaitJournals(acknowledged)
		for _, m := range victims {
			m.kill()
		}
		for _, m := range victims {
			e.run(m)
		}
		e.ready(victims...)
		e.awaitInSync("busy", 3)
	}
	e.awaitJournals(acknowledged)
	stops.Store(true)
	producing.Wait()
	for _, m := range e.members {
		m.stop()
		if _, err := os.Stat(filepath.Join(m.dataDir(), "events", ".journal")); err == nil {
			t.Errorf("node %d has a journal after a clean stop", m.id)
		}
		e.run(m)
		e.ready(m)
	}
	e.awaitInSync("busy", 3)
	var total int64
	for p := range acknowledged {
		var want []byte
		for n := range acknowledged[p].Load() {
			want = fmt.Appendln(want, p, n+1)
			total++
		}
		var got strings.Builder
		e.brokers = []string{fmt.Sprint("127.0.0.1:", e.ports[p%3])}
		if err := e.client(0, nil, &got, "consume", "busy", "--partition", strconv.Itoa(p)); err != nil || got.String() != string(want) {
			t.Fatalf("partition %d has %q, want %d events; error %v", p, &got, acknowledged[p].Load(), err)
		}
	}
	t.Logf("%d events came back once", total)
	e.noPanics()
}

// appendBusy repeats a request at the next node until it succeeds, or the test ends.
func (e *eventsRun) appendBusy(callers *http.Client, query, body string) {
	pace := time.NewTicker(200 * time.Millisecond)
	defer pace.Stop()
	for ; e.t.Context().Err() == nil; <-pace.C {
		url := fmt.Sprintf("http://127.0.0.1:%d/events?topic=busy&%s", e.ports[e.calls.Add(1)%3], query)
		request, _ := http.NewRequestWithContext(e.t.Context(), http.MethodPost, url, strings.NewReader(body))
		if res, err := callers.Do(request); err == nil {
			_, _ = io.Copy(io.Discard, res.Body)
			_ = res.Body.Close()
			if res.StatusCode == http.StatusOK {
				return
			}
		}
	}
}

// awaitJournals waits until each partition has taken further events, and each node uses its journal. No copy may have lost its end.
func (e *eventsRun) awaitJournals(acknowledged []atomic.Int64) {
	var before []int64
	for p := range acknowledged {
		before = append(before, acknowledged[p].Load())
	}
	e.until("all partitions are busy", patience, func(ctx context.Context) error {
		for p := range acknowledged {
			if acknowledged[p].Load() < before[p]+6 {
				return fmt.Errorf("partition %d stands still", p)
			}
		}
		for _, m := range e.members {
			if m.metric(ctx, "rivven_topiclog_damage_total") > 0 {
				e.t.Fatalf("node %d has found a log damaged", m.id)
			}
			if m.metric(ctx, `rivven_topiclog_syncs_total{file="journal"}`) < 20 {
				return fmt.Errorf("node %d doesn't use its journal", m.id)
			}
		}
		return nil
	})
}
