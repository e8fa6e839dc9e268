package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// setting connects a key of the YAML file with its field. The reader of the file, the environment variables and the printed
// configuration all use this table.
type setting struct {
	key    string            // below "cluster", sections joined by dots
	field  func(*Config) any // *nodeNumber, *uint64, *int, *time.Duration (milliseconds), *period, *tcpSetting, *string, *[]string or *map[string]string
	doc    string
	sample string // example that is printed as a comment if there is no fixed default
}

// nodeNumber is the type of node_id, the only number that may also be "auto".
type nodeNumber uint64

var settings = []setting{
	{"node_id", func(c *Config) any { return (*nodeNumber)(&c.ID) }, "The node's number, unique in the cluster and never 0. \"auto\" takes the ordinal of a\nStatefulSet host name plus one: rivven-0 is node 1. Required.", "1"},
	{"name", func(c *Config) any { return &c.Name }, "The cluster's name, and the trust domain of its certificates.", ""},
	{"node_name", func(c *Config) any { return &c.NodeName }, "The node's name in logs and tables. Default: the host's name.", "node1"},
	{"node_role", func(c *Config) any { return &c.Role }, "voter: preferred for a vote in the metadata. client: never votes, stores no replica, and is forgotten\nwhen it goes. Default: member.", "client"},
	{"bind_address", func(c *Config) any { return &c.Bind }, "Where the node listens for the other nodes (QUIC over UDP).", ""},
	{"advertise_address", func(c *Config) any { return &c.Advertise }, "Where the other nodes reach this one. Default: bind_address where it names a host, else the\nhost's name where it resolves, else the first usable interface.", "\"node1:9093\""},
	{"data_dir", func(c *Config) any { return &c.DataDir }, "The directory for the node's state. Default: rivven-data/node<id>.", "rivven-data/node1"},
	{"zone", func(c *Config) any { return &c.Zone }, "The failure domain that replicas are spread over, such as an availability zone.", "eu-central-1a"},
	{"rack", func(c *Config) any { return &c.Rack }, "A smaller failure domain within the zone. Replicas spread over the zones, and then over the racks.", "r12"},
	{"tags", func(c *Config) any { return &c.Tags }, "Names and values that all members see; at most 2 KiB.", "{disk: ssd}"},
	{"hosts_file", func(c *Config) any { return &c.HostsFile }, "A file in the format of /etc/hosts that is asked before the system's resolver.", "/etc/rivven/hosts"},
	{"wipe_within", func(c *Config) any { return (*period)(&c.WipeWithin) }, "The time within which erased data leaves the files of all nodes. A wipe begins after half of it. Default: 24h.", "7d"},

	{"raft.peers", func(c *Config) any { return &c.Peers }, "The nodes that form the cluster at its first start: host:port or id@host:port.", "[\"node2:9093\", \"node3:9093\"]"},
	{"raft.profile", func(c *Config) any { return &c.Raft.Profile }, "default: one data centre. fast: replaces a leader sooner if its machine fails, but busy nodes cause needless elections.\nwan: round trips of up to 300 ms. It sets the three times below where they are not set.", ""},
	{"raft.election_timeout_min_ms", func(c *Config) any { return &c.Raft.ElectionTimeoutMin }, "How long a follower waits for a silent leader before it starts an election: between min and max. If the leader's\nprocess exits, the election starts at once. Default: fast 150, default 1000, wan 3000.", ""},
	{"raft.election_timeout_max_ms", func(c *Config) any { return &c.Raft.ElectionTimeoutMax }, "Twice the minimum; other values are ignored, with a warning. Default: fast 300, default 2000, wan 6000.", ""},
	{"raft.heartbeat_interval_ms", func(c *Config) any { return &c.Raft.Heartbeat }, "The time between two heartbeats of a leader; at most half of election_timeout_min_ms.\nDefault: fast 50, default 100, wan 300.", ""},
	{"raft.snapshot_threshold", func(c *Config) any { return &c.Raft.SnapshotThreshold }, "Applied log entries between two snapshots.", ""},
	{"raft.snapshot_log_mib", func(c *Config) any { return &c.Raft.SnapshotLogMiB }, "MiB of applied log entries between two snapshots, where these are fewer. A group's log takes about twice as much.", ""},
	{"raft.target_voters", func(c *Config) any { return &c.Raft.TargetVoters }, "The number of voters. Default: 3, or 5 if the cluster was formed by five nodes or more, or restored or recovered from one with five voters; -1 leaves the choice to the operator.", "5"},
	{"raft.dead_voter_grace_ms", func(c *Config) any { return &c.Raft.DeadVoterGrace }, "How long a voter may be silent before a learner takes its place.", ""},

	{"budget.log_mib", func(c *Config) any { return &c.Budget.LogMiB }, "MiB of log entries that all groups of the node keep together. Their files take up to three times as much.\nDefault: an eighth of the disk.", "1024"},
	{"budget.state_mib", func(c *Config) any { return &c.Budget.StateMiB }, "MiB of state that all groups of the node keep together. At the budget, writes that grow the state are refused.\nIts files take up to three times as much. Default: a fifth of the disk.", "16384"},
	{"budget.memory_mib", func(c *Config) any { return &c.Budget.MemoryMiB }, "The same for the state that is in memory, which is the metadata and the state machines.\nDefault: a quarter of the memory, at most an eighth of the disk.", "512"},
	{"budget.cache_mib", func(c *Config) any { return &c.Budget.CacheMiB }, "MiB of memory for durable kinds, whose state is on disk.\nDefault: 64, at most a sixteenth of the memory and a 64th of the disk.", "64"},

	{"remote.bulk_kib_per_second", func(c *Config) any { return &c.Remote.BulkRate }, "The limit for sending snapshots and other large state to each peer, in KiB per second. Default: none.", "102400"},
	{"remote.tcp", func(c *Config) any { return (*tcpSetting)(&c.Remote) }, "true sends requests, replicated data and snapshots over TCP to the nodes that have it too, which takes less CPU.\nIt listens on the port of bind_address, or on the one that you give instead of true. UDP is still needed. Default: false.", "true"},

	{"gossip.bind_port", func(c *Config) any { return &c.Gossip.BindPort }, "The UDP port of probes and gossip. The port of bind_address is allowed and shares its socket; -1 takes any free port.", ""},
	{"gossip.known_peers", func(c *Config) any { return &c.Gossip.KnownPeers }, "Gossip addresses of any members, through which the node joins: host:port or id@host:port.", "[\"node2:7946\"]"},
	{"gossip.profile", func(c *Config) any { return &c.Gossip.Profile }, "lan: round trips of a few ms. wan: regions, up to 500 ms and more loss. local: one machine. It sets all\ntimes of the protocol that the keys below do not; all members should have the same.", ""},
	{"gossip.protocol_period_ms", func(c *Config) any { return &c.Gossip.ProtocolPeriod }, "Time between two probes, each of one member: 2/period datagrams a second. A death is first suspected after\nabout 1.6 periods. A shorter period detects deaths sooner and sends more packets. Default: lan 1000, wan 5000, local 500.", ""},
	{"gossip.suspect_timeout_ms", func(c *Config) any { return &c.Gossip.SuspectTimeout }, "How long a suspect may take to refute before it is declared dead. Of N members with C confirmations:\nmax(min, 6·min − 5·min·ln(C+1)/ln(4)), min = this·log10(max(N, 10))/2. Raise it if healthy nodes\nstall for seconds. Default: lan 5000, wan 30000, local 3000, and at least 5 periods.", ""},

	{"partitioning.virtual_nodes", func(c *Config) any { return &c.Partitioning.VirtualNodes }, "The number of points of each member on the hash ring.", ""},
	{"partitioning.replication_factor", func(c *Config) any { return &c.Partitioning.ReplicationFactor }, "The number of replicas of a partition, if its topic does not set it.", ""},
	{
		"partitioning.failover_grace_ms", func(c *Config) any { return &c.Partitioning.FailoverGrace },
		"How long after SWIM has declared a node dead the metadata marks it as dead. Its untracked topics then get\n" +
			"new leaders, replacement_delay_ms starts, and a client node is forgotten. Unclean elections wait as long.\n" +
			"It doesn't delay the failover of logs or kinds: gossip.profile and raft.profile control that.",
		"",
	},
	{"partitioning.replacement_delay_ms", func(c *Config) any { return &c.Partitioning.ReplacementDelay }, "How long a member may be away before its replicas are created on others, and before an unclean election picks a node without data. Longer than a restart.", ""},

	{"tls.ca", func(c *Config) any { return &c.TLS.CA }, "The cluster's CA certificate. Default: <data_dir>/tls/ca.pem.", "rivven-data/node1/tls/ca.pem"},
	{"tls.cert", func(c *Config) any { return &c.TLS.Cert }, "The node's certificate. Default: <data_dir>/tls/node.pem.", "rivven-data/node1/tls/node.pem"},
	{"tls.key", func(c *Config) any { return &c.TLS.Key }, "Its private key. Default: <data_dir>/tls/node.key.", "rivven-data/node1/tls/node.key"},

	{"admin.bind_address", func(c *Config) any { return &c.Admin.Bind }, "Where the admin API listens (HTTP); \"off\" disables it. Addresses other than loopback require a token_file.", ""},
	{"admin.health_address", func(c *Config) any { return &c.Admin.HealthBind }, "A second address that serves only /livez, /readyz and /metrics, without TLS.", "\"0.0.0.0:9095\""},
	{
		"admin.token_file", func(c *Config) any { return &c.Admin.TokenFile },
		"The file with the credentials for the admin API and the Kafka port, one per line: ROLE NAME TOKEN. A role is\n" +
			"admin, read-only, or limited to some kinds, key prefixes, or topics and consumer groups.\n" +
			"\"rivven-node access create\" makes such lines. The file is read again when it changes.",
		"/etc/rivven/tokens",
	},
	{
		"admin.oauth_audiences", func(c *Config) any { return &c.Admin.OAuthAudiences },
		"An OAuth token must be meant for one of these audiences. Its issuer and its subject stand in the\n" +
			"token_file. Default: the cluster's name.",
		"[\"api://events-prod\"]",
	},
	{
		"admin.oauth_ca", func(c *Config) any { return &c.Admin.OAuthCA },
		"CAs for the HTTPS of those issuers, beside the system's. Default: none.", "/etc/rivven/company-ca.pem",
	},
	{"admin.audit_file", func(c *Config) any { return &c.Admin.AuditFile }, "The file that records who changed what through the admin API, and refused requests, as JSON lines; or \"stderr\".", "/var/log/rivven/audit.jsonl"},

	{"logs.topics", func(c *Config) any { return &c.Logs.Topics }, "The pattern of the topics whose records this node stores. Default: none, but \"*\" if kafka.bind_address\nis set and the program declares no topics itself.", "\"*\""},
	{"logs.dir", func(c *Config) any { return &c.Logs.Dir }, "The folder of those records. A relative path begins in data_dir. Default: events.", "/mnt/events"},
	{"logs.defaults", func(c *Config) any { return &c.LogDefaults }, "What a new log gets for log.backup, log.max_age and log.max_bytes, unless it has its own value.\nDefault: nothing, so the retention is unlimited.", "{log.max_age: 7d}"},

	{"kafka.bind_address", func(c *Config) any { return &c.Kafka.Bind }, "Where the node listens for Kafka's clients. Addresses other than loopback use TLS, and require\nadmin.token_file. Default: nowhere.", "\"127.0.0.1:9092\""},
	{"kafka.advertise_address", func(c *Config) any { return &c.Kafka.Advertise }, "The address that clients are told to use: this node's, or one that all nodes share.\nDefault: the host of kafka.bind_address, or else of advertise_address, with the port of kafka.bind_address.", "\"node1:9092\""},
	{"kafka.second_bind_address", func(c *Config) any { return &c.Kafka.SecondBind }, "A second listener with the same rules, for clients that reach the nodes at other addresses. Default: none.", "\"127.0.0.1:19092\""},
	{"kafka.second_advertise_address", func(c *Config) any { return &c.Kafka.SecondAdvertise }, "The address that the second listener's clients are told to use. Its default follows kafka.second_bind_address.", "\"kafka.example.com:9092\""},
	{"kafka.tls_cert", func(c *Config) any { return &c.Kafka.Cert }, "A certificate of any CA for Kafka's clients, followed by its intermediates. The file is read again when it changes.\nDefault: the node's certificate.", "/etc/rivven/kafka.pem"},
	{"kafka.tls_key", func(c *Config) any { return &c.Kafka.Key }, "Its private key.", "/etc/rivven/kafka.key"},
	{"kafka.tls_min_version", func(c *Config) any { return &c.Kafka.MinTLSVersion }, "The oldest version of TLS that Kafka's clients may use: \"1.2\" or \"1.3\". Default: \"1.2\".", "\"1.3\""},
	{
		"kafka.max_connections", func(c *Config) any { return &c.Kafka.MaxConnections },
		"The limit on authenticated connections to this node. Beyond it, the user with the most loses one.\n" +
			"Default: 4,096 for each GiB of memory, up to 65,536. The limit of open files can lower either number.",
		"20000",
	},
	{
		"kafka.replicas_per_node", func(c *Config) any { return &c.Kafka.ReplicasPerNode },
		"Once the nodes have this many partition replicas on average, the heaviest tenant can't create more.\n" +
			"Default: 10,000.",
		"20000",
	},
	{"kafka.create_partitions", func(c *Config) any { return &c.Kafka.CreatePartitions }, "If a client asks for a topic that doesn't exist, it is created with so many partitions. Default: it is refused.", "6"},
	{"kafka.compact_delete", func(c *Config) any { return &c.Kafka.CompactDelete }, "With \"clean\", a new topic with cleanup.policy=compact,delete is compacted and has a retention, as in Kafka.\nWith \"expire\", it has only the retention, and takes records above 1 MiB. Default: \"clean\".", "clean"},

	{"backup.to", func(c *Config) any { return &c.Backup.To }, "Where the cluster writes its restore points: a directory, or\ns3://BUCKET/PREFIX?endpoint=URL&region=NAME&addressing=host&credentials=instance, with any of these options. Default: nowhere.", "s3://backups/prod"},
	{"backup.every", func(c *Config) any { return (*period)(&c.Backup.Every) }, "The time between two restore points. Default: 5m.", "1m"},
	{"backup.keep", func(c *Config) any { return (*period)(&c.Backup.Keep) }, "How far back the restore points reach. Default: 168h.", "720h"},
	{"backup.check_every", func(c *Config) any { return (*period)(&c.Backup.CheckEvery) }, "The time between two checks, each of which downloads all restore points. Default: a seventh of keep.", "168h"},
	{"backup.encrypt_to", func(c *Config) any { return &c.Backup.EncryptTo }, "The public keys for which backups are encrypted; \"rivven-node backup keygen\" makes one. Default: no encryption.", "[age1...]"},

	{"log.level", func(c *Config) any { return &c.Log.Level }, "debug, info, warn or error.", ""},
	{"log.format", func(c *Config) any { return &c.Log.Format }, "json or console.", ""},
}

