package runner

import (
	"context"
	"strings"
	"testing"
)

func TestTCPHasARowAndRatiosOfItsOwn(t *testing.T) {
	measure := func(_ context.Context, r Round) (Sample, error) {
		switch {
		case r.System == "peer":
			return Sample{Value: 4}, nil
		case r.System == "ours" && r.TCP:
			return Sample{Value: 6}, nil
		}
		return Sample{Value: 2}, nil
	}
	s := Suite{Name: "ring", HasTCP: true, Systems: []System{{Name: "ours"}, {Name: "peer"}}, Cases: []Case{{Name: "rate", Measure: Each(measure, "ours", "peer")}}}
	var out strings.Builder
	if code := Main(t.Context(), []Suite{s}, []string{"ring"}, &out, t.Output()); code != 0 {
		t.Fatalf("exit code %d", code)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"ours-tcp 6 6 6 – – 0.333 1 ", "peer 4 4 4 – – 0.5 1.5 "} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, out.String())
		}
	}
}
