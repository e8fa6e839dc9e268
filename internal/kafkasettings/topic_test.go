package kafkasettings

import (
	"maps"
	"reflect"
	"testing"
)

// FuzzSettings checks that an accepted value reads back as the topic's own, changes no other setting, and can be taken back.
func FuzzSettings(f *testing.F) {
	for i, s := range All {
		for _, text := range []string{New(3).Default(s), "0", " 3", "1048577", unlimited, "TRUE", "lz4", "uncompressed", "0:1, 0:1"} {
			f.Add(uint8(i), text)
		}
	}
	f.Fuzz(func(t *testing.T, index uint8, text string) {
		s, c := All[int(index)%len(All)], New(3).Change()
		if err := c.Set(s, text); err != nil {
			if text == New(3).Default(s) {
				t.Errorf("%s refuses its default: %v", s.Name, err)
			}
			return
		}
		want, _ := s.Parse(text)
		for _, other := range All {
			if got, isOwn := c.Get(other); isOwn != (other == s) || isOwn && got != want {
				t.Errorf("after %s=%q, %s is %q, own: %t", s.Name, text, other.Name, got, isOwn)
			}
		}
		c.Reset(s)
		if !reflect.DeepEqual(c.Topic, New(3)) {
			t.Errorf("%s=%q leaves %+v behind", s.Name, text, c.Topic)
		}
	})
}

func TestStoredKeysKeepTheirMeaning(t *testing.T) {
	type stored = map[string]string
	for _, c := range []struct {
		settings   stored
		name, want string
		isOwn      bool
	}{
		{stored{"log.max_age": "1h0m0s"}, "retention.ms", "3600000", true},
		{stored{"retention.ms": "1000"}, "retention.ms", "-1", false},
		{stored{"log.kafka.retention.ms": "1", "log.max_age": "1s"}, "retention.ms", "1", true},
		{stored{"log.kafka.retention.ms": "1", "old.max_age": "1s"}, "retention.ms", "-1", false}, // after a restore
		{stored{"log.kafka.retention.ms": "-1", "log.max_age": "2s"}, "retention.ms", "2000", true},
		{stored{"log.kafka.compression.type": "lz4"}, "compression.type", "uncompressed", false},
		{stored{"max.message.bytes": "5000"}, "max.message.bytes", "5000", true},
		{stored{"max.message.bytes": "large"}, "max.message.bytes", "1048588", false},
		{stored{"log.records": "true", "message.timestamp.type": LogAppendTime}, TimestampType, "CreateTime", false},
		{stored{"log.kafka.message.timestamp.type": "CreateTime"}, TimestampType, LogAppendTime, false},
	} {
		before := maps.Clone(c.settings)
		if got, isOwn := (Topic{Settings: c.settings}).Get(Named(c.name)); got != c.want || isOwn != c.isOwn || !maps.Equal(before, c.settings) {
			t.Errorf("got %q, own: %t, want %+v", got, isOwn, c)
		}
	}
}