func settingOf(key string) (setting, bool) {
	i := slices.IndexFunc(settings, func(s setting) bool { return s.key == key })
	if i < 0 {
		return setting{}, false
	}
	return settings[i], true
}

// childKeys returns the names that are allowed in a section; "" is the section "cluster".
func childKeys(section string) []string {
	var out []string
	for _, s := range settings {
		rest := s.key
		if section != "" {
			var ok bool
			if rest, ok = strings.CutPrefix(s.key, section+"."); !ok {
				continue
			}
		}
		name, _, _ := strings.Cut(rest, ".")
		if !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}

func isSection(key string) bool {
	return slices.ContainsFunc(settings, func(s setting) bool { return strings.HasPrefix(s.key, key+".") })
}

// closest returns the candidate that word is probably a misspelling of, or "".
func closest(word string, candidates []string) string {
	best, bestDistance := "", max(2, min(len(word), 64)/4)+1
	for _, c := range candidates {
		if d := editDistance(word, c); d < bestDistance {
			best, bestDistance = c, d
		}
	}
	return best
}

// editDistance is the Levenshtein distance of the first 64 bytes.
func editDistance(a, b string) int {
	a, b = a[:min(len(a), 64)], b[:min(len(b), 64)]
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replace := diagonal
			if a[i] != b[j] {
				replace++
			}
			diagonal = row[j+1]
			row[j+1] = min(replace, row[j+1]+1, row[j]+1)
		}
	}
	return row[len(b)]
}

