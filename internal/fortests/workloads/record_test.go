package workloads

import (
	"io"
	"testing"
	"time"
)

func TestFiguresCountOnlyAnswers(t *testing.T) {
	web := newSheet().Callers("web")
	web.Add(nil, 10*time.Second, 11*time.Second)
	web.Add(nil, 10*time.Second, 13*time.Second)
	web.Add(io.EOF, 10*time.Second, 14*time.Second)
	if got, want := web.figures(), (figures{66.67, 0.5, 2000, 3000}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyAClearLossIsWorse(t *testing.T) {
	of := func(web figures, bytes float64) record {
		return record{map[string]figures{"web": web}, map[string]float64{"bytes": bytes}}
	}
	usual := figures{100, 50, 100, 200}
	for name, c := range map[string]struct {
		got   record
		worse int
	}{
		"noise":     {of(figures{100, 46, 120, 290}, 1200), 0},
		"better":    {of(figures{100, 500, 1, 2}, 0), 0},
		"a failure": {of(figures{99.9, 50, 100, 200}, 1000), 1},
		"rate":      {of(figures{100, 44, 100, 200}, 1000), 1},
		"mean":      {of(figures{100, 50, 130, 200}, 1000), 1},
		"tail":      {of(figures{100, 50, 100, 320}, 1000), 1},
		"cost":      {of(usual, 1300), 1},
		"missing":   {record{}, 2},
	} {
		if worse := c.got.worseThan(of(usual, 1000)); len(worse) != c.worse {
			t.Errorf("%s: got %q, want %d findings", name, worse, c.worse)
		}
	}
}
