package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/config"
)

func TestDefaultsOfLogsAreChecked(t *testing.T) {
	for defaults, want := range map[string]string{
		"{log.backup: true, log.max_age: 7d, log.max_bytes: 10GiB}": "<nil>",
		"{log.backup: True}":   "<nil>",
		"{log.max_age: 7}":     "with its unit",
		"{log.max_bytes: 500}": "at least 1MiB",
		"{log.backup: always}": "true or false",
		"{retention.ms: 1000}": "only log.backup",
	} {
		file := filepath.Join(t.TempDir(), "node.yaml")
		if err := os.WriteFile(file, []byte("cluster:\n  node_id: 1\n  bind_address: 127.0.0.1:9093\n  raft:\n    peers: [127.0.0.1:9093]\n  logs:\n    defaults: "+defaults), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := config.Load(file); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", defaults, err, want)
		}
	}
}