var (
	decimal          = regexp.MustCompile(`^(0|-?[1-9][0-9]*)$`)
	ordinalOfSetName = regexp.MustCompile(`-(0|[1-9][0-9]*)$`)
)

// setScalar parses text into field. Validate checks the ranges.
func setScalar(field any, text string, h host) error {
	if s, ok := field.(*string); ok {
		*s = text
		return nil
	}
	if p, ok := field.(*period); ok {
		return p.set(text)
	}
	if s, ok := field.(*tcpSetting); ok {
		return s.set(text)
	}
	if n, ok := field.(*nodeNumber); ok && text == "auto" {
		id, err := ordinalID(h)
		*n = nodeNumber(id)
		return err
	}
	what := "a whole number"
	if _, ok := field.(*time.Duration); ok {
		what = "a whole number of milliseconds"
	}
	if !decimal.MatchString(text) {
		return fmt.Errorf("%s is not %s in decimal", shortQuote(text), what)
	}
	if _, ok := field.(*nodeNumber); ok && text == "0" {
		return errors.New("0 is not a node id: ids start at 1")
	}
	if text == "0" {
		return errors.New("0 is not allowed; leave the key out for the default")
	}
	if err := setNumber(field, text); err != nil {
		return fmt.Errorf("%s is out of range for %s", shortQuote(text), what)
	}
	return nil
}

