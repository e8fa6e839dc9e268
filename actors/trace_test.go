package actors_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
)

func TestPartsKeepTheirOwnStatesInSmallHeaders(t *testing.T) {
	parent := "00-" + strings.Repeat("1", 32) + "-" + strings.Repeat("2", 16) + "-01"
	states := []string{"", "a=1,b=2 3", "", "c=" + strings.Repeat("x", 500)}
	var traces actors.Traces
	for i := range uint64(actors.TracesMax) {
		traces.Add(i, actors.NewTraceContext(parent, states[i%4]))
	}
	header := traces.Envelope(nil).Header
	got := maps.Collect(actors.TracesOf(header))
	for i, trace := range got {
		if p, state := trace.Split(); p != parent || state != states[i%4] {
			t.Errorf("part %d has the trace %q", i, trace)
		}
	}
	size := 0
	for name, value := range header {
		size += len(name) + len(value)
	}
	if len(got) < 16 || size > 3500 {
		t.Errorf("%d parts have traces, in %d bytes", len(got), size)
	}
	if got := actors.NewTraceContext(parent, strings.Repeat("x", 513)); string(got) != parent {
		t.Errorf("a state that is too long: %q", got)
	}
}

func TestBaggageTravelsWithOrWithoutASpan(t *testing.T) {
	for _, span := range []actors.TraceContext{"", actors.NewTraceContext("00-"+strings.Repeat("1", 32)+"-"+strings.Repeat("2", 16)+"-01", "a=1")} {
		got := actors.ParseTraceContext(string(span.WithBaggage("old=1").WithBaggage("tenant=a, b=2")))
		if got.Span() != span || got.Baggage() != "tenant=a, b=2" || actors.NewTraceContext(got.Split()) != span {
			t.Errorf("the span %q with baggage is %q", span, got)
		}
		for _, bad := range []string{"a=\xff", "a=1\nb=2", strings.Repeat("x", actors.BaggageMax+1)} {
			if kept := got.WithBaggage(bad); kept != span {
				t.Errorf("invalid baggage was kept: %q", kept)
			}
		}
	}
}
