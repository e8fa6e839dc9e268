package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

const (
	defaultClusterName       = "rivven"
	defaultBind              = "0.0.0.0:9093"
	defaultGossipPort        = 7946
	defaultRaftProfile       = "default"
	defaultSnapshotThreshold = 10_000
	defaultSnapshotLogMiB    = 64
	defaultDeadVoterGrace    = time.Minute
	defaultProfile           = "lan"
	defaultVirtualNodes      = 128
	defaultReplicationFactor = 3
	defaultFailoverGrace     = 15 * time.Second
	defaultReplacementDelay  = 5 * time.Minute
	defaultAdminBind         = "127.0.0.1:9094"
	defaultLogLevel          = "info"
	defaultLogFormat         = "json"
)

// EnsureDefaults sets every field that is zero to its default. For NodeName and Advertise it asks the host for its name, its
// interfaces and the addresses of its name, which takes two seconds at most. A field for which the host has no answer stays empty, and
// Validate reports it.
func (c *Config) EnsureDefaults() { c.ensureDefaults(systemHost{}) }

func (c *Config) ensureDefaults(h host) {
	c.Name = cmp.Or(c.Name, defaultClusterName)
	c.Bind = cmp.Or(c.Bind, defaultBind)
	if c.NodeName == "" {
		c.NodeName, _ = h.Name() // Validate reports the empty name
	}
	if c.DataDir == "" && c.ID != 0 {
		c.DataDir = filepath.Join("rivven-data", fmt.Sprintf("node%d", c.ID))
	}
	if c.Advertise == "" {
		c.Advertise = defaultAdvertise(c.Bind, c.HostsFile, h)
	}

	r := &c.Raft
	r.setTimes()
	r.SnapshotThreshold = cmp.Or(r.SnapshotThreshold, defaultSnapshotThreshold)
	r.SnapshotLogMiB = cmp.Or(r.SnapshotLogMiB, defaultSnapshotLogMiB)

	r.DeadVoterGrace = cmp.Or(r.DeadVoterGrace, defaultDeadVoterGrace)

	g := &c.Gossip
	g.BindPort = cmp.Or(g.BindPort, defaultGossipPort)
	g.Profile = cmp.Or(g.Profile, defaultProfile)
	protocol := g.Protocol()
	g.ProtocolPeriod = cmp.Or(g.ProtocolPeriod, protocol.ProtocolPeriod)
	g.SuspectTimeout = cmp.Or(g.SuspectTimeout, max(protocol.SuspectTimeout, 5*g.ProtocolPeriod))

	p := &c.Partitioning
	p.VirtualNodes = cmp.Or(p.VirtualNodes, defaultVirtualNodes)
	p.ReplicationFactor = cmp.Or(p.ReplicationFactor, defaultReplicationFactor)
	p.FailoverGrace = cmp.Or(p.FailoverGrace, defaultFailoverGrace)
	p.ReplacementDelay = cmp.Or(p.ReplacementDelay, defaultReplacementDelay)

	if c.DataDir != "" {
		c.TLS.CA = cmp.Or(c.TLS.CA, filepath.Join(c.DataDir, "tls", "ca.pem"))
		c.TLS.Cert = cmp.Or(c.TLS.Cert, filepath.Join(c.DataDir, "tls", "node.pem"))
		c.TLS.Key = cmp.Or(c.TLS.Key, filepath.Join(c.DataDir, "tls", "node.key"))
	}
	c.Backup.setDefaults()
	c.Admin.Bind = cmp.Or(c.Admin.Bind, defaultAdminBind)
	c.Log.Level = cmp.Or(c.Log.Level, defaultLogLevel)
	c.Log.Format = cmp.Or(c.Log.Format, defaultLogFormat)
}

// raftTimes are the times of a profile of Raft.
type raftTimes struct{ electionTimeoutMin, heartbeat time.Duration }

// raftProfiles are the times by profile. Election timeouts are ten round trips or more, so that a busy node is not taken for a dead one.
var raftProfiles = map[string]raftTimes{
	"fast":    {150 * time.Millisecond, 50 * time.Millisecond},
	"default": {time.Second, 100 * time.Millisecond},
	"wan":     {3 * time.Second, 300 * time.Millisecond},
}

// setTimes sets the times that are zero: to those of the profile, or to what fits the times that are set. An unknown profile counts as "default"; Validate reports it.
func (r *Raft) setTimes() {
	r.Profile = cmp.Or(r.Profile, defaultRaftProfile)
	times, known := raftProfiles[r.Profile]
	if !known {
		times = raftProfiles[defaultRaftProfile]
	}
	r.ElectionTimeoutMin = cmp.Or(r.ElectionTimeoutMin, r.ElectionTimeoutMax/2, times.electionTimeoutMin)
	r.ElectionTimeoutMax = cmp.Or(r.ElectionTimeoutMax, 2*r.ElectionTimeoutMin)
	r.Heartbeat = cmp.Or(r.Heartbeat, min(times.heartbeat, r.ElectionTimeoutMin/3))
}

// profiles are the configurations of the membership protocol by name.
var profiles = map[string]func() swim.Config{"lan": swim.DefaultLAN, "wan": swim.DefaultWAN, "local": swim.DefaultLocal}

// Protocol returns the configuration of the membership protocol: the profile, with the fields that are set here. An unknown profile
// counts as "lan"; Validate reports it.
func (g Gossip) Protocol() swim.Config {
	profile, known := profiles[g.Profile]
	if !known {
		profile = swim.DefaultLAN
	}
	c := profile()
	if g.ProtocolPeriod > 0 {
		c = c.WithProtocolPeriod(g.ProtocolPeriod)
	}
	if g.SuspectTimeout > 0 {
		c.SuspectTimeout = g.SuspectTimeout
	}
	return c
}

// defaultAdvertise returns "" if bind is malformed or the host has no address that others could reach.
func defaultAdvertise(bind, hostsFile string, h host) string {
	bindHost, port, err := net.SplitHostPort(bind)
	if err != nil {
		return ""
	}
	if !actors.UnspecifiedHost(bindHost) {
		return bind
	}
	if name, err := h.Name(); err == nil && name != "" {
		if hosts, err := LoadHosts(hostsFile); err == nil && len(hosts.Addrs(name)) > 0 {
			return net.JoinHostPort(name, port)
		}
		for _, a := range h.Lookup(name) {
			if !a.IsLoopback() && !a.IsUnspecified() {
				return net.JoinHostPort(name, port)
			}
		}
	}
	if a, ok := firstUsable(h.InterfaceAddrs()); ok {
		return net.JoinHostPort(a.String(), port)
	}
	return ""
}

// firstUsable returns the first IPv4 address that other hosts can dial, or else the first such IPv6 address.
func firstUsable(addrs []netip.Addr) (netip.Addr, bool) {
	var v6 netip.Addr
	for _, a := range addrs {
		a = a.Unmap()
		switch {
		case a.IsLoopback() || a.IsUnspecified() || a.IsLinkLocalUnicast() || a.IsMulticast():
		case a.Is4():
			return a, true
		case !v6.IsValid():
			v6 = a
		}
	}
	return v6, v6.IsValid()
}

// HasDefaultSnapshots reports whether SnapshotThreshold and SnapshotLogMiB are unset, or have their defaults.
func (r *Raft) HasDefaultSnapshots() bool {
	return cmp.Or(r.SnapshotThreshold, defaultSnapshotThreshold) == defaultSnapshotThreshold &&
		cmp.Or(r.SnapshotLogMiB, defaultSnapshotLogMiB) == defaultSnapshotLogMiB
}
