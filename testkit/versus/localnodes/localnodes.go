// Package localnodes configures this project's nodes for suites that run clusters on loopback.
package localnodes

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// replicas is how many a partition has by default.
const replicas = 3

// Configs returns the configurations of the nodes of a cluster, with the ids 1 to count. It writes their certificates
// to dir, where they also keep their data. All settings that matter for speed are the defaults.
func Configs(dir string, count int) ([]node.Config, error) {
	ca, err := certs.NewCA("rivven", time.Now(), time.Hour)
	if err != nil {
		return nil, err
	}
	addresses, err := runner.FreeAddresses("udp", count)
	if err != nil {
		return nil, err
	}
	var configs []node.Config
	for i, address := range addresses {
		files := TLSFiles(dir, i+1)
		home := filepath.Dir(files.CA)
		certificate, err := ca.IssueNode(uint64(i+1), time.Now(), time.Hour, "127.0.0.1")
		if err != nil {
			return nil, err
		}
		cert, key, err := certs.EncodeNode(certificate)
		if err != nil {
			return nil, err
		}
		if err := os.MkdirAll(home, 0o700); err != nil {
			return nil, err
		}
		for name, content := range map[string][]byte{files.CA: ca.CertificatePEM(), files.Cert: cert, files.Key: key} {
			if err := os.WriteFile(name, content, 0o600); err != nil {
				return nil, err
			}
		}
		configs = append(configs, node.Config{ID: uint64(i + 1), Bind: address, DataDir: filepath.Join(home, "data"), Peers: addresses,
			TLS: files, Admin: config.Admin{Bind: config.AdminOff}, Gossip: config.Gossip{BindPort: config.AnyPort}})
	}
	return configs, nil
}

// SetTCP turns TCP on or off in all configurations.
func SetTCP(configs []node.Config, on bool) {
	for i := range configs {
		configs[i].Remote.TCP = on
	}
}

// TLSFiles returns the files that [Configs] writes for the node with an id.
func TLSFiles(dir string, id int) config.TLS {
	home := filepath.Join(dir, fmt.Sprintf("node%d", id))
	return config.TLSFiles(filepath.Join(home, "ca.pem"), filepath.Join(home, "node.pem"), filepath.Join(home, "node.key"))
}

// NewSystem returns an actor system that logs nothing.
func NewSystem() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
}

// SettledKind fails until all partitions have their replicas: a kill could otherwise take the
// majority.
func SettledKind(ctx context.Context, n *node.Node, name string) (*metadata.KindView, error) {
	view, err := consensus.Reply[*metadata.KindView](live.Ask(ctx, n.System(), n.Group(), consensus.NewStaleQuery(&metadata.GetKind{Name: name})))
	if err != nil {
		return nil, err
	}
	unsettled := func(p *metadata.KindPartition) bool {
		return len(p.GetReplicas()) < replicas || p.GetSettledVersion() != p.GetVersion()
	}
	if len(view.GetPartitions()) == 0 || slices.ContainsFunc(view.GetPartitions(), unsettled) {
		return nil, fmt.Errorf("kind %s waits for replicas", name)
	}
	return view, nil
}