func setNumber(field any, text string) error {
	switch f := field.(type) {
	case *nodeNumber:
		v, err := strconv.ParseUint(text, 10, 64)
		*f = nodeNumber(v)
		return err
	case *uint64:
		v, err := strconv.ParseUint(text, 10, 64)
		*f = v
		return err
	case *int:
		v, err := strconv.ParseInt(text, 10, 32)
		*f = int(v)
		return err
	case *time.Duration:
		v, err := strconv.ParseInt(text, 10, 32)
		*f = time.Duration(v) * time.Millisecond
		return err
	}
	panic(fmt.Sprintf("config: no parser for a field of type %T", field))
}

// ordinalID returns the ordinal of a StatefulSet's pod plus one, because Kubernetes counts from 0 and node ids start at 1.
func ordinalID(h host) (uint64, error) {
	name, err := h.Name()
	if err != nil {
		return 0, fmt.Errorf("auto needs the host's name: %w; give a number", err)
	}
	label, _, _ := strings.Cut(name, ".")
	m := ordinalOfSetName.FindStringSubmatch(label)
	if m == nil {
		return 0, fmt.Errorf("auto finds no ordinal at the end of the host name %s, as in \"rivven-0\"; give a number", shortQuote(name))
	}
	n, err := strconv.ParseUint(m[1], 10, 32)
	if err != nil {
		return 0, fmt.Errorf("auto finds an ordinal out of range in the host name %s; give a number", shortQuote(name))
	}
	return n + 1, nil
}

