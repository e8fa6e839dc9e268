package logstore

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

// Whatever is appended and removed, a log has consecutive entries, and the cache counts exactly the bytes of what all logs have.
func TestEntryCache(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newEntryCache(rapid.IntRange(0, 2000).Draw(t, "size"))
		logs := []*cachedLog{c.NewLog(), c.NewLog()}
		next := make([]uint64, len(logs)) // the index after the last entry, also if that was evicted
		for range rapid.IntRange(1, 50).Draw(t, "steps") {
			i := rapid.IntRange(0, len(logs)-1).Draw(t, "log")
			l := logs[i]
			switch rapid.IntRange(0, 3).Draw(t, "step") {
			case 0:
				if l.Len() == 0 {
					next[i] += rapid.Uint64Range(0, 3).Draw(t, "gap") // after a snapshot
				}
				var added []*raftpb.Entry
				for range rapid.IntRange(0, 5).Draw(t, "entries") {
					added = append(added, &raftpb.Entry{Index: proto.Uint64(next[i]), Data: make([]byte, rapid.IntRange(0, 200).Draw(t, "bytes"))})
					next[i]++
				}
				l.Append(added)
				if c.bytes > c.maxBytes {
					t.Fatalf("%d bytes in a cache of %d", c.bytes, c.maxBytes)
				}
			case 1:
				l.RemoveBefore(rapid.Uint64Range(0, next[i]).Draw(t, "before"))
			case 2:
				next[i] = rapid.Uint64Range(0, next[i]).Draw(t, "from")
				l.RemoveFrom(next[i])
			case 3:
				l.Clear()
			}
			bytes := 0
			for k, l := range logs {
				for j, e := range l.entries {
					bytes += cachedSize(e)
					if want := next[k] - uint64(l.Len()) + uint64(j); e.GetIndex() != want {
						t.Fatalf("log %d has entry %d in place of %d", k, e.GetIndex(), want)
					}
				}
			}
			if bytes != c.bytes {
				t.Fatalf("%d bytes, the cache counts %d", bytes, c.bytes)
			}
		}
	})
}

func TestEntryCacheEvictsTheOldestAppendOfAnyGroup(t *testing.T) {
	threeFrom := func(first uint64) (out []*raftpb.Entry) {
		for i := range uint64(3) {
			out = append(out, &raftpb.Entry{Index: new(first + i), Data: make([]byte, 1024)})
		}
		return out
	}
	cache := newEntryCache(10 << 10) // five entries that count 2 KiB
	cart, meta := cache.NewLog(), cache.NewLog()
	cart.Append(threeFrom(1))
	meta.Append(threeFrom(7))
	if cart.Len() != 0 || meta.Len() != 3 {
		t.Errorf("the logs keep %d and %d entries, want 0 and 3", cart.Len(), meta.Len())
	}
	if found, ok := meta.Range(8, 10); !ok || len(found) != 2 {
		t.Errorf("found %d entries, want 2", len(found))
	}
	if _, ok := meta.Range(6, 10); ok {
		t.Error("found a range that begins before the first entry")
	}
}
