//go:build long

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

const (
	brokerLines      = 1_000_000
	brokerKills      = 20
	brokerProducers  = 4
	brokerPartitions = 6
	brokerLongest    = 512 << 10 // the example's limit for a line
)

// TestBroker sends a million lines of Go's sources through the commands of node/examples/broker. Meanwhile
// it kills nodes, and replaces all three as docs/operate/nodes.md says.
func TestBroker(t *testing.T) { // not parallel: its nodes and their load need the processors
	b := &brokerRun{example: startExample(t, "broker")}
	t.Logf("-e2e.seed=%d", b.seed)
	b.nodes, b.ports = slices.Clone(b.members), append(b.ports, freeport.Ports(t, 3)...)
	b.checkEdges()
	b.command(b.nodes[0], "topics", "create", "sources", "--partitions", strconv.Itoa(brokerPartitions))
	var producing sync.WaitGroup
	t.Cleanup(producing.Wait)
	for lines := range slices.Chunk(goSourceLines(t), brokerLines/brokerProducers) {
		p := &producer{lines: lines}
		b.producers = append(b.producers, p)
		producing.Go(func() { b.produce(p) })
	}

	const steps = brokerKills + 3
	random := rand.New(rand.NewPCG(b.seed, 0))
	for step := 1; step <= steps; step++ {
		began := time.Now()
		b.released.Store(int64(step * brokerLines / brokerProducers / (steps + 1)))
		b.awaitAcks()
		if step%7 == 0 {
			b.replaceOldest()
		} else {
			victim := b.nodes[random.IntN(3)]
			victim.kill()
			b.awaitAcks()
			b.run(victim)
			b.wait(victim, 3)
		}
		t.Logf("step %d took %.1f s", step, time.Since(began).Seconds())
	}
	b.released.Store(releaseAll)
	producing.Wait()
	b.checkLines()
	b.noPanics()
}

type brokerRun struct {
	*example
	nodes     []*member // of the cluster now, the oldest first
	producers []*producer
	released  atomic.Int64 // the line that each producer should approach
}

const releaseAll = 1 << 30

// producer is a process of "produce --offsets", which prints a line for each line that is acknowledged.
type producer struct {
	lines   []string
	acks    bytes.Buffer
	batches atomic.Int64
	latest  [brokerPartitions]atomic.Int64 // by partition: the value of batches at its last acknowledgement
}

func (p *producer) Write(acks []byte) (int, error) {
	from, batch := p.acks.Len(), p.batches.Add(1)
	p.acks.Write(acks)
	for all, i := p.acks.Bytes(), from; i < len(all); i++ {
		if i == 0 || all[i-1] == '\n' {
			p.latest[all[i]-'0'].Store(batch)
		}
	}
	return len(acks), nil
}

func goSourceLines(t *testing.T) (lines []string) {
	root, err := stdoutOf("go", "env", "GOROOT")
	if err != nil {
		t.Fatal(err)
	}
	sources := os.DirFS(filepath.Join(strings.TrimSpace(string(root)), "src"))
	err = fs.WalkDir(sources, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(name, ".go") || len(lines) >= brokerLines {
			return err
		}
		text, err := fs.ReadFile(sources, name)
		for line := range strings.Lines(string(text)) {
			if strings.HasSuffix(line, "\n") && len(line) <= brokerLongest {
				lines = append(lines, line)
			}
		}
		return err
	})
	if err != nil || len(lines) < brokerLines {
		t.Fatalf("Go's sources have %d lines: %v", len(lines), err)
	}
	return lines[:brokerLines]
}

