package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

const (
	maxTagBytes = 2048
	maxDuration = time.Hour
)

var (
	clusterNamePattern = lazyregexp.New(`^[a-z0-9._-]{1,63}$`)
	nodeNamePattern    = lazyregexp.New(`^[A-Za-z0-9._-]{1,253}$`)
)

// Validate checks a Config whose defaults are set, and returns every fault at once as an *Error. It reads the hosts file, but neither
// the certificates nor the data directory. A path with "~" or the like must exist.
func (c Config) Validate() error {
	faults := c.faults()
	kept := faults[:min(len(faults), maxFaults)]
	out := make([]*Fault, len(kept))
	for i, f := range kept {
		out[i] = &Fault{Key: f.keys[0], Message: f.message}
	}
	return newError(out, len(faults)-len(kept))
}

// Warnings describes settings of a valid Config that don't have the effect they seem to have.
func (c Config) Warnings() []string {
	warnings := slices.Concat(c.unknownVariables, c.pathWarnings(), c.Kafka.warnings())
	r := c.Raft
	if r.ElectionTimeoutMax == 2*r.ElectionTimeoutMin {
		return warnings
	}
	return append(warnings, fmt.Sprintf("raft.election_timeout_max_ms is %d, but Raft draws election timeouts from [%v, %v): set it to %d",
		r.ElectionTimeoutMax.Milliseconds(), r.ElectionTimeoutMin, 2*r.ElectionTimeoutMin, 2*r.ElectionTimeoutMin.Milliseconds()))
}

// checkFault is a fault that one or several keys cause. The first key is the one to change.
type checkFault struct {
	keys    []string
	message string
}

type checker struct{ found []checkFault }

// fault adds a fault. Several keys are separated by spaces.
func (k *checker) fault(keys, format string, args ...any) {
	k.found = append(k.found, checkFault{strings.Fields(keys), fmt.Sprintf(format, args...)})
}

func (k *checker) err(key string, err error) {
	if err != nil {
		k.fault(key, "%v", err)
	}
}

func (c Config) faults() []checkFault {
	var k checker
	c.checkIdentity(&k)
	c.checkRole(&k)
	c.checkAddresses(&k)
	c.checkRaft(&k)
	c.checkLogs(&k)
	c.checkKafka(&k)
	c.Budget.check(&k)
	c.Backup.check(&k)
	c.checkGossip(&k)
	c.checkPaths(&k)
	c.checkRest(&k)
	return k.found
}

func (c Config) checkIdentity(k *checker) {
	if c.ID == 0 {
		k.fault("node_id", "is required: give every node its own number, starting at 1")
	}
	if !clusterNamePattern().MatchString(c.Name) {
		k.fault("name", "%s is not 1 to 63 of a-z, 0-9, '.', '_', '-'", shortQuote(c.Name))
	}
	switch {
	case c.NodeName == "":
		k.fault("node_name", "is empty and the host has no name: give one")
	case !nodeNamePattern().MatchString(c.NodeName):
		k.fault("node_name", "%s is not 1 to 253 of letters, digits, '.', '_', '-'", shortQuote(c.NodeName))
	}
	if c.DataDir == "" && c.ID != 0 {
		k.fault("data_dir", "is empty")
	}
	k.err("zone", checkText(c.Zone, 128))
	k.err("rack", checkText(c.Rack, 128))
	size := 0
	for _, key := range slices.Sorted(maps.Keys(c.Tags)) {
		size += len(key) + len(c.Tags[key])
		if key == "" {
			k.fault("tags", "a tag has an empty name")
		}
		k.err("tags", checkText(key, maxTagBytes))
		k.err("tags", checkText(c.Tags[key], maxTagBytes))
	}
	if size > maxTagBytes {
		k.fault("tags", "are %d bytes of names and values, at most %d are allowed", size, maxTagBytes)
	}
}

