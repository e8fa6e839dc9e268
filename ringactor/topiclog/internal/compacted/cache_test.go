package compacted

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestCacheIsBoundedAndKeepsWhatIsUsed(t *testing.T) {
	var c Cache
	busy := c.get(topic.Key{}, 1)
	busy.setBase(&Base{})
	busy.addRun(run{from: 0, to: 50})
	for i := uint64(100); i < 100+4*maxSeekHints; i += 2 {
		busy.addRun(run{from: i, to: i + 1})
		busy.base.addSeekHint(seekHint{Reach{Offset: i}, i})
		if s := busy.base.lastSeekHint(func(r Reach) bool { return r.Offset > i }); s.at != i || busy.skip(i) != i+1 {
			t.Fatalf("what was just learned about offset %d is forgotten", i)
		}
	}
	if len(busy.runs) > maxRuns || len(busy.base.seekHints) > maxSeekHints || busy.skip(0) != 50 {
		t.Errorf("the log has %d seek hints and %d runs, of which the first is %+v", len(busy.base.seekHints), len(busy.runs), busy.runs[0])
	}
	for partition := range uint32(50_000) {
		c.get(topic.Key{Topic: "idle", Partition: partition}, 1)
		if c.get(topic.Key{}, 0) != busy || c.Bytes() > maxCache+2*busy.bytes() {
			t.Fatalf("after %d logs, the cache has %d bytes, or has forgotten the busy one", partition, c.Bytes())
		}
	}
	if c.get(topic.Key{}, 2) == busy {
		t.Error("the cache has outlasted an election")
	}
}
