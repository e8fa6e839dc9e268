//go:build long

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

var (
	largeKeys    = flag.String("e2e.keys", "500000,5000000", "the sizes at which BenchmarkLargeState measures")
	timedUpdates = flag.Int("e2e.updates", largeUpdates, "how many updates BenchmarkLargeState times, after a third as many; a whole cycle of merges takes about one for each key")
	largeProgram = flag.String("e2e.large", "", "a build of internal/large to measure, such as that of another commit")
)

const (
	largeValueBytes = 1024
	largeUpdates    = 90_000
	largeLimit      = 30 * time.Minute
)

// largeCluster is three processes of internal/large with the default settings.
type largeCluster struct {
	*cluster
	app   string
	ports []int
	flags []string
}

// timers matches the settings with which other tests make a cluster react sooner.
var timers = regexp.MustCompile(`.*_ms: .*\n`)

// largeJob is the body of the app's routes.
type largeJob struct {
	First, Keys, Count, Callers int

	Broadcasts int
	ReadDelay  time.Duration
	node       int // the index of the member that runs the job
}

func (c *largeCluster) start(m *member) {
	m.app = true
	writeFile(c.t, m.config, timers.ReplaceAll([]byte(m.yaml()), nil))
	m.runProgram(c.app, m.environment, append([]string{"-config", m.config, "-listen", fmt.Sprint("127.0.0.1:", c.ports[m.id-1])}, c.flags...)...)
}

// try runs a job, and returns the median, the 99th percentile and the maximum of its requests' times.
func (c *largeCluster) try(ctx context.Context, route string, j largeJob) (times [3]time.Duration, err error) {
	body, _ := json.Marshal(j)
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://127.0.0.1:%d/%s", c.ports[j.node], route), bytes.NewReader(body))
	res, err := http.DefaultClient.Do(request)
	if err != nil {
		return times, err
	}
	defer res.Body.Close()
	answer, _ := io.ReadAll(res.Body)
	if json.Unmarshal(answer, &times) != nil {
		return times, errors.New(string(answer))
	}
	return times, nil
}

func (c *largeCluster) do(route string, j largeJob) [3]time.Duration {
	c.t.Helper()
	times, err := c.try(c.t.Context(), route, j)
	if err != nil {
		c.t.Fatalf("%s: %v", route, err)
	}
	return times
}

func (c *largeCluster) command(args ...string) {
	c.t.Helper()
	if out, err := exec.Command(mustProgram(c.t), args...).CombinedOutput(); err != nil {
		c.t.Fatalf("rivven-node %q: %v\n%s", args, err, out[max(len(out)-3000, 0):])
	}
}

func (c *largeCluster) waitForAll() {
	c.t.Helper()
	c.command("wait", "--nodes", "3", "--timeout", largeLimit.String(), "--server", fmt.Sprint("127.0.0.1:", c.members[2].admin))
}

// procField returns a field of a file below /proc, counted from the one that follows a label.
func (m *member) procField(file, label string, field int) float64 {
	m.mu.Lock()
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", m.process.Process.Pid, file))
	m.mu.Unlock()
	_, rest, _ := strings.Cut(string(text), label)
	if fields := strings.Fields(rest); field < len(fields) {
		n, _ := strconv.ParseFloat(fields[field], 64)
		return n
	}
	return 0
}

// cost returns the bytes that all nodes have written, and their processor time in microseconds.
func (c *cluster) cost() (written, cpu float64) {
	const tickMicroseconds = 10_000
	for _, m := range c.members {
		written += m.procField("io", "\nwrite_bytes:", 0)
		cpu += (m.procField("stat", ") ", 11) + m.procField("stat", ") ", 12)) * tickMicroseconds
	}
	return written, cpu
}

// passed returns the bytes that all nodes have passed to write calls. What they have written is
// more if the system writes whole pages, or larger units, for a part of one.
func (c *largeCluster) passed() (bytes float64) {
	for _, m := range c.members {
		bytes += m.procField("io", "wchar:", 0)
	}
	return bytes
}

func diskBytes(dir string) (bytes float64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil {
			if info, err := e.Info(); err == nil {
				bytes += float64(info.Sys().(*syscall.Stat_t).Blocks * 512)
			}
		}
		return nil
	})
	return bytes
}

// peaks returns the most anonymous resident memory and the largest data directory of any node
// while f runs.
func (c *largeCluster) peaks(f func()) (memory, disk float64) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var sampler sync.WaitGroup
	sampler.Go(func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			for _, m := range c.members {
				memory, disk = max(memory, m.procField("status", "RssAnon:", 0)*1024), max(disk, diskBytes(m.dataDir()))
			}
		}
	})
	defer sampler.Wait()
	defer cancel()
	f()
	return
}

// underLoad runs f while four callers update keys.
func (c *largeCluster) underLoad(keys int, f func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		if _, err := c.try(ctx, "update", largeJob{Keys: keys, Count: 1 << 40, Callers: 4}); ctx.Err() == nil {
			c.t.Errorf("an update fails: %v", err)
		}
	})
	defer load.Wait()
	defer cancel()
	f()
}

