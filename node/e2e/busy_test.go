//go:build long

package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
)

var busyWrites = flag.Int("e2e.writes", 5000, "how many values TestBusyMachineElectsNobody writes")

// busyEnvironment makes the test's own program use a processor until it is killed.
const busyEnvironment = "RIVVEN_E2E_BUSY"

const (
	busyProcesses = 8
	busyClients   = 64
	busyKeys      = 1000
)

// TestBusyMachineElectsNobody writes while other processes use all processors. With the default election timeouts, the leader must stay the same.
func TestBusyMachineElectsNobody(t *testing.T) {
	c := newCluster(t, 3)
	for _, m := range c.members {
		m.environment = []string{"RIVVEN_RAFT_ELECTION_TIMEOUT_MIN_MS=1000", "RIVVEN_RAFT_ELECTION_TIMEOUT_MAX_MS=2000"}
	}
	c.startAll()
	for range busyProcesses {
		busy := exec.Command(os.Args[0])
		busy.Env = append(os.Environ(), busyEnvironment+"=1")
		if err := busy.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = busy.Process.Kill()
			_ = busy.Wait()
		})
	}
	before := c.status(c.members[0])
	var number, failed atomic.Int64
	var clients sync.WaitGroup
	for id := range busyClients {
		cl := c.members[id%len(c.members)].client()
		clients.Go(func() {
			for n := number.Add(1); n <= int64(*busyWrites); n = number.Add(1) {
				if _, err := cl.PutConfig(context.Background(), fmt.Sprintf("busy%d", n%busyKeys), []byte("value")); err != nil {
					failed.Add(1)
					t.Logf("write %d: %v", n, err)
				}
			}
		})
	}
	clients.Wait()
	after := c.status(c.members[0])
	t.Logf("%d writes, %d of them failed", *busyWrites, failed.Load())
	if after.Term != before.Term || failed.Load() > 0 {
		t.Errorf("the term is %d after %d: want no election and no failed write", after.Term, before.Term)
	}
}
