package router

import (
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
)

func TestOnlyOtherKeysOfOtherClassesPassAFullWindow(t *testing.T) {
	p := &durableRoute{partitionRoute: &partitionRoute{r: &router{}, stream: 1, next: maxInFlight}, mixed: true}
	add := func(key string, timeout time.Duration) *request {
		q := &request{key: key, class: loadshedding.ClassOf(timeout), deadline: timeout}
		p.open = append(p.open, q)
		return q
	}
	for range maxInFlight {
		add("sent", time.Minute).stream = p.stream
	}
	want := []*request{add("held", time.Second)}
	add("held", time.Minute)
	add("held", time.Second)
	for len(want) < maxInFlight {
		want = append(want, add("sent", time.Second))
	}
	add("beyond its own window", time.Second)
	if got := p.passing(0); !slices.Equal(got, want) {
		t.Errorf("%d requests pass, want %d", len(got), len(want))
	}
}
