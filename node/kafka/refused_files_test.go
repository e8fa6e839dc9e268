//go:build long

package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

func TestRefusedFilesAreReportedAndKeepTheirNodeRunning(t *testing.T) {
	const secret = "a-token-in-the-wrong-place"
	issuer, err := certs.NewCA("rivven", time.Now(), time.Hour)
	must(t, err)
	issue := func() (certificate, key []byte) {
		issued, err := issuer.IssueNode(1, time.Now(), time.Hour, "127.0.0.1")
		must(t, err)
		certificate, key, err = certs.EncodeNode(issued)
		must(t, err)
		return certificate, key
	}
	c := startCluster(t, func(cfg *node.Config) {
		dir := t.TempDir()
		cfg.Admin.TokenFile, cfg.Kafka.Cert, cfg.Kafka.Key = filepath.Join(dir, "tokens"), filepath.Join(dir, "kafka.pem"), filepath.Join(dir, "kafka.key")
		certificate, key := issue()
		for path, content := range map[string][]byte{cfg.Admin.TokenFile: []byte("admin any any\n"), cfg.Kafka.Cert: certificate, cfg.Kafka.Key: key} {
			must(t, os.WriteFile(path, content, 0o600))
		}
	})
	admin, err := client.New(client.Config{Addresses: []string{c.nodes[1].AdminAddress()}, Token: "any"})
	must(t, err)
	defer admin.Close()
	awaitSafety := func() {
		c.until("node 1 can stop", func() bool {
			check, err := admin.CanStop(c.ctx, 1)
			return err == nil && check.Answer == client.StopSafe
		})
	}
	awaitSafety()

	cfg := c.nodes[0].Config()
	must(t, os.WriteFile(cfg.Admin.TokenFile, []byte("admin any any\n"+secret+" shop kafka:produce=orders\n"), 0o600))
	c.until("the status names the wrong line", func() bool {
		status, err := admin.Status(c.ctx)
		return err == nil && slices.ContainsFunc(status.Diagnosis.Findings, func(f client.Finding) bool {
			return f.Cause == "file_refused" && strings.Contains(f.Message, "admit nobody: 2") && !strings.Contains(f.Message, secret)
		})
	})
	awaitSafety() // the node starts with such a file
	must(t, os.WriteFile(cfg.Admin.TokenFile, []byte("admin any any\n"), 0o600))

	withoutItsKey, _ := issue()
	for _, change := range []struct{ path, content, named string }{
		{cfg.Admin.TokenFile, strings.Repeat("#", 2<<20), "admin.token_file"},
		{cfg.Kafka.Cert, string(withoutItsKey), "kafka.tls_cert"},
		{cfg.TLS.Cert, string(withoutItsKey), "tls.key"},
		{cfg.TLS.CA, "no certificate", "tls.ca"},
	} {
		before, err := os.ReadFile(change.path)
		must(t, err)
		must(t, os.WriteFile(change.path, []byte(change.content), 0o600))
		check, err := admin.CanStop(c.ctx, 1)
		must(t, err)
		if reasons := fmt.Sprint(check.Reasons); check.Answer != client.StopUnsafe || !strings.Contains(reasons, change.named) || strings.Contains(reasons, secret) {
			t.Fatalf("right after a change of %s, can-stop says %+v", change.named, check)
		}
		c.until("the status names "+change.named, func() bool {
			status, err := admin.Status(c.ctx)
			return err == nil && slices.ContainsFunc(status.Diagnosis.Findings, func(f client.Finding) bool {
				return f.Cause == "file_refused" && slices.Equal(f.Nodes, []uint64{1}) && strings.Contains(f.Message, change.named)
			})
		})
		if other, err := admin.CanStop(c.ctx, 3); err != nil || strings.Contains(fmt.Sprint(other.Reasons), change.named) {
			t.Errorf("about another node, can-stop says %+v: %v", other, err)
		}
		must(t, os.WriteFile(change.path, before, 0o600))
		awaitSafety()
	}
}
