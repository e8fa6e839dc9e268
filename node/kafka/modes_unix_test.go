//go:build long && unix

package kafka_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// The test is here because a node with Kafka's server writes every sort of file: Raft's, a durable kind's and a log's.
func TestOnlyTheOwnerCanReadWhatANodeWrites(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	root := t.TempDir()
	data := filepath.Join(root, "new", "data")
	must(t, os.Mkdir(filepath.Join(root, "points"), 0o700))
	c := startNodes(t, 1, func(cfg *node.Config) {
		tls := filepath.Join(cfg.DataDir, "tls")
		cfg.TLS.CA = filepath.Join(tls, "ca.pem")
		cfg.TLS.Cert = filepath.Join(tls, "node.pem")
		cfg.TLS.Key = filepath.Join(tls, "node.key")
		cfg.DataDir = data
		cfg.Admin.AuditFile = filepath.Join(root, "audit")
		cfg.Backup = config.Backup{To: filepath.Join(root, "points"), Every: time.Second}
	})
	w := c.dial(0)
	wantCode(t, "the topic", w.createTopic("orders", 1), nil)
	c.until("it takes records", func() bool { return w.produce("orders", 0, kafka.Batch(nil, "tea")).ErrorCode == 0 })
	c.until("the groups are served", func() bool { return w.commit("billing", "orders", 1, "") == 0 })
	api, err := client.New(client.Config{Addresses: []string{c.nodes[0].AdminAddress()}})
	must(t, err)
	defer api.Close()
	c.until("there is a restore point", func() bool {
		status, err := api.Status(c.ctx)
		return err == nil && status.Backup != nil && status.Backup.Point > 0
	})
	stopAndCheck := func() {
		t.Helper()
		must(t, c.nodes[0].Shutdown(c.ctx))
		must(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
			if err == nil && path != root && info.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s has the mode %v", path, info.Mode())
			}
			return err
		}))
	}
	stopAndCheck()

	must(t, os.Chmod(filepath.Join(data, "raft.journal"), 0o644)) // as older releases have left it
	c.start(0)
	stopAndCheck()
}
