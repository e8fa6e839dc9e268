package points

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
)

var writeGolden = flag.Bool("points.golden", false, "write the golden data of a format that has none yet")

// The key of the golden data protects nothing else.
const (
	goldenKeyFile = "testdata/format1.key"
	goldenBucket  = "testdata/format1"
)

var start = time.Date(2026, 1, 1, 9, 0, 0, 0, time.UTC)

func ExampleLineage() {
	var manifests []Point
	for _, n := range []Name{{Ticket: 1}, {Ticket: 2, Previous: 1}, {Ticket: 3, Previous: 2}, {Ticket: 4, Previous: 2, Oldest: 2}} {
		manifests = append(manifests, Point{Name: n})
	}
	for _, p := range Lineage(manifests) { // 1 has expired, and 3 came too late
		fmt.Println(p.Ticket)
	}
	// Output:
	// 2
	// 4
}

// series writes points of one group, each with one more entry, a minute apart.
type series struct {
	t          *testing.T
	bucket     bucket.Directory
	recipients packing.Recipients
	last       Name
	chain      *Chain
}

func (s *series) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *series) write(ticket uint64, keep time.Duration) (Point, *Manifest) {
	s.t.Helper()
	ctx, w := s.t.Context(), &Writer{Bucket: s.bucket, Series: "cluster", Ticket: ticket, Token: 0xabc, Recipients: s.recipients}
	if s.chain == nil {
		data := fmt.Append(nil, "state ", ticket)
		e, err := w.Add(ctx, "meta", data)
		s.must(err)
		s.chain = &Chain{Group: "meta", Snapshot: Snapshot{Index: 10 * ticket, Term: 2, Checksum: crc64.Checksum(data, dataTable), Extents: []Extent{e}}}
		s.chain.End = Position{Index: 10 * ticket, Term: 2}
	}
	entry := &raftpb.Entry{Index: new(s.chain.End.Index + 1), Term: new(uint64(2)), Data: fmt.Append(nil, ", entry ", ticket)}
	data, err := AppendEntries(nil, []*raftpb.Entry{entry})
	s.must(err)
	e, err := w.Add(ctx, "meta", data)
	s.must(err)
	s.chain.Log, s.chain.End, s.chain.Digest = append(s.chain.Log, e), PositionOf(entry), 1<<63+ticket
	name := Name{Ticket: ticket, Previous: s.last.Ticket, Oldest: s.last.Oldest, Elapsed: s.last.Elapsed + time.Minute, Token: 0xabc}
	name.Time = start.Add(name.Elapsed)
	manifests, err := Manifests(ctx, s.bucket, "cluster", 0)
	s.must(err)
	name.Oldest = OldestKept(manifests, name, keep)
	m := &Manifest{ClusterID: "cluster", ClusterName: "rivven", NodeID: 1, Voters: 3, Chains: []*Chain{s.chain}}
	s.must(w.Close(ctx, name, m))
	s.last = name
	return Point{Series: "cluster", Name: name}, m
}

// contents returns the snapshot and the entries of each point as a text.
func contents(ctx context.Context, b bucket.Bucket, keys packing.Keys) (all []string, _ error) {
	listed, err := List(ctx, b)
	if err != nil {
		return nil, err
	}
	for _, p := range listed {
		r, err := Open(ctx, b, p)
		if err != nil {
			return nil, err
		}
		r.Keys, r.Parallel = keys, 2
		text, err := io.ReadAll(r.Snapshot(ctx, r.Chains[0]))
		if err != nil {
			return nil, err
		}
		for entries, err := range r.Log(ctx, r.Chains[0]) {
			if err != nil {
				return nil, err
			}
			for _, e := range entries {
				text = append(text, e.GetData()...)
			}
		}
		all = append(all, string(text))
	}
	return all, nil
}

func (s *series) has(want ...string) {
	s.t.Helper()
	if got, err := contents(s.t.Context(), s.bucket, nil); err != nil || !slices.Equal(got, want) {
		s.t.Fatalf("the points are %q with the error %v, want %q", got, err, want)
	}
}

func (s *series) files(folder string) []string {
	names, _ := filepath.Glob(filepath.Join(string(s.bucket), "cluster", folder, "*"))
	return names
}

func (s *series) sweep(p Point, m *Manifest) {
	s.t.Helper()
	_, err := Sweep(s.t.Context(), s.bucket, p, m)
	s.must(err)
}

func TestSweepKeepsWhatPointsNeed(t *testing.T) {
	s := &series{t: t, bucket: bucket.Directory(t.TempDir())}
	const keep = 2 * time.Minute
	s.write(1, keep)
	s.write(2, keep)
	late := *s
	late.chain = nil
	s.write(4, keep)
	late.write(3, keep) // its attempt was given up
	s.has("state 1, entry 1", "state 1, entry 1, entry 2", "state 1, entry 1, entry 2, entry 4")
	s.chain = nil
	s.sweep(s.write(5, keep))
	s.has("state 1, entry 1, entry 2", "state 1, entry 1, entry 2, entry 4", "state 5, entry 5")
	if len(s.files("points")) != 3 || len(s.files("data")) != 4 {
		t.Fatalf("left are %q and %q", s.files("points"), s.files("data"))
	}
	s.write(6, keep)
	s.sweep(s.write(7, keep))
	if s.has("state 5, entry 5", "state 5, entry 5, entry 6", "state 5, entry 5, entry 6, entry 7"); len(s.files("data")) != 3 {
		t.Fatalf("left are %q", s.files("data"))
	}
	s.must(os.Remove(s.files("points")[1])) // later points still need its object
	s.sweep(s.write(8, time.Hour))
	s.has("state 5, entry 5", "state 5, entry 5, entry 6, entry 7", "state 5, entry 5, entry 6, entry 7, entry 8")
	s.must(os.Remove(s.files("data")[0]))
	p, m := s.write(9, time.Hour)
	if doubtful, err := Sweep(t.Context(), s.bucket, p, m); err != nil || !doubtful.Has(6) || !doubtful.Has(9) {
		t.Errorf("a sweep overlooks a missing object: %v, %v", doubtful, err)
	}
}

func TestDamageIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		folder string
		change func([]byte) []byte
		want   error
	}{
		"changed data":     {"data", func(b []byte) []byte { b[len(b)-1]++; return b }, ErrDamaged},
		"short data":       {"data", func(b []byte) []byte { return b[:3] }, ErrDamaged},
		"missing data":     {"data", nil, ErrMissing},
		"changed manifest": {"points", func(b []byte) []byte { b[len(b)/2]++; return b }, ErrDamaged},
		"empty manifest":   {"points", func([]byte) []byte { return nil }, ErrDamaged},
		"newer manifest":   {"points", func(b []byte) []byte { b[7] = '9'; return b }, ErrNewerFormat},
	} {
		s := &series{t: t, bucket: bucket.Directory(t.TempDir())}
		s.write(1, time.Hour)
		file := s.files(c.folder)[0]
		data, err := os.ReadFile(file)
		if s.must(errors.Join(err, os.Remove(file))); c.change != nil {
			s.must(os.WriteFile(file, c.change(data), 0o600))
		}
		if _, err := contents(t.Context(), s.bucket, nil); !errors.Is(err, c.want) || !strings.Contains(err.Error(), filepath.Base(file)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAnEntryThatIsLeftOutIsFound(t *testing.T) {
	for _, leftOut := range []int{0, 1} {
		s := &series{t: t, bucket: bucket.Directory(t.TempDir())}
		s.write(1, time.Hour)
		s.write(2, time.Hour)
		s.chain.Log = slices.Delete(s.chain.Log, leftOut, leftOut+1)
		s.write(3, time.Hour)
		if _, err := contents(t.Context(), s.bucket, nil); !errors.Is(err, ErrDamaged) {
			t.Errorf("without entry %d: %v", leftOut, err)
		}
	}
}

func TestGoldenDataOpens(t *testing.T) {
	key, err := os.ReadFile(goldenKeyFile)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := packing.ReadKeys(bytes.NewReader(key))
	s := &series{t: t, bucket: goldenBucket}
	if s.must(err); *writeGolden {
		s.must(os.Mkdir(goldenBucket, 0o750))
		s.write(1, time.Hour)
		s.recipients, err = packing.ParseRecipients([]string{strings.Fields(string(key))[3]})
		s.must(err)
		s.write(3, time.Hour)
	}
	if got, err := contents(t.Context(), s.bucket, keys); err != nil || !slices.Equal(got, []string{"state 1, entry 1", "state 1, entry 1, entry 3"}) {
		t.Errorf("got %q and %v", got, err)
	}
	if _, err := contents(t.Context(), s.bucket, nil); !errors.Is(err, packing.ErrNoKey) {
		t.Errorf("without the key: %v", err)
	}
	listed, err := List(t.Context(), s.bucket)
	s.must(err)
	r, err := Open(t.Context(), s.bucket, listed[1])
	s.must(err)
	if !r.Point.Time.Equal(start.Add(2*time.Minute)) || r.ClusterID != "cluster" || r.Voters != 3 || r.Chains[0].Digest != 1<<63+3 {
		t.Errorf("the point is %+v with %+v", r.Point, r.Manifest)
	}
}

func FuzzName(f *testing.F) {
	f.Add(Name{Ticket: 3, Previous: 2, Oldest: 1, Elapsed: time.Hour, Time: start, Token: 7}.String())
	f.Add(objectName(3, 7, 1))
	f.Fuzz(func(t *testing.T, text string) {
		if n, ok := ParseName(text); ok && (n.Elapsed < 0 || len(Lineage([]Point{{Name: n}})) != 1) {
			t.Fatalf("%q gives %+v", text, n)
		}
		if _, ok := ticketOf(text); ok && strings.ContainsAny(text, `/\.`) {
			t.Fatalf("%q passes for an object", text)
		}
	})
}

// FuzzManifest packs its input itself, because nearly no change would pass the checksum.
func FuzzManifest(f *testing.F) {
	f.Add([]byte(`{"chains":[{"group":"meta","snapshot":{"index":1,"term":1,"checksum":"0"},"end":{"index":2,"term":1},` +
		`"log":[{"object":"` + objectName(1, 1, 0) + `","length":9,"sum":"1","plain":9}]}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		packed, _ := packing.Recipients(nil).Pack([]byte(manifestMagic), text)
		for _, data := range [][]byte{text, packed} {
			m, err := decodeManifest(data)
			if err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrNewerFormat) || err == nil && m.Chains[0].Bytes() < 0 {
				t.Fatalf("got %+v and %v", m, err)
			}
		}
	})
}

func FuzzEntries(f *testing.F) {
	data, _ := AppendEntries(nil, []*raftpb.Entry{{Index: new(uint64(2)), Term: new(uint64(1))}, {Index: new(uint64(3)), Term: new(uint64(2)), Data: []byte("x")}})
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		entries, err := DecodeEntries(data, Position{Index: 1, Term: 1})
		if err == nil && entries[len(entries)-1].GetIndex() != uint64(len(entries))+1 {
			t.Fatalf("the entries have a gap: %v", entries)
		}
	})
}
