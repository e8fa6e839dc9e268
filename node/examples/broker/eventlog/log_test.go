//go:build long

package eventlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

var testKey = topic.Key{Topic: "a-1.log", TopicID: strings.Repeat("ab", 16), Partition: 7}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// logOf returns a log with id 1, and one event for each of the epochs.
func logOf(t *testing.T, dir Dir, epochs ...uint64) *log {
	t.Helper()
	l := newLog(dir, fileName(testKey))
	_, err := l.open(t.Context(), 1)
	must(t, err)
	for _, epoch := range epochs {
		end := l.last().end
		if epoch != end.Epoch {
			must(t, l.append(t.Context(), &Record{End: &Mark{Epoch: epoch, Offset: end.Offset}}))
		}
		must(t, l.append(t.Context(), &Record{End: &Mark{Epoch: epoch, Offset: end.Offset + 1}, Events: [][]byte{fmt.Append(nil, epoch)}}))
	}
	return l
}

func TestFollowerKeepsOnlyWhatTheLeaderHas(t *testing.T) {
	for name, tc := range map[string]struct {
		leader, follower []uint64
		kept             uint64
	}{
		"behind":             {[]uint64{1, 1, 2}, []uint64{1}, 1},
		"longer epoch":       {[]uint64{1, 2}, []uint64{1, 1, 1}, 1},
		"alternating epochs": {[]uint64{1, 1, 3, 3, 5}, []uint64{1, 2, 2, 4, 4}, 1},
		"nothing in common":  {[]uint64{2}, []uint64{1}, 0},
	} {
		leader, follower := logOf(t, Dir(t.TempDir()), tc.leader...), logOf(t, Dir(t.TempDir()), tc.follower...)
		var kept uint64
		for follower.last().end != leader.last().end {
			m, err := leader.fetch(t.Context(), &Fetch{End: markOf(follower.last().end)})
			must(t, err)
			if m.TruncateTo != nil {
				must(t, follower.truncate(t.Context(), m.TruncateTo.position()))
			}
			kept = follower.last().end.Offset
			must(t, follower.append(t.Context(), m.Records...))
		}
		events, err := follower.events(t.Context(), 0, 100)
		if got := fmt.Sprintf("%s", events); err != nil || got != fmt.Sprint(tc.leader) || kept != tc.kept {
			t.Errorf("%s: the follower kept %d events and has %s, want %d and %v; error %v", name, kept, got, tc.kept, tc.leader, err)
		}
	}
}

func TestDamageChangesTheIDAndATornWriteDoesNot(t *testing.T) {
	dir := Dir(t.TempDir())
	whole := logOf(t, dir, 1, 1)
	data, err := os.ReadFile(dir.path(whole.name))
	must(t, err)
	kept := whole.index[2]
	for at := int(kept.size); at < len(data); at++ {
		flipped := slices.Clone(data)
		flipped[at] ^= 1
		for want, content := range map[topic.ID][]byte{1: data[:at], 2: flipped} {
			must(t, os.WriteFile(dir.path(whole.name), content, 0o600))
			l := newLog(dir, whole.name)
			if _, err := l.open(t.Context(), 2); err != nil || l.id != want || l.last() != kept {
				t.Fatalf("byte %d: id %d up to %v, want %d up to %v; error %v", at, l.id, l.last(), want, kept, err)
			}
		}
	}
}

func TestLargestRecordIsReadFromItsMiddle(t *testing.T) {
	dir := Dir(t.TempDir())
	events := [][]byte{make([]byte, MaxAppend-7), []byte("x")}
	if (&Append{Events: events}).check(testKey) != nil || (&Append{Events: append(events, nil)}).check(testKey) == nil {
		t.Fatal("the events are not exactly at the limit")
	}
	must(t, logOf(t, dir, 1).append(t.Context(), &Record{End: &Mark{Epoch: 1, Offset: 3}, Events: events}, &Record{End: &Mark{Epoch: 1, Offset: 5}, Events: events}))
	if got, err := logOf(t, dir).events(t.Context(), 4, 5); err != nil || len(got) != 1 || string(got[0]) != "x" {
		t.Errorf("got %d events and error %v, want only the last event", len(got), err)
	}
}

