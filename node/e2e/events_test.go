//go:build long

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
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

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	eventsProducers, eventsPartitions = 4, 2
	eventsSteps                       = 9
	// One in so many acknowledgements is lost on its way to the producer.
	eventsLossEvery = 25
)

// eventsRun is a cluster of node/examples/events.
type eventsRun struct {
	*example
	brokers []string
	lost    atomic.Int64 // acknowledgements
}

// TestEventsSurviveKills sends numbered lines through the commands of node/examples/events, while it kills nodes, wipes
// their logs and loses acknowledgements. Each line must come back once and in order, also to a consumer that follows.
func TestEventsSurviveKills(t *testing.T) { // not parallel: its nodes and their load need the processors
	e := &eventsRun{example: startExample(t, "events")}
	t.Logf("-e2e.seed=%d", e.seed)
	for _, port := range e.ports {
		e.brokers = append(e.brokers, e.lossyProxy(port))
	}
	e.checkEdges()
	e.command(e.members[0], "topics", "create", "lines", "--partitions", strconv.Itoa(eventsPartitions))

	var following, producing sync.WaitGroup
	t.Cleanup(func() { following.Wait(); producing.Wait() })
	var followed [eventsPartitions]output
	for p := range followed {
		following.Go(func() {
			if err := e.client(p, nil, &followed[p], "consume", "lines", "--follow", "--partition", strconv.Itoa(p)); t.Context().Err() == nil {
				t.Errorf("consume --follow has ended: %v", err)
			}
		})
	}
	stop := make(chan struct{})
	var sent [eventsProducers]int
	for i := range sent {
		producing.Go(func() { sent[i] = e.produce(i, stop) })
	}
	progress := func() {
		for p := range followed {
			before := len(followed[p].String())
			e.awaitOutput("new lines arrive", &followed[p], func(text string) bool { return len(text) > before })
		}
	}
	random := rand.New(rand.NewPCG(e.seed, 0))
	for step := 1; step <= eventsSteps; step++ {
		progress()
		victim := e.members[random.IntN(3)]
		victim.kill()
		if step%3 == 0 {
			if err := os.RemoveAll(filepath.Join(victim.dataDir(), "events")); err != nil {
				t.Fatal(err)
			}
		}
		progress()
		e.run(victim)
		e.wait(victim, 3)
		e.awaitInSync("lines", 3)
	}
	close(stop)
	producing.Wait()
	for p := range followed {
		all := e.checkLines(p, sent)
		e.awaitOutput("the follower has the same lines", &followed[p], func(text string) bool { return text == all })
	}
	t.Logf("%v lines came back once, and %d acknowledgements were lost", sent, e.lost.Load())
	e.noPanics()
}

// lossyProxy returns the address of a proxy for one node. It breaks the connection in place of some acknowledgements.
func (e *eventsRun) lossyProxy(port int) string {
	var acks atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: fmt.Sprint("127.0.0.1:", port)})
	proxy.Transport = e.http.Transport
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.Method != http.MethodPost || r.StatusCode != http.StatusOK || acks.Add(1)%eventsLossEvery != 1 {
			return nil
		}
		e.lost.Add(1)
		return errors.New("lost")
	}
	server := httptest.NewServer(proxy)
	e.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// client runs produce or consume, which first asks the broker with a given index.
func (e *eventsRun) client(first int, in io.Reader, out io.Writer, args ...string) error {
	first %= len(e.brokers)
	brokers := strings.Join(slices.Concat(e.brokers[first:], e.brokers[:first]), ",")
	var stderr bytes.Buffer
	cmd := exec.CommandContext(e.t.Context(), e.programs.node, append(args, "--brokers", brokers, "--timeout", patience.String())...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%q: %w: %s", args, err, &stderr)
	}
	return nil
}

