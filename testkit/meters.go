package testkit

import (
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors"
)

// meters are the metrics of one process. They keep its gauges and counters by name and labels, and discard its histograms.
type meters struct {
	actors.Metrics
	mu               sync.Mutex // for the goroutines of a bubble
	gauges, counters map[string]*meter
}

type meter struct {
	mu    *sync.Mutex
	value float64
}

// newInstruments returns the metrics of a process that starts. They cost nothing unless a check reads them.
func (n *Node) newInstruments() actors.Metrics {
	if !n.world.scenario.endsAtRest {
		return actors.NoMetrics
	}
	n.meters = &meters{Metrics: actors.NoMetrics, gauges: map[string]*meter{}, counters: map[string]*meter{}}
	return n.meters
}

func (ms *meters) Gauge(name, _ string, labels ...string) actors.Gauge {
	return ms.find(ms.gauges, name, labels)
}

func (ms *meters) Counter(name, _ string, labels ...string) actors.Counter {
	return ms.find(ms.counters, name, labels)
}

func (ms *meters) find(among map[string]*meter, name string, labels []string) *meter {
	key := strings.Join(append([]string{name}, labels...), " ")
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if among[key] == nil {
		among[key] = &meter{mu: &ms.mu}
	}
	return among[key]
}

// read returns the present values of the gauges or of the counters.
func (ms *meters) read(among map[string]*meter) map[string]float64 {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	values := make(map[string]float64, len(among))
	for key, m := range among {
		values[key] = m.value
	}
	return values
}

func (m *meter) Set(value float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.value = value
}

func (m *meter) Add(n uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.value += float64(n)
}
