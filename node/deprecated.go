package node

import (
	"context"
	"io"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/config"
)

// ConfigError is a name of an earlier release.
//
// Deprecated: Use [config.Error].
type ConfigError = config.Error

// ConfigFault is a name of an earlier release.
//
// Deprecated: Use [config.Fault].
type ConfigFault = config.Fault

// Hosts is a name of an earlier release.
//
// Deprecated: Use [config.Hosts].
type Hosts = config.Hosts

// RaftSettings is a name of an earlier release.
//
// Deprecated: Use [config.Raft].
type RaftSettings = config.Raft

// RemoteSettings is a name of an earlier release.
//
// Deprecated: Use [config.Remote].
type RemoteSettings = config.Remote

// GossipSettings is a name of an earlier release.
//
// Deprecated: Use [config.Gossip].
type GossipSettings = config.Gossip

// PartitioningSettings is a name of an earlier release.
//
// Deprecated: Use [config.Partitioning].
type PartitioningSettings = config.Partitioning

// TLSSettings is a name of an earlier release.
//
// Deprecated: Use [config.TLS].
type TLSSettings = config.TLS

// AdminSettings is a name of an earlier release.
//
// Deprecated: Use [config.Admin].
type AdminSettings = config.Admin

// LogSettings is a name of an earlier release.
//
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

// LoadConfig is a name of an earlier release.
//
// Deprecated: Use [config.Load].
func LoadConfig(path string) (Config, error) { return config.Load(path) }

// ParseConfig is a name of an earlier release.
//
// Deprecated: Use [config.Parse].
func ParseConfig(name string, b []byte, environ ...string) (Config, error) {
	return config.Parse(name, b, environ...)
}

// LoadHosts is a name of an earlier release.
//
// Deprecated: Use [config.LoadHosts].
func LoadHosts(path string) (Hosts, error) { return config.LoadHosts(path) }

// TLSFiles is a name of an earlier release.
//
// Deprecated: Use [config.TLSFiles].
func TLSFiles(ca, cert, key string) TLSSettings { return config.TLSFiles(ca, cert, key) }

// PrintDefaults is a name of an earlier release.
//
// Deprecated: Use [config.PrintDefaults].
func PrintDefaults(w io.Writer) error { return config.PrintDefaults(w) }

// PrintConfig is a name of an earlier release.
//
// Deprecated: Use [config.Print].
func PrintConfig(w io.Writer, c Config) error { return config.Print(w, c) }

// PeerAddress is a name of an earlier release.
//
// Deprecated: Use [actors.PeerAddress].
type PeerAddress struct {
	ID   uint64
	Addr string
}

// ParsePeerAddress is a name of an earlier release.
//
// Deprecated: Use [actors.ParsePeerAddress].
func ParsePeerAddress(s string) (PeerAddress, error) {
	p, err := actors.ParsePeerAddress(s)
	return PeerAddress{ID: p.NodeID, Addr: p.Address}, err
}

// EndGroup is a name of an earlier release.
//
// Deprecated: Use [Node.ForceRemoveGroup].
func (n *Node) EndGroup(ctx context.Context, group string) error {
	return n.ForceRemoveGroup(ctx, group)
}

// Ring is a name of an earlier release.
//
// Deprecated: Use [Node.PartitionManager].
func (n *Node) Ring() *actor.PID { return n.PartitionManager() }
