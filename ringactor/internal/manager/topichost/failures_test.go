package topichost

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestAdviceForUnknownDataFitsWhatTheMetadataHas(t *testing.T) {
	stored := topic.Key{Topic: "orders", TopicID: "01", Partition: 2}
	for want, present := range map[string]*metadata.Topic{
		"--partitions COUNT --adopt": nil,
		"another topic has its name": {Id: []byte{2}, Tracked: true},
		"topics track":               {Id: []byte{1}, Partitions: 3},
		"topics add-partitions":      {Id: []byte{1}, Partitions: 2, Tracked: true},
		"gone on without this copy":  {Id: []byte{1}, Partitions: 3, Tracked: true},
	} {
		if got := wayBack(present, stored); !strings.Contains(got, want) {
			t.Errorf("with the topic %v the advice is %q, want %q", present, got, want)
		}
	}
}
