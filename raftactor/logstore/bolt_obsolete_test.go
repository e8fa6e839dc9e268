package logstore

import (
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// TestObsoleteRecordsAreNotMoved writes entries that a snapshot replaces while they are in the journal only.
func TestObsoleteRecordsAreNotMoved(t *testing.T) {
	opts := testOptions()
	opts.JournalBytes = 1 << 20
	r := openRig(t, opts)
	for i := range uint64(100) {
		r.write(GroupWrite{Group: "g", Entries: sizedEntries(1+i, 1, 1, 1000), HardState: testHard(1, 1, 1+i)})
	}
	r.write(GroupWrite{Group: "g", Snapshot: &SnapshotRef{Group: "g", Index: 95, Term: 1}, Compact: 90})
	r.reopen()
	var bytes uint64
	for _, s := range r.index.segments {
		bytes += s.bytes
	}
	if bytes < 10_000 || bytes > 15_000 {
		t.Errorf("the database has %d bytes for ten entries of 1000", bytes)
	}
	if s := r.State("g"); s.FirstIndex != 91 || s.LastIndex != 100 || s.HardState.GetCommit() != 100 {
		t.Errorf("%+v", s)
	}
}

// TestObsoleteRecordsMayHaveUndoneOthers replaces the second half of a log that is in the database already, and then all that the log has by a snapshot.
func TestObsoleteRecordsMayHaveUndoneOthers(t *testing.T) {
	r := openRig(t, testOptions())
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(1, 1, 10, 10)}, GroupWrite{Group: "other", Entries: sizedEntries(1, 1, 1, 10)}) // which keeps the segment
	r.reopen()
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(5, 2, 2, 10)})
	r.write(GroupWrite{Group: "g", Snapshot: &SnapshotRef{Group: "g", Index: 6, Term: 2}, Compact: 6})
	r.reopen()
	if s := r.State("g"); s.FirstIndex != 7 || s.LastIndex != 6 {
		t.Errorf("the log has entries %d to %d, want none after 6", s.FirstIndex, s.LastIndex)
	}
}

// TestLogsAreTheSameWithoutObsoleteRecords makes random changes, and moves them to the database at random times.
func TestLogsAreTheSameWithoutObsoleteRecords(t *testing.T) {
	await.Medium(t)
	r := openRig(t, testOptions())
	rapid.Check(t, func(draw *rapid.T) {
		write := func(w GroupWrite) {
			if d := r.submit(w); d.Err != nil { // it refuses some, for example older snapshots
				draw.Fatal(d.Err)
			}
		}
		write(GroupWrite{Group: "g", Remove: true})
		write(GroupWrite{Group: "other", Remove: true})
		write(GroupWrite{Group: "other", Entries: sizedEntries(1, 1, 1, 10)}) // which keeps the segment
		for term := range rapid.Uint64Range(1, 30).Draw(draw, "writes") {
			s := r.State("g")
			first := max(s.FirstIndex, 1)
			switch rapid.IntRange(0, 20).Draw(draw, "write") {
			case 0:
				write(GroupWrite{Group: "g", Remove: true})
			case 1, 2:
				write(GroupWrite{Group: "g", HardState: testHard(term+1, 1, 0)})
			case 3, 4, 5, 6, 7:
				at := max(s.LastIndex, first)
				if rapid.Bool().Draw(draw, "partly") {
					at = rapid.Uint64Range(first, at).Draw(draw, "compact")
				}
				of, err := r.Term("g", at)
				if err != nil || of == 0 {
					of = term + 1 // the snapshot replaces the log
				}
				write(GroupWrite{Group: "g", Snapshot: &SnapshotRef{Group: "g", Index: at, Term: of}, Compact: at})
			case 8: // which moves everything to the database
				r.reopen()
			default:
				from := rapid.Uint64Range(first, max(s.LastIndex+1, first)).Draw(draw, "from")
				write(GroupWrite{Group: "g", Entries: sizedEntries(from, term+1, rapid.IntRange(1, 5).Draw(draw, "entries"), 10)})
			}
		}
		before, err := digest(r)
		if err != nil {
			draw.Fatal(err)
		}
		r.reopen()
		if after, err := digest(r); err != nil || after != before {
			draw.Fatalf("before: %s\nafter: %s, %v", before, after, err)
		}
	})
}

// TestNewestRecordsStayInTheJournal fills the journal several times, and kills the store after each move.
func TestNewestRecordsStayInTheJournal(t *testing.T) {
	await.Medium(t)
	for _, compacts := range []bool{false, true} {
		opts := testOptions()
		opts.SegmentBytes = 4000
		r := openRig(t, opts)
		r.bolt.opts.JournalBytes *= 4 // the size of an existing journal counts, not the option
		moves := 0
		for i := uint64(1); i <= 150; i++ {
			w := GroupWrite{Group: "g", Entries: sizedEntries(i, 1, 1, 800), HardState: testHard(1, 1, i)}
			if compacts && i%5 == 0 {
				w.Snapshot, w.Compact = &SnapshotRef{Group: "g", Index: i - 1, Term: 1}, i-1
			}
			before := len(r.pending.records)
			if r.write(w); len(r.pending.records) > before {
				continue
			}
			if moves++; len(r.pending.records) < 8 {
				t.Fatalf("%d of %d records stayed in the journal", len(r.pending.records), before+1)
			}
			killed, err := OpenBolt(copyStore(t, r.dir), opts)
			if err != nil {
				t.Fatal(err)
			}
			want, wantErr := digest(r)
			got, err := digest(killed)
			if err = errors.Join(err, wantErr, killed.Close()); err != nil || got != want {
				t.Fatalf("after entry %d: %s, want %s, error %v", i, got, want, err)
			}
		}
		if moves < 10 {
			t.Errorf("%d moves", moves)
		}
	}
}