// client runs produce or consume.
func (b *brokerRun) client(in io.Reader, out io.Writer, args ...string) error {
	var brokers []string
	for _, port := range b.ports {
		brokers = append(brokers, fmt.Sprint("127.0.0.1:", port))
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(b.t.Context(), b.programs.node, append(args, "--brokers", strings.Join(brokers, ","), "--timeout", patience.String())...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", args[0], err, &stderr)
	}
	return nil
}

func (b *brokerRun) checkEdges() {
	odd := "\n\r\n\x00\xff\n" + strings.Repeat("x", brokerLongest) + "\nno line break"
	for _, tc := range []struct{ command, in, out, err string }{
		{command: "consume edges", err: "does not exist"},
		{command: "produce a/b", err: "topic name has"},
		{command: "produce edges"},
		{command: "produce edges", in: odd},
		{command: "produce edges", in: "last\n" + strings.Repeat("x", brokerLongest+1) + "\n", err: "a line has more than"},
		{command: "consume edges", out: odd + "\nlast\n"},
	} {
		var out strings.Builder
		err := b.client(strings.NewReader(tc.in), &out, strings.Fields(tc.command)...)
		if out.String() != tc.out || (err == nil) != (tc.err == "") || !strings.Contains(fmt.Sprint(err), tc.err) {
			b.t.Fatalf("%s prints %.40q with error %v, want %.40q and %q", tc.command, &out, err, tc.out, tc.err)
		}
	}
}

// produce slows down as it approaches the released line, but never stops, so that every fault meets writes.
func (b *brokerRun) produce(p *producer) {
	in, feed := io.Pipe()
	defer func() { _ = in.Close() }()
	go func() {
		pace := time.NewTicker(20 * time.Millisecond)
		defer pace.Stop()
		var err error
		for sent := 0; sent < len(p.lines) && err == nil; <-pace.C {
			next := min(len(p.lines), sent+max(1, (int(b.released.Load())-sent)/30))
			_, err = io.WriteString(feed, strings.Join(p.lines[sent:next], ""))
			sent = next
		}
		_ = feed.Close()
	}()
	if err := b.client(in, p, "produce", "sources", "--offsets"); err != nil {
		b.t.Error(err)
	}
}

// awaitAcks waits until every partition has acknowledged more lines of every producer.
func (b *brokerRun) awaitAcks() {
	b.t.Helper()
	var before []int64
	for _, p := range b.producers {
		before = append(before, p.batches.Load())
	}
	b.until("all partitions acknowledge", patience, func(context.Context) error {
		if b.t.Failed() {
			b.t.FailNow()
		}
		for i, p := range b.producers {
			for partition := range p.latest {
				if p.latest[partition].Load() <= before[i] {
					return fmt.Errorf("producer %d waits for partition %d", i, partition)
				}
			}
		}
		return nil
	})
}

func (b *brokerRun) replaceOldest() {
	old, added := b.nodes[0], b.add(len(b.members)+1)
	b.nodes, added.app = append(b.nodes[1:], added), true
	for _, m := range b.nodes {
		m.peers = []string{b.nodes[0].address(), b.nodes[1].address(), added.address()}
	}
	b.run(added)
	b.wait(added, 4)
	b.command(added, "members", "drain", strconv.Itoa(old.id))
	b.stop(old)
	old.wipe()
	b.command(added, "members", "remove", strconv.Itoa(old.id))
	b.wait(added, 3)
}

// checkLines finds each line at the offset that was acknowledged. All other events must be repeated lines.
func (b *brokerRun) checkLines() {
	var out strings.Builder
	if err := b.client(nil, &out, "consume", "sources", "--offsets"); err != nil {
		b.t.Fatal(err)
	}
	logs := map[string][]string{}
	for line := range strings.Lines(out.String()) {
		fields := strings.SplitN(line, " ", 3)
		logs[fields[0]] = append(logs[fields[0]], fields[2])
	}
	sent := map[string]bool{}
	for _, p := range b.producers {
		acks, next := strings.Fields(p.acks.String()), map[string]int{}
		if len(acks) != 2*len(p.lines) {
			b.t.Fatalf("%d of %d lines are acknowledged", len(acks)/2, len(p.lines))
		}
		for i, line := range p.lines {
			partition := acks[2*i]
			offset, err := strconv.Atoi(acks[2*i+1])
			if log := logs[partition]; err != nil || offset < next[partition] || offset >= len(log) || log[offset] != line {
				b.t.Fatalf("%q was acknowledged at %s/%d after %d, and is lost or out of order; the log ends at %d", line, partition, offset, next[partition]-1, len(log))
			}
			logs[partition][offset], next[partition], sent[line] = "", offset+1, true
		}
	}
	for partition, log := range logs {
		if i := slices.IndexFunc(log, func(line string) bool { return line != "" && !sent[line] }); i >= 0 {
			b.t.Errorf("nobody has sent %q, which is at %s/%d", log[i], partition, i)
		}
	}
	b.t.Logf("all %d lines came back, and %d repeats after unknown outcomes", brokerLines, strings.Count(out.String(), "\n")-brokerLines)
}