func TestStoredListsOnlyLogs(t *testing.T) {
	dir := Dir(t.TempDir() + "/logs")
	expect := func(want ...topic.Key) {
		t.Helper()
		got, err := Broker{Disk: func(topic.Host) Disk { return dir }}.Stored(t.Context(), topic.Host{})
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v; error %v", got, want, err)
		}
	}
	expect()
	must(t, dir.Create(t.Context(), logOf(t, dir).name+".old"))
	expect(testKey)
	must(t, errors.Join(dir.Remove(t.Context(), fileName(testKey)), dir.Remove(t.Context(), "missing/file")))
	expect()
}

func TestJobsOfAStoppedActorNeverOverlapItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		steps, release := make(chan string, 4), make(chan struct{})
		run := func(ctx context.Context, work func()) {
			j := &job{work: func(context.Context, *log) error { work(); return nil }}
			go func() { _ = j.run(ctx, newLog(Dir("unused"), "file")) }()
			synctest.Wait()
		}
		stopped, stop := context.WithCancel(t.Context())
		run(stopped, func() { <-release; steps <- "old" })
		stop()
		run(t.Context(), func() { steps <- "new" })
		close(release)
		order := <-steps + " " + <-steps
		synctest.Wait()
		run(stopped, func() { steps <- "late" })
		if order != "old new" || len(steps) > 0 {
			t.Errorf("the order is %q, with %d late jobs", order, len(steps))
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("event"), encode(nil, &Record{}))
	f.Fuzz(func(t *testing.T, event, rest []byte) {
		event = event[:min(len(event), MaxAppend)]
		records, _ := decode(append(encode(nil, &Record{Events: [][]byte{event}}), rest...))
		if len(records) == 0 || !bytes.Equal(records[0].Events[0], event) {
			t.Errorf("what follows a record has changed it to %v", records)
		}
	})
}

// A power failure can leave a file with its new size, but without the new bytes.
func TestUnsyncedZerosAreATornWrite(t *testing.T) {
	dir := Dir(t.TempDir())
	whole := logOf(t, dir, 1, 1)
	kept := whole.last()
	must(t, whole.append(t.Context(), &Record{End: &Mark{Epoch: 1, Offset: 3}, Events: [][]byte{bytes.Repeat([]byte("x"), 5000)}}))
	data, err := os.ReadFile(dir.path(whole.name))
	must(t, err)
	zeroed := func(from, size int) []byte { return append(slices.Clone(data[:from]), make([]byte, size-from)...) }
	damaged := zeroed(int(kept.size), 9000)
	damaged[kept.size-1] ^= 1
	for name, tc := range map[string]struct {
		content []byte
		id      topic.ID
		last    entry
	}{
		"a few after a record":  {zeroed(int(kept.size), int(kept.size)+frameSize), 1, kept},
		"many after a record":   {zeroed(int(kept.size), 3*readSize), 1, kept},
		"from within a frame":   {zeroed(int(kept.size)+5, len(data)), 1, kept},
		"the last page":         {zeroed(4096, len(data)), 1, kept},
		"from within a record":  {zeroed(len(data)-3, 9000), 1, kept},
		"the header":            {zeroed(0, headerSize), 2, whole.index[0]},
		"after a damaged one":   {damaged, 2, whole.index[2]},
		"before further bytes":  {append(zeroed(int(kept.size), 2*readSize), 1), 2, kept},
		"only in the last byte": {zeroed(len(data)-1, len(data)), 2, kept},
	} {
		must(t, os.WriteFile(dir.path(whole.name), tc.content, 0o600))
		for range 2 {
			l := newLog(dir, whole.name)
			if _, err := l.open(t.Context(), 2); err != nil || l.id != tc.id || l.last() != tc.last {
				t.Errorf("zeros %s: id %d up to %v, want %d up to %v; error %v", name, l.id, l.last(), tc.id, tc.last, err)
			}
		}
	}
}
