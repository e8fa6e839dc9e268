//go:build long && unix

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// askKV sends a request to the example kv.
func (m *member) askKV(ctx context.Context, method, path, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+m.address()+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	res, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = res.Body.Close() }()
	answer, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", res.Status, answer)
	}
	return strings.TrimSpace(string(answer)), err
}

// awaitKV repeats a request until it succeeds.
func (m *member) awaitKV(method, path, body string) (answer string) {
	m.c.t.Helper()
	m.c.until(fmt.Sprintf("node %d answers %s %s", m.id, method, path), patience, func(ctx context.Context) (err error) {
		answer, err = m.askKV(ctx, method, path, body)
		return err
	})
	return answer
}

// awaitRing waits until the members see just each other as up, and reach the same owner for each key. All of them must own some.
func (c *cluster) awaitRing(up ...*member) {
	c.t.Helper()
	c.until("the nodes agree on their ring", patience, func(ctx context.Context) error {
		for _, m := range up {
			view, err := m.askKV(ctx, http.MethodGet, "/members", "")
			if err != nil {
				return err
			}
			for _, other := range c.members {
				if strings.Contains(view, fmt.Sprint(other.id, ":true")) != slices.Contains(up, other) {
					return fmt.Errorf("node %d sees %s", m.id, view)
				}
			}
		}
		owners := map[string]bool{}
		for key := range 30 {
			answers := map[string]bool{}
			for _, m := range up {
				answer, err := m.askKV(ctx, http.MethodGet, fmt.Sprint("/owners/", key), "")
				if err != nil {
					return err
				}
				owner, _, _ := strings.Cut(answer, " owns ")
				answers[answer], owners[owner] = true, true
			}
			if len(answers) != 1 {
				return fmt.Errorf("the answers differ: %v", answers)
			}
		}
		if len(owners) != len(up) {
			return fmt.Errorf("the owners are %v", owners)
		}
		return nil
	})
}

// kvWriter writes new keys through one node after the other, and remembers those that were acknowledged.
type kvWriter struct {
	acknowledged sync.Map
	count        atomic.Int64
	next         atomic.Int64
}

func (w *kvWriter) run(ctx context.Context, members []*member) {
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for ctx.Err() == nil {
		i := int(w.next.Add(1))
		key := strconv.Itoa(i)
		if _, err := members[i%len(members)].askKV(ctx, http.MethodPut, "/keys/"+key, "value "+key); err == nil {
			w.acknowledged.Store(key, true)
			w.count.Add(1)
		}
		<-pace.C
	}
}

func TestExampleKV(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(repositoryRoot(t), "node/examples/kv")
	source := textOf(t, filepath.Join(dir, "main.go")) + textOf(t, filepath.Join(dir, "routes.go"))
	if lines := strings.Count(source, "\n"); lines > 170 {
		t.Errorf("a node of the example has %d lines, want at most 170", lines)
	}
	kv, c := mustBuild(t, "node/examples/kv"), newCluster(t, 3)
	for _, m := range c.members {
		m.runPart(kv)
	}
	ctx, stop := context.WithCancel(t.Context())
	var writer kvWriter
	var writing sync.WaitGroup
	for range 4 {
		writing.Go(func() { writer.run(ctx, c.members) })
	}
	defer writing.Wait()
	defer stop()
	works := func(up ...*member) {
		t.Helper()
		c.awaitRing(up...)
		before := writer.count.Load()
		c.until("writes are acknowledged", patience, func(context.Context) error {
			if written := writer.count.Load() - before; written < 50 {
				return fmt.Errorf("only %d are", written)
			}
			return nil
		})
	}

	works(c.members...)
	for i, m := range c.members { // one of them leads when it is killed
		m.kill()
		works(c.members[(i+1)%3], c.members[(i+2)%3])
		m.runPart(kv)
		works(c.members...)
	}
	for _, m := range c.members {
		m.kill()
	}
	c.members[0].runPart(kv)
	c.awaitRing(c.members[0]) // the ring needs no majority
	for _, m := range c.members[1:] {
		m.runPart(kv)
	}
	works(c.members...)
	stop()
	writing.Wait()

	for key := range writer.acknowledged.Range {
		for _, m := range c.members {
			if got, want := m.awaitKV(http.MethodGet, fmt.Sprint("/keys/", key), ""), fmt.Sprint("value ", key); got != want {
				t.Fatalf("node %d has %q, want %q", m.id, got, want)
			}
		}
	}
	t.Logf("all %d acknowledged writes are there", writer.count.Load())
}
