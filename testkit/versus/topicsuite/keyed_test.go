package topicsuite

import "testing"

func TestKeyedEventsCountUntilTheLastIsHandled(t *testing.T) {
	journeys := []journey{{0, 1e9, 2e9}, {1, 1e9, 7e9}, {0, 2e9, 4e9}}
	if sample, err := (traffic{Partitions: 2}).summarize(journeys); err != nil || sample.Value != 0.5 {
		t.Errorf("%v events a second, want 0.5; error %v", sample.Value, err)
	}
	if sample, err := (traffic{Partitions: 2, Steady: true}).summarize(journeys); err != nil || sample.Value != 2000 {
		t.Errorf("a median of %v ms, want 2000; error %v", sample.Value, err)
	}
	journeys[2].partition = 1
	if _, err := (traffic{Partitions: 2}).summarize(journeys); err == nil {
		t.Error("an event has overtaken another unnoticed")
	}
}