func (c Config) checkRole(k *checker) {
	switch c.Role {
	case "", RoleMember, RoleVoter:
	case RoleClient:
		if len(c.Peers)+len(c.Gossip.KnownPeers) == 0 {
			k.fault("node_role raft.peers", "is client, which forms no cluster: list the nodes to join in raft.peers")
		}
		if c.Logs.Topics != "" || c.Kafka.Bind != "" {
			k.fault("node_role", "is client, which stores no replica: remove logs.topics and kafka.bind_address")
		}
	default:
		k.fault("node_role", "%s is not member, voter or client", shortQuote(c.Role))
	}
}

func checkText(s string, most int) error {
	switch {
	case len(s) > most:
		return fmt.Errorf("%s is %d bytes long, at most %d are allowed", shortQuote(s), len(s), most)
	case !utf8.ValidString(s):
		return fmt.Errorf("%s is not UTF-8", shortQuote(s))
	case strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("%s has characters that can't be printed", shortQuote(s))
	}
	return nil
}

func (c Config) checkAddresses(k *checker) {
	bindErr := checkListenAddress(c.Bind)
	k.err("bind_address", bindErr)
	switch {
	case c.Advertise == "" && bindErr == nil:
		k.fault("advertise_address", "bind_address %q names no host and this one has neither a name that others could resolve nor a usable interface: give the host:port at which the other nodes reach this one", c.Bind)
	case c.Advertise != "":
		k.err("advertise_address", checkAdvertise(c.Advertise, c.Bind))
	}
	checkPeers(k, "raft.peers", c.Peers)
	checkPeers(k, "gossip.known_peers", c.Gossip.KnownPeers)
	if _, err := LoadHosts(c.HostsFile); err != nil {
		k.fault("hosts_file", "%v", err)
	}

	if c.Admin.Bind != AdminOff {
		err := checkListenAddress(c.Admin.Bind)
		if err != nil {
			err = fmt.Errorf("%w, or %q", err, AdminOff)
		} else if !loopback.Address(c.Admin.Bind) && c.Admin.TokenFile == "" {
			k.fault("admin.token_file admin.bind_address", "is required because admin.bind_address %q is not loopback: name the file that holds the token", c.Admin.Bind)
		}
		k.err("admin.bind_address", err)
	}
	if c.Admin.HealthBind != "" {
		err := checkListenAddress(c.Admin.HealthBind)
		k.err("admin.health_address", err)
		if err == nil && c.Admin.HealthBind == c.Admin.Bind && portOf(c.Admin.Bind) != 0 {
			k.fault("admin.health_address admin.bind_address", "%q is admin.bind_address as well: give it a port of its own", c.Admin.HealthBind)
		}
	}
}

// checkDuration reports whether d is in range, so that it can be compared with other settings.
func checkDuration(k *checker, key string, d, least time.Duration) bool {
	if d < least || d > maxDuration {
		k.fault(key, "is %v, not between %v and %v", d, least, maxDuration)
		return false
	}
	return true
}

func (c Config) checkRaft(k *checker) {
	const lo, hi, beat = "raft.election_timeout_min_ms", "raft.election_timeout_max_ms", "raft.heartbeat_interval_ms"
	r := c.Raft
	oneOf(k, "raft.profile", r.Profile, slices.Sorted(maps.Keys(raftProfiles))...)
	loOK := checkDuration(k, lo, r.ElectionTimeoutMin, 10*time.Millisecond)
	hiOK := checkDuration(k, hi, r.ElectionTimeoutMax, 10*time.Millisecond)
	beatOK := checkDuration(k, beat, r.Heartbeat, time.Millisecond)
	if loOK && hiOK && r.ElectionTimeoutMax <= r.ElectionTimeoutMin {
		k.fault(hi+" "+lo, "is %v, not above the minimum of %v: set it to %d", r.ElectionTimeoutMax, r.ElectionTimeoutMin, 2*r.ElectionTimeoutMin.Milliseconds())
	}
	if loOK && beatOK && r.Heartbeat > r.ElectionTimeoutMin/2 {
		k.fault(beat+" "+lo, "is %v, more than half of the minimum election timeout of %v: followers would stand for election between two heartbeats", r.Heartbeat, r.ElectionTimeoutMin)
	}
	if r.SnapshotThreshold == 0 {
		k.fault("raft.snapshot_threshold", "is 0: give the number of log entries between two snapshots")
	}
	if r.SnapshotLogMiB == 0 || r.SnapshotLogMiB > maxSnapshotLogMiB {
		k.fault("raft.snapshot_log_mib", "is %d: want 1 to %d", r.SnapshotLogMiB, maxSnapshotLogMiB)
	}
	if n := r.TargetVoters; n != 0 && n != AutopilotOff && (n < 1 || n > 7 || n%2 == 0) {
		k.fault("raft.target_voters", "is %d, not 1, 3, 5 or 7, nor -1 for voters that only the operator changes", n)
	}
	checkDuration(k, "raft.dead_voter_grace_ms", r.DeadVoterGrace, 2*time.Second)
}