// fieldText returns the value of a field as YAML, or "" if it is not set.
func fieldText(field any) string {
	switch f := field.(type) {
	case *nodeNumber:
		return numberText(uint64(*f))
	case *uint64:
		return numberText(*f)
	case *int:
		return numberText(*f)
	case *time.Duration:
		return numberText(f.Milliseconds())
	case *period:
		return f.text()
	case *tcpSetting:
		return f.text()
	case *string:
		if *f == "" {
			return ""
		}
		return strconv.Quote(*f)
	case *[]string:
		return flow("[", "]", *f, strconv.Quote)
	case *map[string]string:
		keys := slices.Sorted(maps.Keys(*f))
		return flow("{", "}", keys, func(k string) string { return strconv.Quote(k) + ": " + strconv.Quote((*f)[k]) })
	}
	panic(fmt.Sprintf("config: no text for a field of type %T", field))
}

func numberText[N int | int64 | uint64](n N) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}

func flow(open, closing string, items []string, text func(string) string) string {
	if len(items) == 0 {
		return ""
	}
	out := make([]string, len(items))
	for i, s := range items {
		out[i] = text(s)
	}
	return open + strings.Join(out, ", ") + closing
}

// shortQuote quotes a value for a one-line message, and truncates it.
func shortQuote(s string) string {
	const most = 80
	if secret.MatchString(s) {
		return "(withheld, because it may contain a secret)"
	}
	if len(s) > most {
		return strconv.Quote(strings.ToValidUTF8(s[:most], "")) + "…"
	}
	return strconv.Quote(s)
}
