package logstore

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func changeFile(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	content, errRead := os.ReadFile(path)
	file, err := os.OpenFile(path, os.O_WRONLY, 0) // Windows doesn't let a mapped file be emptied
	if err = errors.Join(errRead, err); err != nil {
		t.Fatal(err)
	}
	changed := change(content)
	if _, err = file.Write(changed); err == nil && len(changed) < len(content) {
		err = file.Truncate(int64(len(changed)))
	}
	if err = errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

func wantRefused(t *testing.T, dir string, opts BoltOptions) {
	t.Helper()
	for range 2 { // the first attempt must not remove the evidence
		var damage *DamageError
		s, err := OpenBolt(dir, opts)
		if err == nil {
			t.Errorf("it opens, with entries up to %d", s.State("g").LastIndex)
			_ = s.Close()
		} else if !errors.As(err, &damage) {
			t.Error(err)
		}
	}
}

func TestBoltRefusesAJournalWithoutItsEnd(t *testing.T) {
	opts := testOptions()
	opts.JournalBytes, opts.Synchronous = 1<<20, true
	r := openRig(t, opts)
	for i := range uint64(40) {
		r.write(GroupWrite{Group: "g", Entries: sizedEntries(1+i, 1, 1, 10)})
	}
	frame := func(n int) int { return 4096 + 512*n }
	for name, change := range map[string]func([]byte) []byte{
		"cut":                 func(b []byte) []byte { return b[:frame(17)] },
		"cut to a valid size": func(b []byte) []byte { return b[:frame(16)] },
		"zeroed":              func(b []byte) []byte { clear(b[frame(17):]); return b },
		"all frames zeroed":   func(b []byte) []byte { clear(b[frame(0):]); return b },
		"last frame zeroed":   func(b []byte) []byte { clear(b[frame(39):frame(40)]); return b },
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyStore(t, r.dir)
			changeFile(t, filepath.Join(dir, JournalFile), change)
			wantRefused(t, dir, opts)
		})
	}
}

func TestBoltRefusesADatabaseOfAnEarlierStart(t *testing.T) {
	opts := testOptions()
	opts.Synchronous = true
	r := openRig(t, opts)
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(1, 1, 3, 10)})
	running := copyStore(t, r.dir)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	stopped := copyStore(t, r.dir)
	r.open()
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(4, 1, 3, 10)})
	for _, old := range []string{running, stopped} {
		dir := copyStore(t, r.dir)
		if err := os.Rename(filepath.Join(old, DatabaseFile), filepath.Join(dir, DatabaseFile)); err != nil {
			t.Fatal(err)
		}
		wantRefused(t, dir, opts)
	}
}

// A record is damaged while the store is open. After its group was rebuilt, the store opens again.
func TestBoltDropsADamagedRecordThatWasReplaced(t *testing.T) {
	opts := testOptions()
	opts.Synchronous = true
	r := openRig(t, opts)
	entries := sizedEntries(1, 1, 1, 10)
	entries[0].Data = []byte("this entry gets damaged")
	r.write(GroupWrite{Group: "g", Entries: entries})
	r.write(GroupWrite{Group: "other", Entries: sizedEntries(1, 1, 3, 100), HardState: testHard(1, 1, 3)})
	r.reopen()
	changeFile(t, filepath.Join(r.dir, DatabaseFile), func(b []byte) []byte {
		return bytes.ReplaceAll(b, entries[0].GetData(), bytes.ToUpper(entries[0].GetData()))
	})
	var damage *DamageError
	if _, err := r.Entries("g", 1, 2, 1<<20); !errors.As(err, &damage) {
		t.Fatal(err)
	}
	r.write(GroupWrite{Group: "other", Entries: sizedEntries(4, 1, 1, 100)})
	r.write(GroupWrite{Group: "g", Snapshot: &SnapshotRef{Group: "g", Index: 5, Term: 1}, Compact: 5})
	r.reopen()
	if got, err := r.Entries("other", 1, 5, 1<<20); err != nil || len(got) != 4 || r.State("g").LastIndex != 5 {
		t.Fatalf("%d entries, %v, %+v", len(got), err, r.State("g"))
	}
}