// maxSnapshotLogMiB is a terabyte. A higher value is a mistake.
const maxSnapshotLogMiB = 1 << 20

// minBulkRate is the lowest rate at which one chunk is sent within seconds.
const minBulkRate = 64

func (c Config) checkGossip(k *checker) {
	if r := c.Remote.BulkRate; r != 0 && r < minBulkRate {
		k.fault("remote.bulk_kib_per_second", "is %d, below %d: leave the key out for no limit", r, minBulkRate)
	}
	c.checkTCP(k)
	const period, suspect = "gossip.protocol_period_ms", "gossip.suspect_timeout_ms"
	g := c.Gossip
	if g.BindPort != AnyPort && (g.BindPort < 1 || g.BindPort > 65535) {
		k.fault("gossip.bind_port", "is %d, not a port from 1 to 65535, or -1 for any free one", g.BindPort)
	}
	oneOf(k, "gossip.profile", g.Profile, slices.Sorted(maps.Keys(profiles))...)
	periodOK := checkDuration(k, period, g.ProtocolPeriod, 10*time.Millisecond)
	if checkDuration(k, suspect, g.SuspectTimeout, 10*time.Millisecond) && periodOK && g.SuspectTimeout < g.ProtocolPeriod {
		k.fault(suspect+" "+period, "is %v, shorter than the protocol period of %v: a suspect would have no time to refute", g.SuspectTimeout, g.ProtocolPeriod)
	}
}

func (c Config) checkRest(k *checker) {
	p := c.Partitioning
	if p.VirtualNodes < 1 || p.VirtualNodes > ring.MaxVirtualNodes {
		k.fault("partitioning.virtual_nodes", "is %d, not between 1 and %d", p.VirtualNodes, ring.MaxVirtualNodes)
	}
	if p.ReplicationFactor < 1 || p.ReplicationFactor > metadata.MaxReplicationFactor {
		k.fault("partitioning.replication_factor", "is %d, not between 1 and %d", p.ReplicationFactor, metadata.MaxReplicationFactor)
	}
	checkDuration(k, "partitioning.failover_grace_ms", p.FailoverGrace, time.Millisecond)
	checkDuration(k, "partitioning.replacement_delay_ms", p.ReplacementDelay, time.Millisecond)
	if d := c.WipeWithin; d != 0 && (d < time.Minute || d > 365*24*time.Hour) {
		k.fault("wipe_within", "is %v, not between 1m and 365d", d)
	}
	oneOf(k, "log.level", c.Log.Level, "debug", "info", "warn", "error")
	oneOf(k, "log.format", c.Log.Format, "json", "console")
}

func oneOf(k *checker, key, value string, allowed ...string) {
	if slices.Contains(allowed, value) {
		return
	}
	hint := ""
	if near := closest(value, allowed); near != "" {
		hint = fmt.Sprintf("; did you mean %q?", near)
	}
	k.fault(key, "%s is not one of %s%s", shortQuote(value), strings.Join(allowed, ", "), hint)
}
