package snapshots

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// A peer that floods the actor with chunks of no transfer is answered each time and logged once a second.
func TestStrayChunksAreLoggedOnceASecond(t *testing.T) {
	net := newTestNetwork(t, Config{}, "a")
	a := net.nodes["a"]
	core, logs := observer.New(zap.WarnLevel)
	net.log = zap.New(core)
	net.add("b", Config{})
	b := net.nodes["b"]
	answers := 0
	net.onWire = func(_, _ string, m proto.Message) proto.Message { answers++; return m }
	const chunks = 1000
	for range 2 {
		for range chunks {
			b.Deliver(b.pid, &actors.Inbound{Peer: a.info, Class: actors.Bulk, Message: &logbase.Chunk{Transfer: 7, Data: []byte("x")}})
		}
		net.Settle()
		net.advance(time.Second)
	}
	lines := logs.FilterMessage("snapshot transfer refused").All()
	if len(lines) != 2 || answers != 2*chunks {
		t.Fatalf("%d chunks: %d lines and %d answers, want 2 and %d", 2*chunks, len(lines), answers, 2*chunks)
	}
	if n := lines[1].ContextMap()["suppressed"]; n != uint64(chunks-1) {
		t.Fatalf("the second line stands for %v more, want %d", n, chunks-1)
	}
}

// A snapshot of a group that doesn't run here has no use, and nobody would ever remove it.
func TestSnapshotOfAGroupThatDoesNotRunIsRefused(t *testing.T) {
	net := newTestNetwork(t, Config{}, "a", "b")
	a, b := net.nodes["a"], net.nodes["b"]
	ref := a.save(t, 5, testData(1000))
	stray := ref
	stray.Group = "nobody's"
	b.Deliver(b.pid, &actors.Inbound{Peer: a.info, Class: actors.Bulk, Message: &logbase.Offer{Transfer: 7, Ref: stray.ToProto()}})
	b.Deliver(b.pid, &actors.Inbound{Peer: a.info, Class: actors.Bulk, Message: &logbase.Chunk{
		Transfer: 7, Data: testData(1000), Checksum: crc32.Checksum(testData(1000), chunkTable),
	}})
	net.Settle()
	if refs, err := b.files.List(stray.Group); err != nil || len(refs) > 0 {
		t.Fatalf("stored %v, %v", refs, err)
	}
	b.runGroup(stray.Group)
	b.Deliver(b.pid, &actors.Inbound{Peer: a.info, Class: actors.Bulk, Message: &logbase.Offer{Transfer: 8, Ref: stray.ToProto()}})
	accepted := false
	net.onWire = func(_, _ string, m proto.Message) proto.Message {
		_, ok := m.(*logbase.Accept)
		accepted = accepted || ok
		return m
	}
	net.Settle()
	if !accepted {
		t.Fatal("the snapshot of a group that runs was not accepted")
	}
}

// A peer that sends one snapshot after another, without a leader that speaks of them, fills no disk.
func TestReceivedSnapshotsThatAreNotInstalledAreLimited(t *testing.T) {
	net := newTestNetwork(t, Config{}, "a", "b")
	a, b := net.nodes["a"], net.nodes["b"]
	var last logbase.SnapshotRef
	for i := range uint64(3 * maxReceived) {
		last = a.save(t, 10+i, testData(1000))
		a.sendTo("b", last, i)
		net.Settle()
		if sent := a.sent(t); sent.Err != nil {
			t.Fatal(sent.Err)
		}
	}
	refs, err := b.files.List("meta")
	if err != nil || len(refs) != maxReceived || refs[0].Index != last.Index {
		t.Fatalf("kept are %+v, %v; want the last %d", refs, err, maxReceived)
	}
}

func TestOrphanSnapshotsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	files, err := OpenDirectory(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range []string{"meta", "Gone", "gone"} {
		for i := range uint64(2) {
			w, err := files.Create(logbase.SnapshotRef{Group: group, Index: 1 + i, Term: 1})
			if err == nil {
				_, err = fmt.Fprint(w, "state of ", group)
			}
			if err == nil {
				_, err = w.Commit()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	own := filepath.Join(dir, "gone", "notes.txt") // not ours
	if err := os.WriteFile(own, []byte("keep"), 0o600); err != nil {
		t.Fatal(err)
	}
	if n, err := RemoveOrphans(dir, []string{"meta", "other"}); n != 4 || err != nil {
		t.Fatalf("%d files removed, %v; want 4", n, err)
	}
	left, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil || len(left) != 3 {
		t.Fatalf("left are %q, %v", left, err)
	}
	if refs, err := files.List("meta"); err != nil || len(refs) != 2 {
		t.Fatalf("the group that is there has %d snapshots, %v; want 2", len(refs), err)
	}
}
