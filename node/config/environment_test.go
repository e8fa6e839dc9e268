package config

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestVariablesAreHonouredRefusedOrReported(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("~/used", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ variables, fault, warning string }{
		{"RIVVEN_PEERS=a:1", "did you mean RIVVEN_RAFT_PEERS", ""},
		{"RIVVEN_CLUSTER_RAFT_PEERS=a:1", "did you mean RIVVEN_RAFT_PEERS", ""},
		{"RIVVEN_PEERS=a:1 RIVVEN_RAFT_PEERS=a:1", "", "has no effect"},
		{"RIVVEN_REPLICATION_FACTOR=5", "", "RIVVEN_PARTITIONING_REPLICATION_FACTOR"},
		{"rivven_zone=a", "", "RIVVEN_ZONE"},
		{"RIVVEN_PORT=9000", "", "has no effect"},
		{"RIVVEN_PORT=udp://a:1 RIVVEN_TLS_PORT=tcp://a:1 RIVVEN_PORT_9093_UDP_ADDR=a", "", ""},
		{"RIVVEN_SERVICE_HOST=a RIVVEN_SERVICE_PORT_PEERS=1 RIVVEN_TOKEN_FILE=x RIVVEN_LOCK_TOKEN=1", "", ""},
		{"RIVVEN_TAGS=a=1,a=2", "given twice", ""},
		{"RIVVEN_DATA_DIR=~/data", "not expanded", ""},
		{"RIVVEN_DATA_DIR=data/$(POD_NAME)", "not expanded", ""},
		{"RIVVEN_DATA_DIR=data\r", "invisible", ""},
		{"RIVVEN_ADMIN_AUDIT_FILE=stderr\r", "invisible", ""},
		{"RIVVEN_BACKUP_TO=~/x", "not expanded", ""},
		{"RIVVEN_BACKUP_TO=$BACKUPS/x", "not expanded", ""},
		{"RIVVEN_BACKUP_TO=~/used", "", "exactly this name"},
		{"RIVVEN_BACKUP_TO=s3://backups?endpoint=https://store.example&addressing=host", "", ""},
		{"RIVVEN_BACKUP_TO=s3://backups?endpoint=http://127.0.0.1&addressing=host", "not an IP address", ""},
		{"RIVVEN_DATA_DIR=~/used", "", "exactly this name"},
	} {
		cfg, err := Parse("", nil, strings.Split("RIVVEN_NODE_ID=1 RIVVEN_BIND_ADDRESS=127.0.0.1:1 "+c.variables, " ")...)
		warnings := strings.Join(cfg.Warnings(), "\n")
		if (err == nil) != (c.fault == "") || !strings.Contains(fmt.Sprint(err), c.fault) ||
			(warnings == "") != (c.warning == "") || !strings.Contains(warnings, c.warning) {
			t.Errorf("%q: fault %v and warnings %q, want %q and %q", c.variables, err, warnings, c.fault, c.warning)
		}
	}
}

func TestKeyInTwoSpellingsIsRefused(t *testing.T) {
	_, err := Parse("f", []byte(`cluster: {node_id: 1, raft.peers: ["a:1"], raft: {peers: []}}`))
	if !strings.Contains(fmt.Sprint(err), "given twice") {
		t.Errorf("got %v", err)
	}
}
