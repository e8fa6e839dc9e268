package events_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
)

// A reader gets every record after its position in order, or learns that some are lost.
func TestReadersMissNoRecordWithoutKnowing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.IntRange(1, 20).Draw(t, "limit")
		log := events.NewLog[uint64](limit)
		var all []uint64    // positions of all records
		var unknown uint64  // records up to here are lost for everybody
		var position uint64 // of the reader
		last := uint64(0)
		t.Repeat(map[string]func(*rapid.T){
			"append": func(t *rapid.T) {
				last += rapid.Uint64Range(1, 3).Draw(t, "step")
				log.Append(last, last, rapid.IntRange(1, 3).Draw(t, "size"))
				log.Append(last, 0, 1) // a repetition
				all = append(all, last)
			},
			"skip":  func(*rapid.T) { last++; log.Skip(last) },
			"reset": func(*rapid.T) { last += 2; log.Reset(last); unknown = last },
			"read": func(t *rapid.T) {
				most := rapid.IntRange(1, 5).Draw(t, "most")
				page := log.Read(position, most)
				if page.Lost {
					if page.Last <= position || len(page.Values) > 0 {
						t.Fatalf("lost after %d: %+v", position, page)
					}
					position = page.Last
					return
				}
				if position < unknown {
					t.Fatalf("the reader at %d doesn't learn that records up to %d are unknown", position, unknown)
				}
				for _, p := range all {
					if p > position && p <= page.Last {
						if len(page.Values) == 0 || page.Values[0] != p {
							t.Fatalf("after %d: %v, want %d next", position, page.Values, p)
						}
						page.Values = page.Values[1:]
					}
				}
				if len(page.Values) > 0 || page.Changed != nil && page.Last != last {
					t.Fatalf("after %d: %+v, the last position is %d", position, page, last)
				}
				position = page.Last
			},
		})
	})
}

func TestChangedIsClosedAtTheNextRecord(t *testing.T) {
	log := events.NewLog[string](9)
	page := log.Read(0, 1)
	log.Skip(1)
	select {
	case <-page.Changed:
		t.Fatal("there is no record")
	default:
	}
	log.Append(2, "a", 1)
	await.Value(t, page.Changed)
	if page = log.Read(page.Last, 1); len(page.Values) != 1 || page.Values[0] != "a" || page.Last != 2 {
		t.Fatalf("%+v", page)
	}
}
