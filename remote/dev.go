package remote

import (
	"encoding/binary"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// devTLS issues this node's certificate from the development CA. It refuses addresses other than loopback, because the certificate proves
// nothing.
func devTLS(env actors.Env, domain string, cfg *Config) (certs.Source, error) {
	if !loopback.Host(cfg.Host) || cfg.gossip != nil && !loopback.Host(cfg.gossip.Host) {
		return certs.Source{}, fmt.Errorf("development certificates work on loopback only, and %s is not: use WithTLS", cfg.Address())
	}
	ca, err := certs.NewDevCA(domain, env.Now())
	if err != nil {
		return certs.Source{}, err
	}
	id := env.NewID()
	node := max(binary.BigEndian.Uint64(id[:])>>12, 1) // 52 bits are exact in every JSON reader
	if cfg.identity != nil {
		node = cfg.identity.NodeID
	}
	certificate, err := ca.IssueNode(node, env.Now(), 0, "localhost", "127.0.0.1", "::1")
	if err != nil {
		return certs.Source{}, err
	}
	return certs.Static(ca.Pool(), certificate), nil
}
