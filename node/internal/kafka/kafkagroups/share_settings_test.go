package kafkagroups

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

func TestShareGroupsStartByDurations(t *testing.T) {
	for text, want := range map[string]time.Duration{"PT1H": time.Hour, "p1dt2m": 24*time.Hour + 2*time.Minute, "PT0.5S": time.Second / 2} {
		if start, err := parseStart("by_duration:" + text); err != nil || start.Age != want {
			t.Errorf("%s is %+v; error %v", text, start, err)
		}
	}
}

// Whatever passes the check gives rules with which a queue can work.
func FuzzShareSettings(f *testing.F) {
	for i, s := range ShareSettings {
		f.Add(uint8(i), s.Default)
		f.Add(uint8(i), "by_duration:P99999DT999999H")
		f.Add(uint8(i), " -1")
	}
	f.Fuzz(func(t *testing.T, index uint8, text string) {
		s := ShareSettings[int(index)%len(ShareSettings)]
		value, err := s.Parse(text)
		if err != nil {
			return
		}
		r := ShareRules([]delivery.Setting{{Name: s.Name, Value: value}})
		if r.Lock < time.Second || r.Attempts < 2 || r.MaxOpen < 100 || r.Backoff < 0 || r.Start.Age < 0 {
			t.Errorf("%s=%q gives %+v", s.Name, text, r)
		}
	})
}
