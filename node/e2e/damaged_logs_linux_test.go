//go:build long

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func (o *operatedLog) appendEvents(count int) (events [][]byte) {
	for range count {
		event, err := o.appendEvent(0)
		o.must(err)
		events = append(events, event)
	}
	return events
}

func (o *operatedLog) filesOf(m *member) (names []string) {
	o.must(filepath.WalkDir(logsOf(m), func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// locate returns where a node stores an event, or "".
func (o *operatedLog) locate(m *member, event []byte) (file string, offset int64) {
	for _, name := range o.filesOf(m) {
		content, _ := os.ReadFile(name)
		if i := bytes.Index(content, bytes.TrimSpace(event)); i >= 0 {
			return name, int64(i)
		}
	}
	return "", 0
}

func (o *operatedLog) logLeader() *member {
	described, err := o.api.Topic(o.t.Context(), "orders")
	o.must(err)
	return o.members[described.Partitions[0].Leader-1]
}

// checkReads returns nil if a consumer gets these events first, through each node.
func (o *operatedLog) checkReads(events [][]byte) error {
	for broker := range o.brokers {
		var out bytes.Buffer
		if err := o.client(broker, nil, &out, "consume", "orders"); err != nil || !bytes.HasPrefix(out.Bytes(), bytes.Join(events, nil)) {
			return errors.Join(fmt.Errorf("a consumer gets %d of %d events", bytes.Count(out.Bytes(), []byte("\n")), len(events)), err)
		}
	}
	return nil
}

func TestOperatorAcceptsLostEvents(t *testing.T) {
	withLog(t, 1, nil, func(o *operatedLog) {
		events := o.appendEvents(300) // more than the leader keeps in memory
		for _, m := range o.members {
			name, offset := o.locate(m, events[5])
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			o.must(err)
			_, err = f.WriteAt([]byte{events[5][0] ^ 1}, offset)
			o.must(errors.Join(err, f.Close()))
		}
		if lines, err := o.request(http.MethodGet, "orders", 0, nil); !bytes.Equal(lines, bytes.Join(events[:5], nil)) {
			t.Fatalf("a reader gets %d bytes and error %v, want the five events before the damage", len(lines), err)
		}
		if _, err := o.request(http.MethodGet, "orders&cursor=5", 0, nil); err == nil {
			t.Fatal("a reader gets no error at the damaged event")
		}
		lost := o.awaitFinding(client.CauseTopicEventsLost, "offset 5 of orders/0")
		events = append(events, []byte("tea\n"))
		o.must(o.client(0, strings.NewReader("tea\n"), nil, "produce", "orders"))
		if out := o.operate("topics describe orders"); !strings.Contains(out, "offset 5 lost") {
			t.Errorf("the description lacks the gap:\n%s", out)
		}
		o.follow(lost)
		o.awaitHealth()
		o.operate("topics trim orders 0 --offset 6")
		o.must(o.checkReads(events[6:]))
	})
}

func TestOperatorSeesUnreadableSegment(t *testing.T) {
	if _, err := exec.LookPath("strace"); err != nil && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
		t.Skip(err)
	}
	withLog(t, 1, nil, func(o *operatedLog) {
		events, patient := o.appendEvents(300), o.logLeader()
		name, _ := o.locate(patient, events[5])
		o.must(syscall.Mount("proc", "/proc", "proc", 0, "")) // strace needs this namespace's process ids
		strace := exec.CommandContext(t.Context(), "strace", "-f", "-o", os.DevNull, "-P", name, "-e", "trace=pread64", "-e", "inject=pread64:error=EIO",
			"-p", strconv.Itoa(patient.process.Process.Pid))
		said := &output{}
		strace.Stderr = said
		o.must(strace.Start())
		o.awaitOutput("strace attaches", said, func(text string) bool { return strings.Contains(text, "attached") })
		o.must(o.checkReads(events))
		o.awaitFinding(client.CauseTopicCopyDamaged, fmt.Sprintf("node %d", patient.id))

		// The operator replaces the disk.
		patient.kill()
		_ = strace.Wait()
		o.must(os.RemoveAll(logsOf(patient)))
		o.run(patient)
		o.awaitCopy(patient, events[5])
		o.awaitHealth()
		o.must(o.checkReads(events))
	})
}

func (o *operatedLog) awaitCopy(m *member, event []byte) {
	o.t.Helper()
	o.ready(m)
	o.until("the node stores the event again", time.Minute, func(context.Context) error {
		if _, err := os.Stat(logsOf(m)); err != nil {
			return err
		}
		if name, _ := o.locate(m, event); name == "" {
			return errors.New("no file contains it")
		}
		return nil
	})
}

func TestOperatorSeesUnlinkedFiles(t *testing.T) {
	withLog(t, 1, nil, func(o *operatedLog) {
		unlink := func(m *member) {
			for _, name := range o.filesOf(m) {
				o.must(os.Remove(name))
			}
		}
		events, patient := o.appendEvents(10), o.logLeader()
		unlink(patient)
		o.awaitAppends()
		o.awaitCopy(patient, events[0])
		o.awaitHealth()
		o.must(o.checkReads(events))

		for _, m := range o.members {
			unlink(m)
		}
		if _, err := o.appendEvent(0); err == nil {
			t.Fatal("an append was acknowledged, although no file contains it")
		}
		o.follow(o.awaitFinding(client.CauseTopicOffline, "lost"))
		o.awaitAppends()
		o.awaitHealth()
	})
}
