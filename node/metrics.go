package node

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hupe1980/rivven-cluster/actors"
)

// prometheusMetrics creates metrics in a Prometheus registry. The same name and labels return the same metric, even after an actor's
// restart.
type prometheusMetrics struct {
	registry    prometheus.Registerer
	refused     func(error) // called for a metric that conflicts with one of the app
	most        int         // series of one metric
	mu          sync.Mutex
	instruments map[string]prometheus.Collector
	series      map[string]map[string]bool // the values of labels that each metric has
}

// seriesMax is the largest number of series of one metric. Further counters and histograms share one whose labels are all "other", and
// further gauges don't appear. Only apps with very many Raft groups of their own reach it.
const seriesMax = 1024

// seriesPerKind is how many more a metric may have for each kind, so that no kind goes unobserved.
const seriesPerKind = 16

const otherSeries = "other"

func newMetrics(registry prometheus.Registerer, kinds int, refused func(error)) actors.Metrics {
	return &prometheusMetrics{registry: registry, refused: refused, most: seriesMax + kinds*seriesPerKind, instruments: make(map[string]prometheus.Collector), series: make(map[string]map[string]bool)}
}

func (p *prometheusMetrics) Counter(name, help string, labels ...string) actors.Counter {
	keys, values := splitLabels(name, labels)
	vec := instrument(p, name, func() *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, keys)
	})
	p.limit(name, values)
	return counter{vec.WithLabelValues(values...)}
}

func (p *prometheusMetrics) Gauge(name, help string, labels ...string) actors.Gauge {
	keys, values := splitLabels(name, labels)
	vec := instrument(p, name, func() *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, keys)
	})
	if !p.limit(name, values) {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help}) // not registered
	}
	return vec.WithLabelValues(values...)
}

func (p *prometheusMetrics) Histogram(name, help string, buckets []float64, labels ...string) actors.Histogram {
	keys, values := splitLabels(name, labels)
	vec := instrument(p, name, func() *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, keys)
	})
	p.limit(name, values)
	return vec.WithLabelValues(values...)
}

// RemoveSeries implements logwatch.SeriesRemover.
func (p *prometheusMetrics) RemoveSeries(name string, labels ...string) {
	_, values := splitLabels(name, labels)
	p.mu.Lock()
	defer p.mu.Unlock()
	if vec, ok := p.instruments[name].(interface{ DeleteLabelValues(...string) bool }); ok {
		vec.DeleteLabelValues(values...)
	}
	delete(p.series[name], seriesKey(values))
}

func seriesKey(values []string) string { return strings.Join(values, "\xff") }

// limit reports whether a metric may have a series with these values. Otherwise it replaces all of them.
func (p *prometheusMetrics) limit(name string, values []string) bool {
	key := seriesKey(values)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.series[name] == nil {
		p.series[name] = make(map[string]bool)
	}
	switch known := p.series[name]; {
	case known[key]:
	case len(known) < p.most:
		known[key] = true
	default:
		for i := range values {
			values[i] = otherSeries
		}
		return false
	}
	return true
}

type counter struct{ prometheus.Counter }

func (c counter) Add(n uint64) { c.Counter.Add(float64(n)) }

// instrument returns the metric with this name, which another node on the same registry may have created.
func instrument[T prometheus.Collector](p *prometheusMetrics, name string, produce func() T) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	if existing, ok := p.instruments[name].(T); ok {
		return existing
	}
	fresh := produce()
	if err := p.registry.Register(fresh); err != nil {
		var taken prometheus.AlreadyRegisteredError
		existing, ok := fresh, false
		if errors.As(err, &taken) {
			existing, ok = taken.ExistingCollector.(T)
		}
		if ok {
			fresh = existing
		} else {
			p.refused(fmt.Errorf("%s: %w", name, err))
		}
	}
	p.instruments[name] = fresh
	return fresh
}

func splitLabels(name string, labels []string) (keys, values []string) {
	if len(labels)%2 != 0 {
		panic(fmt.Sprintf("node: metric %s: labels %q: want key and value in turn", name, labels))
	}
	for i := 0; i < len(labels); i += 2 {
		keys, values = append(keys, labels[i]), append(values, labels[i+1])
	}
	return keys, values
}

// publishBuildInfo sets the metric by which dashboards find nodes with different versions.
func publishBuildInfo(m actors.Metrics) {
	v := BuildVersion()
	m.Gauge("rivven_build_info", "1, with the version of this module and that of Go as labels.", "version", v.Version, "go_version", v.Go).Set(1)
}
