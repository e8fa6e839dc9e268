package logwatch

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
)

// seriesSet notes which series exist.
type seriesSet struct {
	actors.Metrics
	exists map[string]bool
}

func (s seriesSet) Gauge(name, help string, labels ...string) actors.Gauge {
	s.exists[fmt.Sprint(name, labels)] = true
	return s.Metrics.Gauge(name, help)
}

func (s seriesSet) Counter(name, help string, labels ...string) actors.Counter {
	s.exists[fmt.Sprint(name, labels)] = true
	return s.Metrics.Counter(name, help)
}

type removableSeries struct{ seriesSet }

func (s removableSeries) RemoveSeries(name string, labels ...string) {
	delete(s.exists, fmt.Sprint(name, labels))
}

func numberedTopics(from, to int) (f facts) {
	for i := from; i < to; i++ {
		f.topics = append(f.topics, logstatus.Totals{Topic: fmt.Sprint(i), TopicID: fmt.Sprint(i)})
	}
	return f
}

func TestDeletedTopicsGiveUpTheirSeries(t *testing.T) {
	set := seriesSet{actors.NoMetrics, map[string]bool{}}
	m := newMeters(removableSeries{set})
	m.show(numberedTopics(0, 1))
	forOne := len(set.exists)
	m.show(numberedTopics(0, 300))
	if len(m.byLabel) != namedTopics+1 {
		t.Errorf("there are %d labels", len(m.byLabel))
	}
	m.show(numberedTopics(300, 301))
	if !set.exists["rivven_topic_stored_bytes[topic 300]"] || len(set.exists) != forOne {
		t.Errorf("there are %d series, want %d with those of the new topic", len(set.exists), forOne)
	}
}

func TestSeriesAreBounded(t *testing.T) {
	m := newMeters(actors.NoMetrics) // it can't remove any
	for i := range 3 * namedTopics {
		m.show(numberedTopics(i, i+1))
	}
	if len(m.byLabel) != namedTopics+1 {
		t.Errorf("there are %d labels", len(m.byLabel))
	}
}
