//go:build long

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

const throttledPartitions = 6

// Each sync of one node takes 100 ms longer for a while, under a light load that leaves Raft idle.
func TestLogsGoOnWithoutAThrottledDisk(t *testing.T) { // not parallel: the other nodes' syncs have to be quick
	if _, err := exec.LookPath("strace"); err != nil && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
		t.Skip(err)
	}
	e := &eventsRun{example: startExample(t, "events")}
	e.command(e.members[0], "topics", "create", "busy", "--partitions", strconv.Itoa(throttledPartitions))
	e.awaitInSync("busy", 3)
	t.Logf("healthy: a median of %v", e.appendLightly())

	patient := e.members[2]
	endThrottling := e.throttleSyncs(patient)
	began := time.Now()
	t.Logf("throttled: a median of %v", e.appendLightly())
	e.appendUntil("the logs go on without the slow node", func(ctx context.Context) error { return e.checkSidelined(ctx, patient) })
	t.Logf("left out after %v", time.Since(began).Round(time.Second))
	var median time.Duration
	for range 25 { // for longer than a verdict lasts without new evidence
		median = e.appendLightly()
		e.must(e.checkInSync(t.Context(), "busy", 2))
	}
	t.Logf("without it: a median of %v", median)

	endThrottling()
	began = time.Now()
	e.appendUntil("the node returns", func(ctx context.Context) error { return e.checkInSync(ctx, "busy", 3) })
	t.Logf("back after %v", time.Since(began).Round(time.Second))
	e.noPanics()
}

func (e *eventsRun) throttleSyncs(m *member) (end func()) {
	const calls = "fsync,fdatasync,io_submit"
	strace := exec.CommandContext(e.t.Context(), "strace", "-f", "-o", os.DevNull, "-e", "trace="+calls, "-e", "inject="+calls+":delay_enter=100ms",
		"-p", strconv.Itoa(m.process.Process.Pid))
	said := &output{}
	strace.Stderr = said
	e.must(strace.Start())
	e.awaitOutput("strace attaches", said, func(text string) bool { return strings.Contains(text, "attached") })
	return func() {
		e.must(strace.Process.Signal(os.Interrupt))
		_ = strace.Wait()
	}
}

// appendLightly begins fifty appends a second for two seconds, and returns their median time.
func (e *eventsRun) appendLightly() time.Duration {
	var calls sync.WaitGroup
	took, pace := make([]time.Duration, 100), time.Tick(20*time.Millisecond)
	for i := range took {
		began := <-pace
		calls.Go(func() {
			e.appendBusy(e.http, fmt.Sprintf("partition=%d&writer=%d&sequence=1", i%throttledPartitions, rand.Uint64()|1), "tea\n")
			took[i] = time.Since(began).Round(100 * time.Microsecond)
		})
	}
	calls.Wait()
	slices.Sort(took)
	return took[len(took)/2]
}

func (e *eventsRun) appendUntil(what string, check func(context.Context) error) {
	e.t.Helper()
	e.until(what, 2*patience, func(ctx context.Context) error {
		e.appendLightly()
		return check(ctx)
	})
}

// checkSidelined returns nil if the status calls a node slow, and the node is in no in-sync set.
func (e *eventsRun) checkSidelined(ctx context.Context, m *member) error {
	status, err := e.api.Status(ctx)
	if err != nil {
		return err
	}
	isVerdict := func(f client.Finding) bool {
		return f.Cause == client.CauseNodeSlow && slices.Contains(f.Nodes, uint64(m.id))
	}
	if !slices.ContainsFunc(status.Diagnosis.Findings, isVerdict) {
		return fmt.Errorf("the findings are %+v", status.Diagnosis.Findings)
	}
	described, err := e.api.Topic(ctx, "busy")
	if err != nil {
		return err
	}
	for _, p := range described.Partitions {
		if slices.Contains(p.ISR, uint64(m.id)) {
			return fmt.Errorf("%+v", p)
		}
	}
	e.t.Logf("the findings are %+v", status.Diagnosis.Findings)
	return nil
}
