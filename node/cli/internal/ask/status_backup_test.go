//go:build long

package ask

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestStatusSumsUpManySavedTopics(t *testing.T) {
	var topics []client.BackupTopic
	for i := range 64 {
		topics = append(topics, client.BackupTopic{Topic: fmt.Sprint("t", i), Logs: 1, Events: 10, Bytes: 1, Short: 1, Missing: 2})
	}
	if text := backupTopicLines(topics[:shownBackupTopics]); strings.Count(text, "\n  topic t") != shownBackupTopics || strings.Contains(text, "other") {
		t.Errorf("a few topics appear as %s", text)
	}
	text := backupTopicLines(append(topics, client.BackupTopic{Topic: "*", Logs: 100, Events: 1000, Bytes: 100}))
	const want = "\n  other topics: 154 logs with 1540 events, 154B; 54 short, by 108 events"
	if strings.Count(text, "\n") != shownBackupTopics+1 || !strings.HasSuffix(text, want) {
		t.Errorf("many topics appear as %s", text)
	}
}