func (e *eventsRun) checkEdges() {
	longest := strings.Repeat("x", storage.MaxBytes-1) // a record takes one more byte
	odd := "\n\r\n\x00\xff\n" + longest + "\n" + strings.Repeat("\n", 2*storage.MaxEvents+1) + "no line break"
	for _, step := range []struct{ command, in, out, err string }{
		{command: "consume edges", err: "does not exist"},
		{command: "consume", err: "want one topic"},
		{command: "produce a/b", in: "tea\n", err: "topic name has"},
		{command: "produce edges", in: odd},
		{command: "produce edges --partition 1", in: "tea\n", err: "partition 1"},
		{command: "produce edges", in: "last\n" + longest + "x\n", err: "only the first 1 lines are stored"},
		{command: "consume edges", out: odd + "\nlast\n"},
		{command: "consume edges --since 1h", out: odd + "\nlast\n"},
		{command: "consume edges --since 2w --timeout 1d12h", out: odd + "\nlast\n"},
		{command: "consume edges --since 2999-01-01"},
		{command: "consume edges --since soon", err: "want a time"},
		{command: "produce empty"},
		{command: "consume empty"},
	} {
		var out strings.Builder
		err := e.client(0, strings.NewReader(step.in), &out, strings.Fields(step.command)...)
		if out.String() != step.out || (err == nil) != (step.err == "") || !strings.Contains(fmt.Sprint(err), step.err) {
			e.t.Fatalf("%s prints %.40q with error %v, want %.40q and %q", step.command, &out, err, step.out, step.err)
		}
	}
}

// produce runs one producer until stop is closed, and returns the number of its lines.
func (e *eventsRun) produce(producer int, stop <-chan struct{}) (lines int) {
	in, feed := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- e.client(producer, in, nil, "produce", "lines", "--partition", strconv.Itoa(producer%eventsPartitions))
		_ = in.Close()
	}()
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for isOpen := true; isOpen; {
		var batch []byte
		for range 20 {
			batch, lines = fmt.Appendln(batch, producer, lines), lines+1
		}
		_, err := feed.Write(batch)
		select {
		case <-pace.C:
			isOpen = err == nil && e.t.Context().Err() == nil
		case <-stop:
			isOpen = false
		}
	}
	_ = feed.Close()
	if err := <-ended; err != nil {
		e.t.Error(err)
	}
	return lines
}

// checkLines returns what consume prints of a partition. That must be each of its producers' lines, once and in order.
func (e *eventsRun) checkLines(partition int, sent [eventsProducers]int) string {
	var out strings.Builder
	if err := e.client(0, nil, &out, "consume", "lines", "--partition", strconv.Itoa(partition)); err != nil {
		e.t.Fatal(err)
	}
	var got, want [eventsProducers]int
	for line := range strings.Lines(out.String()) {
		producer := int(line[0]-'0') % eventsProducers
		if next := fmt.Sprintln(producer, got[producer]); line != next {
			e.t.Fatalf("partition %d has %q in place of %q", partition, line, next)
		}
		got[producer]++
	}
	for producer := partition; producer < eventsProducers; producer += eventsPartitions {
		want[producer] = sent[producer]
	}
	if got != want {
		e.t.Fatalf("partition %d has %v lines of the producers, want %v", partition, got, want)
	}
	return out.String()
}

func (e *eventsRun) awaitOutput(what string, out *output, ok func(string) bool) {
	e.t.Helper()
	e.until(what, patience, func(context.Context) error {
		if e.t.Failed() {
			e.t.FailNow()
		}
		if !ok(out.String()) {
			return fmt.Errorf("its output ends with %q", out.tail(100))
		}
		return nil
	})
}

// awaitInSync waits until each partition of a topic has so many replicas in sync, and none that has yet to confirm its log.
func (e *eventsRun) awaitInSync(name string, replicas int) {
	e.t.Helper()
	e.until(name+" is in sync", patience, func(ctx context.Context) error { return e.checkInSync(ctx, name, replicas) })
}

func (e *eventsRun) checkInSync(ctx context.Context, name string, replicas int) error {
	described, err := e.api.Topic(ctx, name)
	if err != nil {
		return err
	}
	for _, p := range described.Partitions {
		if len(p.ISR) != replicas || len(p.Lagging) > 0 || p.Leader == 0 {
			return fmt.Errorf("%+v", p)
		}
	}
	return nil
}
