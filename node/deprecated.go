package node

import (
	"context"
	"io"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/config"
)

// Deprecated: Use [config.Error].
type ConfigError = config.Error

// Deprecated: Use [config.Fault].
type ConfigFault = config.Fault

// Deprecated: Use [config.Hosts].
type Hosts = config.Hosts

// Deprecated: Use [config.Raft].
type RaftSettings = config.Raft

// Deprecated: Use [config.Remote].
type RemoteSettings = config.Remote

// Deprecated: Use [config.Gossip].
type GossipSettings = config.Gossip

// Deprecated: Use [config.Partitioning].
type PartitioningSettings = config.Partitioning

// Deprecated: Use [config.TLS].
type TLSSettings = config.TLS

// Deprecated: Use [config.Admin].
type AdminSettings = config.Admin

// Deprecated: Use [config.Log].
type LogSettings = config.Log

// Deprecated: Use [actors.NameNode].
const NameNode = actors.NameNode

// Deprecated: Use [config.AdminOff].
const AdminOff = config.AdminOff

// Deprecated: Use [config.AnyPort].
const AnyPort = config.AnyPort

// Deprecated: Use [config.AutopilotOff].
const AutopilotOff = config.AutopilotOff

// Deprecated: Use [config.Load].
func LoadConfig(path string) (Config, error) { return config.Load(path) }

// Deprecated: Use [config.Parse].
func ParseConfig(name string, b []byte, environ ...string) (Config, error) {
	return config.Parse(name, b, environ...)
}

// Deprecated: Use [config.LoadHosts].
func LoadHosts(path string) (Hosts, error) { return config.LoadHosts(path) }

// Deprecated: Use [config.TLSFiles].
func TLSFiles(ca, cert, key string) TLSSettings { return config.TLSFiles(ca, cert, key) }

// Deprecated: Use [config.PrintDefaults].
func PrintDefaults(w io.Writer) error { return config.PrintDefaults(w) }

// Deprecated: Use [config.Print].
func PrintConfig(w io.Writer, c Config) error { return config.Print(w, c) }

// Deprecated: Use [actors.PeerAddress].
type PeerAddress struct {
	ID   uint64
	Addr string
}

// Deprecated: Use [actors.ParsePeerAddress].
func ParsePeerAddress(s string) (PeerAddress, error) {
	p, err := actors.ParsePeerAddress(s)
	return PeerAddress{ID: p.NodeID, Addr: p.Address}, err
}

// Deprecated: Use [Node.ForceRemoveGroup].
func (n *Node) EndGroup(ctx context.Context, group string) error {
	return n.ForceRemoveGroup(ctx, group)
}

// Deprecated: Use [Node.PartitionManager].
func (n *Node) Ring() *actor.PID { return n.PartitionManager() }
