package node

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// Beyond a number of series of a metric, counters and histograms share one, and gauges are left out.
func TestSeriesOfAMetricAreBounded(t *testing.T) {
	const groups = 3 * seriesMax
	registry := prometheus.NewRegistry()
	metrics := newMetrics(registry, 0, func(err error) { t.Error(err) })
	for range 2 { // an actor that restarts makes its metrics again
		for i := range groups {
			metrics.Counter("counter_total", "", "group", fmt.Sprint(i)).Add(1)
			metrics.Gauge("gauge", "", "group", fmt.Sprint(i)).Set(1)
			metrics.Histogram("histogram", "", nil, "group", fmt.Sprint(i)).Observe(1)
		}
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		var sum float64
		for _, m := range f.GetMetric() {
			sum += m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
		want, wantSum := seriesMax+1, 2.0*groups
		if f.GetName() == "gauge" {
			want, wantSum = seriesMax, seriesMax
		}
		if len(f.GetMetric()) != want || sum != wantSum {
			t.Errorf("%s has %d series with the sum %v, want %d and %v", f.GetName(), len(f.GetMetric()), sum, want, wantSum)
		}
	}
	if len(families) != 3 {
		t.Errorf("%d metrics, want 3", len(families))
	}
}

func TestBuildInfoHasTheVersion(t *testing.T) {
	registry := prometheus.NewRegistry()
	publishBuildInfo(newMetrics(registry, 0, func(err error) { t.Error(err) }))
	families, err := registry.Gather()
	if err != nil || len(families) != 1 || families[0].GetMetric()[0].GetLabel()[1].GetValue() != BuildVersion().Version {
		t.Errorf("got %v and %v, want one metric with the version %s", families, err, BuildVersion().Version)
	}
}
