//go:build long

package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestValidationOfTieringAgreesWithTheController(t *testing.T) {
	const tiered = "remote.storage.enable=true"
	destination := t.TempDir()
	kinds := node.WithKinds(topiclog.Topics("own*", ownStorage{topiclog.Files("own")}), topiclog.Topics("*", topiclog.Files("events")))
	w := startNodes(t, 1, func(cfg *node.Config) { cfg.Backup.To = destination }, kinds).dial(0)
	for _, c := range []struct {
		topic, reason string
		settings      []string
	}{
		{topic: "plain"},
		{"compacted", "it is compacted", []string{"cleanup.policy=compact"}},
		{"unsaved", "log.backup=false", []string{"log.backup=false"}},
		{"own", "no replicated log in topiclog.Files", nil},
	} {
		expect := func(what string, onlyCheck bool, code int16, message *string) {
			t.Helper()
			isRefused := code == kerr.InvalidConfig.Code && strings.Contains(*message, c.reason)
			if c.reason == "" && code != 0 || c.reason != "" && !isRefused {
				t.Errorf("%s of %s, only validated: %t: got %v, want %q", what, c.topic, onlyCheck, kerr.ErrorForCode(code), c.reason)
			}
		}
		wantCode(t, c.topic, w.createTopic(c.topic, 1, c.settings...), nil)
		for _, onlyCheck := range []bool{true, false} {
			creation, change := creationRequest(c.topic+"-new", 1, 1, append(c.settings, tiered)...), alterRequest(c.topic, tiered)
			creation.ValidateOnly, change.ValidateOnly = onlyCheck, onlyCheck
			created := w.ask(creation).(*kmsg.CreateTopicsResponse).Topics[0]
			expect("the creation", onlyCheck, created.ErrorCode, created.ErrorMessage)
			changed := w.ask(change).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
			expect("the change", onlyCheck, changed.ErrorCode, changed.ErrorMessage)
		}
	}
}
