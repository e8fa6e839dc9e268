package survey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestRetentionThatARestoreTurnedOffIsAFinding(t *testing.T) {
	for settings, want := range map[string]string{
		"old.max_age=7d":                                      `update log --unset old.max_age"`,
		"old.max_age=7d,log.max_age=30d":                      "",
		"old.max_age=7d,log.max_age=30d,old.max_bytes=1.5 GB": `update log --unset old.max_bytes"`,
		"old.max_age=$(date)":                                 "", // an app's own key
	} {
		f := newTopicFixture()
		for pair := range strings.SplitSeq(settings, ",") {
			key, value, _ := strings.Cut(pair, "=")
			f.t.Settings = append(f.t.Settings, &metadata.TopicSetting{Key: key, Value: value})
		}
		f.current = true
		f.judgeTopics()
		got := fmt.Sprint(f.topicFindings())
		if !strings.Contains(got, want) || strings.Contains(got, "topic_retention_off") != (want != "") {
			t.Errorf("%s: got %s, want %q", settings, got, want)
		}
	}
}
