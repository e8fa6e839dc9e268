//go:build long

package racetest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// startNodes returns a ready cluster on loopback, whose topics are logs in files.
func startNodes(ctx context.Context, t *testing.T, count int) (nodes []*node.Node) {
	buffers.Poison()
	ca, err := certs.NewCA("rivven", time.Now(), time.Hour)
	must(t, err)
	var peers []string
	for range count {
		peers = append(peers, freeport.Address(t))
	}
	logs := node.WithKinds(topiclog.Topics("*", topiclog.Files("events")))
	for i, address := range peers {
		cfg := node.Config{
			ID: uint64(i + 1), NodeName: fmt.Sprint("node", i+1), Bind: address, Peers: peers, DataDir: t.TempDir(),
			Gossip: config.Gossip{BindPort: config.AnyPort}, Admin: config.Admin{Bind: config.AdminOff},
		}
		certify(t, ca, cfg)
		n, err := node.Start(ctx, live.NewSystem().ActorSystem, cfg, logs, node.WithLogger(zap.NewNop()))
		must(t, err)
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			_ = n.Shutdown(ctx) // the last nodes have nobody to hand over to
		})
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		must(t, n.WaitReady(ctx))
	}
	return nodes
}

func certify(t *testing.T, ca *certs.CA, cfg node.Config) {
	certificate, err := ca.IssueNode(cfg.ID, time.Now(), time.Hour, "127.0.0.1")
	must(t, err)
	cert, key, err := certs.EncodeNode(certificate)
	must(t, err)
	dir := filepath.Join(cfg.DataDir, "tls")
	must(t, os.Mkdir(dir, 0o700))
	for name, content := range map[string][]byte{"ca.pem": ca.CertificatePEM(), "node.pem": cert, "node.key": key} {
		must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