// restart kills all nodes, and returns the time from their start to the first answer.
func (c *largeCluster) restart(keys int) time.Duration {
	c.do("update", largeJob{Keys: keys, Count: largeUpdates / 10, Callers: 64})
	for _, m := range c.members {
		m.kill()
	}
	began := time.Now()
	for _, m := range c.members {
		c.start(m)
	}
	c.until("the first answer", largeLimit, func(ctx context.Context) error {
		_, err := c.try(ctx, "read", largeJob{Keys: keys, Count: 1, Callers: 1})
		return err
	})
	took := time.Since(began)
	c.waitForAll()
	return took
}

// replaceDisk empties node 3, and waits until it has all replicas again.
func (c *largeCluster) replaceDisk() {
	m := c.members[2]
	m.kill()
	c.command("recover", "reset", "--config", m.config)
	archives, _ := filepath.Glob(filepath.Join(m.dataDir(), "archive-*"))
	for _, archive := range archives {
		_ = os.RemoveAll(archive)
	}
	c.start(m)
	c.waitForAll()
}

func (c *largeCluster) measure(b *testing.B, filled, keys int) {
	report := func(value float64, unit string) { b.Logf("%d keys: %.2f %s", keys, value, unit) }
	phase := func(name string, f func()) {
		began := time.Now()
		memory, disk := c.peaks(f)
		b.Logf("%d keys: %s takes %.0f s, with at most %.0f MB of memory and %.2f times the stored bytes on a node",
			keys, name, time.Since(began).Seconds(), memory/1e6, disk/float64(keys*largeValueBytes))
	}
	phase("filling", func() { c.do("fill", largeJob{First: filled, Count: keys - filled, Callers: 512}) })
	phase("updating", func() {
		j := largeJob{Keys: keys, Count: *timedUpdates, Callers: 64}
		c.do("update", largeJob{Keys: keys, Count: j.Count / 3, Callers: 64}) // it fills the caches
		written, cpu := c.cost()
		passed, began := c.passed(), time.Now()
		times := c.do("update", j)
		writtenAfter, cpuAfter := c.cost()
		report(float64(j.Count)/time.Since(began).Seconds(), "updates/s")
		report((writtenAfter-written)/float64(j.Count)/3, "bytes written for an update on each node")
		report((c.passed()-passed)/float64(j.Count)/3, "bytes passed to write calls for an update on each node")
		report((cpuAfter-cpu)/float64(j.Count), "µs of processor time for an update on all nodes")
		b.Logf("%d keys: an update takes %v, and %v at the 99th percentile", keys, times[0], times[1])
	})
	phase("restarting", func() {
		starts := []time.Duration{c.restart(keys), c.restart(keys), c.restart(keys)}
		slices.Sort(starts)
		b.Logf("%d keys: the first answer comes %v after the start (of %v)", keys, starts[1], starts)
	})
	phase("a backup", func() {
		c.underLoad(keys, func() {
			if err := c.members[0].client().Backup(b.Context(), io.Discard); err != nil {
				b.Fatal(err)
			}
		})
	})
	phase("catching up", func() { c.underLoad(keys, c.replaceDisk) })
	c.do("read", largeJob{Keys: keys, Count: largeUpdates / 10, Callers: 64})
}

func startLarge(b *testing.B, flags ...string) *largeCluster {
	c := &largeCluster{cluster: newCluster(b, 3), ports: freeport.Ports(b, 3), flags: flags}
	if c.app = *largeProgram; c.app == "" {
		c.app = filepath.Join(c.dir, "large")
		if _, err := stdoutOf("go", "build", "-o", c.app, "github.com/hupe1980/rivven-cluster/node/e2e/internal/large"); err != nil {
			b.Fatal(err)
		}
	}
	for _, m := range c.members {
		c.start(m)
	}
	c.waitForAll()
	return c
}

// BenchmarkLargeKey appends lines of 100 bytes to a key, before and after it has a million.
func BenchmarkLargeKey(b *testing.B) {
	const appends = 10_000
	c := startLarge(b)
	measure := func(name string) {
		written, cpu := c.cost()
		times := c.do("append", largeJob{Keys: 1, Count: appends, Callers: 1})
		writtenAfter, cpuAfter := c.cost()
		b.Logf("%s key: an append takes %v, %.0f µs of processor time on all nodes, and writes %.0f bytes on each",
			name, times[0], (cpuAfter-cpu)/appends, (writtenAfter-written)/appends/3)
	}
	measure("empty")
	c.do("append", largeJob{Keys: 1000, Count: 1000, Callers: 4})
	measure("large")
	c.noPanics()
}

// BenchmarkLargeState grows one cluster to each size of -e2e.keys. Run it with -v -benchtime 1x.
func BenchmarkLargeState(b *testing.B) {
	c := startLarge(b)
	filled := 0
	for size := range strings.SplitSeq(*largeKeys, ",") {
		keys, err := strconv.Atoi(size)
		if err != nil || keys <= filled {
			b.Fatalf("-e2e.keys has %q, want ascending numbers", size)
		}
		c.measure(b, filled, keys)
		filled = keys
	}
	c.noPanics()
}
