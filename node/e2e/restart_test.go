//go:build long

package e2e

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

const (
	restartClients = 4
	restartRounds  = 5   // restarts of each node
	restartWrites  = 500 // acknowledged before each restart
)

// TestRollingRestart restarts each of three nodes five times, one at a time, as an upgrade does. Four clients write meanwhile, and
// none of their requests may fail.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	w := c.startWriters(restartClients)
	for round := range restartRounds {
		for _, m := range c.members {
			w.await(restartWrites)
			led := c.leader(m) == m
			began := time.Now()
			m.signal(interrupt)
			if code := m.wait(time.Minute); code != 0 {
				t.Fatalf("node %d exits with %d:\n%s", m.id, code, m.log.tail(3000))
			}
			drained := time.Since(began)
			m.start()
			c.ready(c.members...)
			t.Logf("restart %d of node %d: leader %v, drained in %v, ready after %v", round+1, m.id, led, drained.Round(time.Millisecond), time.Since(began).Round(time.Millisecond))
		}
	}
	w.end()
	t.Logf("%d writes, %d failed; longest time without an acknowledged write: %v; slowest write: %v",
		w.writes, len(w.failures), w.gap.Round(time.Millisecond), w.slowest.Round(time.Millisecond))
	for _, failure := range w.failures {
		t.Error(failure)
	}
	c.keepsLast(w)
	c.noPanics()
}

// writers are clients that each write one key repeatedly.
type writers struct {
	stop    chan struct{}
	did     chan struct{} // a write was acknowledged
	clients sync.WaitGroup

	mu       sync.Mutex
	writes   int
	failures []string
	acked    map[int]int   // the last acknowledged number of each client
	last     time.Time     // when a write was last acknowledged
	gap      time.Duration // the longest time between two acknowledged writes
	slowest  time.Duration
}

func (c *cluster) startWriters(count int) *writers {
	c.t.Helper()
	w := &writers{stop: make(chan struct{}), did: make(chan struct{}, 1), acked: make(map[int]int), last: time.Now()}
	var addresses []string
	for _, m := range c.members {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", m.admin))
	}
	for id := range count {
		cl, err := client.New(client.Config{Addresses: addresses})
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(cl.Close)
		w.clients.Go(func() { w.write(cl, id) })
	}
	return w
}

func (w *writers) write(cl *client.Client, id int) {
	for number := 0; ; number++ {
		select {
		case <-w.stop:
			return
		default:
		}
		began := time.Now()
		_, err := cl.PutConfig(context.Background(), fmt.Sprintf("writer%d", id), fmt.Append(nil, number))
		w.record(id, number, began, err)
	}
}

func (w *writers) record(id, number int, began time.Time, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes++
	now := time.Now()
	w.slowest = max(w.slowest, now.Sub(began))
	if err != nil {
		w.failures = append(w.failures, fmt.Sprintf("client %d, write %d at %s, after %v: %v",
			id, number, began.Format(time.TimeOnly+".000"), now.Sub(began).Round(time.Millisecond), err))
		return
	}
	w.gap, w.last, w.acked[id] = max(w.gap, now.Sub(w.last)), now, number
	select {
	case w.did <- struct{}{}:
	default:
	}
}

// await returns after the given number of further acknowledged writes.
func (w *writers) await(count int) {
	for range count {
		<-w.did
	}
}

// keepsLast reads the last acknowledged value of every client from every node.
func (c *cluster) keepsLast(w *writers) {
	c.t.Helper()
	for _, m := range c.members {
		for id, number := range w.acked {
			entry, err := m.client().GetConfig(c.t.Context(), fmt.Sprintf("writer%d", id))
			if err != nil || string(entry.Value) != strconv.Itoa(number) {
				c.t.Errorf("node %d: writer%d is %+v, %v; acknowledged was %d", m.id, id, entry, err, number)
			}
		}
	}
}

func (w *writers) end() {
	close(w.stop)
	w.clients.Wait()
}
