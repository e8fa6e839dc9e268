package logstore

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/journal"
)

// copyStore copies the files of an open store, as a killed process leaves them. Nothing may be written meanwhile.
func copyStore(t *testing.T, from string) string {
	t.Helper()
	to := t.TempDir()
	for _, name := range []string{DatabaseFile, JournalFile} {
		content, err := os.ReadFile(filepath.Join(from, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(to, name), content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return to
}

// TestBoltNeedsItsJournal kills a store and replaces its journal.
func TestBoltNeedsItsJournal(t *testing.T) {
	opts := testOptions()
	r := openRig(t, opts)
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(1, 1, 3, 10)})
	early := copyStore(t, r.dir)
	other := opts
	other.DirectoryID[0]++
	foreign := openRig(t, other)
	r.reopen()
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(4, 1, 3, 10)})
	for name, c := range map[string]struct {
		journal string
		want    string
	}{
		"none":      {"", "raft.journal is missing"},
		"older":     {filepath.Join(early, JournalFile), "generation"},
		"foreign":   {filepath.Join(foreign.dir, JournalFile), "directory"},
		"truncated": {os.DevNull, "bytes"},
	} {
		dir := copyStore(t, r.dir)
		path := filepath.Join(dir, JournalFile)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if c.journal != "" {
			content, err := os.ReadFile(c.journal)
			if err = errors.Join(err, os.WriteFile(path, content, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		var damage *DamageError
		if _, err := OpenBolt(dir, opts); !errors.As(err, &damage) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	r.dir = copyStore(t, r.dir)
	_ = r.Close()
	r.open()
	defer func() { _ = r.Close() }() // before its directory is removed
	if s := r.State("g"); s.LastIndex != 6 {
		t.Fatalf("with its own journal: %+v", s)
	}
}

// TestBoltIsCompleteWithoutJournalOnceClosed opens a closed store without its journal, and with the older one of another copy.
func TestBoltIsCompleteWithoutJournalOnceClosed(t *testing.T) {
	opts := testOptions()
	r := openRig(t, opts)
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(1, 1, 3, 10)})
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	early := copyStore(t, r.dir)
	r.open()
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(4, 1, 3, 10)})
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(early, JournalFile))
	if err = errors.Join(err, os.WriteFile(filepath.Join(r.dir, JournalFile), content, 0o600)); err != nil {
		t.Fatal(err)
	}
	r.open()
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(7, 1, 3, 10)})
	if err := errors.Join(r.Close(), os.Remove(filepath.Join(r.dir, JournalFile))); err != nil {
		t.Fatal(err)
	}
	r.open()
	if s := r.State("g"); s.LastIndex != 9 {
		t.Fatalf("%+v", s)
	}
}

// TestBoltWritesOnceForManyCommits counts what reaches the database.
func TestBoltWritesOnceForManyCommits(t *testing.T) {
	opts := testOptions()
	opts.JournalBytes = 1 << 20
	syncs := 0
	opts.openJournalFile = func(path string) (journal.File, error) {
		f, err := journal.OpenFile(path)
		return countedSyncs{f, &syncs}, err
	}
	r := openRig(t, opts)
	transaction := func() (id int) {
		_ = r.db.View(func(tx *bbolt.Tx) error { id = tx.ID(); return nil })
		return id
	}
	syncsBefore, before := syncs, transaction()
	for i := range uint64(100) {
		r.write(GroupWrite{Group: "g", Entries: sizedEntries(1+i, 1, 1, 100)})
	}
	if syncs != syncsBefore+100 || transaction() != before {
		t.Fatalf("%d syncs of the journal and %d transactions", syncs-syncsBefore, transaction()-before)
	}
	if entries, err := r.Entries("g", 1, 101, 1<<62); err != nil || len(entries) != 100 {
		t.Fatalf("%d entries, %v", len(entries), err)
	}
}

type countedSyncs struct {
	journal.File
	syncs *int
}

func (f countedSyncs) WriteSync(data []byte, at int64) error {
	*f.syncs++
	return f.File.WriteSync(data, at)
}
