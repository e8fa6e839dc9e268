cluster:
  # The node's number, unique in the cluster and never 0. "auto" takes the ordinal of a
  # StatefulSet host name plus one: rivven-0 is node 1. Required.
  # node_id: 1
  # The cluster's name, and the trust domain of its certificates.
  name: "rivven"
  # The node's name in logs and tables. Default: the host's name.
  # node_name: node1
  # voter: preferred for a vote in the metadata. client: never votes, stores no replica, and is forgotten
  # when it goes. Default: member.
  # node_role: client
  # Where the node listens for the other nodes (QUIC over UDP).
  bind_address: "0.0.0.0:9093"
  # Where the other nodes reach this one. Default: bind_address where it names a host, else the
  # host's name where it resolves, else the first usable interface.
  # advertise_address: "node1:9093"
  # The directory for the node's state. Default: rivven-data/node<id>.
  # data_dir: rivven-data/node1
  # The failure domain that replicas are spread over, such as an availability zone.
  # zone: eu-central-1a
  # A smaller failure domain within the zone. Replicas spread over the zones, and then over the racks.
  # rack: r12
  # Names and values that all members see; at most 2 KiB.
  # tags: {disk: ssd}
  # A file in the format of /etc/hosts that is asked before the system's resolver.
  # hosts_file: /etc/rivven/hosts
  # The time within which erased data leaves the files of all nodes. A wipe begins after half of it. Default: 24h.
  # wipe_within: 7d

  raft:
    # The nodes that form the cluster at its first start: host:port or id@host:port.
    # peers: ["node2:9093", "node3:9093"]
    # default: one data centre. fast: replaces a leader sooner if its machine fails, but busy nodes cause needless elections.
    # wan: round trips of up to 300 ms. It sets the three times below where they are not set.
    profile: "default"
    # How long a follower waits for a silent leader before it starts an election: between min and max. If the leader's
    # process exits, the election starts at once. Default: fast 150, default 1000, wan 3000.
    election_timeout_min_ms: 1000
    # Twice the minimum; other values are ignored, with a warning. Default: fast 300, default 2000, wan 6000.
    election_timeout_max_ms: 2000
    # The time between two heartbeats of a leader; at most half of election_timeout_min_ms.
    # Default: fast 50, default 100, wan 300.
    heartbeat_interval_ms: 100
    # Applied log entries between two snapshots.
    snapshot_threshold: 10000
    # MiB of applied log entries between two snapshots, where these are fewer. A group's log takes about twice as much.
    snapshot_log_mib: 64
    # The number of voters. Default: 3, or 5 if the cluster was formed by five nodes or more, or restored or recovered from one with five voters; -1 leaves the choice to the operator.
    # target_voters: 5
    # How long a voter may be silent before a learner takes its place.
    dead_voter_grace_ms: 60000

  budget:
    # MiB of log entries that all groups of the node keep together. Their files take up to three times as much.
    # Default: an eighth of the disk.
    # log_mib: 1024
    # MiB of state that all groups of the node keep together. At the budget, writes that grow the state are refused.
    # Its files take up to three times as much. Default: a fifth of the disk.
    # state_mib: 16384
    # The same for the state that is in memory, which is the metadata and the state machines.
    # Default: a quarter of the memory, at most an eighth of the disk.
    # memory_mib: 512
    # MiB of memory for durable kinds, whose state is on disk.
    # Default: 64, at most a sixteenth of the memory and a 64th of the disk.
    # cache_mib: 64

  remote:
    # The limit for sending snapshots and other large state to each peer, in KiB per second. Default: none.
    # bulk_kib_per_second: 102400
    # true sends requests, replicated data and snapshots over TCP to the nodes that have it too, which takes less CPU.
    # It listens on the port of bind_address, or on the one that you give instead of true. UDP is still needed. Default: false.
    # tcp: true

  gossip:
    # The UDP port of probes and gossip. The port of bind_address is allowed and shares its socket; -1 takes any free port.
    bind_port: 7946
    # Gossip addresses of any members, through which the node joins: host:port or id@host:port.
    # known_peers: ["node2:7946"]
    # lan: round trips of a few ms. wan: regions, up to 500 ms and more loss. local: one machine. It sets all
    # times of the protocol that the keys below do not; all members should have the same.
    profile: "lan"
    # Time between two probes, each of one member: 2/period datagrams a second. A death is first suspected after
    # about 1.6 periods. A shorter period detects deaths sooner and sends more packets. Default: lan 1000, wan 5000, local 500.
    protocol_period_ms: 1000
    # How long a suspect may take to refute before it is declared dead. Of N members with C confirmations:
    # max(min, 6·min − 5·min·ln(C+1)/ln(4)), min = this·log10(max(N, 10))/2. Raise it if healthy nodes
    # stall for seconds. Default: lan 5000, wan 30000, local 3000, and at least 5 periods.
    suspect_timeout_ms: 5000

  partitioning:
    # The number of points of each member on the hash ring.
    virtual_nodes: 128
    # The number of replicas of a partition, if its topic does not set it.
    replication_factor: 3
    # How long after SWIM has declared a node dead the metadata marks it as dead. Its untracked topics then get
    # new leaders, replacement_delay_ms starts, and a client node is forgotten. Unclean elections wait as long.
    # It doesn't delay the failover of logs or kinds: gossip.profile and raft.profile control that.
    failover_grace_ms: 15000
    # How long a member may be away before its replicas are created on others, and before an unclean election picks a node without data. Longer than a restart.
    replacement_delay_ms: 300000

  tls:
    # The cluster's CA certificate. Default: <data_dir>/tls/ca.pem.
    # ca: rivven-data/node1/tls/ca.pem
    # The node's certificate. Default: <data_dir>/tls/node.pem.
    # cert: rivven-data/node1/tls/node.pem
    # Its private key. Default: <data_dir>/tls/node.key.
    # key: rivven-data/node1/tls/node.key

  admin:
    # Where the admin API listens (HTTP); "off" disables it. Addresses other than loopback require a token_file.
    bind_address: "127.0.0.1:9094"
    # A second address that serves only /livez, /readyz and /metrics, without TLS.
    # health_address: "0.0.0.0:9095"
    # The file with the credentials for the admin API and the Kafka port, one per line: ROLE NAME TOKEN. A role is
    # admin, read-only, or limited to some kinds, key prefixes, or topics and consumer groups.
    # "rivven-node access create" makes such lines. The file is read again when it changes.
    # token_file: /etc/rivven/tokens
    # An OAuth token must be meant for one of these audiences. Its issuer and its subject stand in the
    # token_file. Default: the cluster's name.
    # oauth_audiences: ["api://events-prod"]
    # CAs for the HTTPS of those issuers, beside the system's. Default: none.
    # oauth_ca: /etc/rivven/company-ca.pem
    # The file that records who changed what through the admin API, and refused requests, as JSON lines; or "stderr".
    # audit_file: /var/log/rivven/audit.jsonl

  logs:
    # The pattern of the topics whose records this node stores. Default: none, but "*" if kafka.bind_address
    # is set and the program declares no topics itself.
    # topics: "*"
    # The folder of those records. A relative path begins in data_dir. Default: events.
    # dir: /mnt/events
    # What a new log gets for log.backup, log.max_age and log.max_bytes, unless it has its own value.
    # Default: nothing, so the retention is unlimited.
    # defaults: {log.max_age: 7d}

  kafka:
    # Where the node listens for Kafka's clients. Addresses other than loopback use TLS, and require
    # admin.token_file. Default: nowhere.
    # bind_address: "127.0.0.1:9092"
    # The address that clients are told to use: this node's, or one that all nodes share.
    # Default: the host of kafka.bind_address, or else of advertise_address, with the port of kafka.bind_address.
    # advertise_address: "node1:9092"
    # A second listener with the same rules, for clients that reach the nodes at other addresses. Default: none.
    # second_bind_address: "127.0.0.1:19092"
    # The address that the second listener's clients are told to use. Its default follows kafka.second_bind_address.
    # second_advertise_address: "kafka.example.com:9092"
    # A certificate of any CA for Kafka's clients, followed by its intermediates. The file is read again when it changes.
    # Default: the node's certificate.
    # tls_cert: /etc/rivven/kafka.pem
    # Its private key.
    # tls_key: /etc/rivven/kafka.key
    # The oldest version of TLS that Kafka's clients may use: "1.2" or "1.3". Default: "1.2".
    # tls_min_version: "1.3"
    # The limit on authenticated connections to this node. Beyond it, the user with the most loses one.
    # Default: 4,096 for each GiB of memory, up to 65,536. The limit of open files can lower either number.
    # max_connections: 20000
    # Once the nodes have this many partition replicas on average, the heaviest tenant can't create more.
    # Default: 10,000.
    # replicas_per_node: 20000
    # If a client asks for a topic that doesn't exist, it is created with so many partitions. Default: it is refused.
    # create_partitions: 6
    # With "clean", a new topic with cleanup.policy=compact,delete is compacted and has a retention, as in Kafka.
    # With "expire", it has only the retention, and takes records above 1 MiB. Default: "clean".
    # compact_delete: clean

  backup:
    # Where the cluster writes its restore points: a directory, or
    # s3://BUCKET/PREFIX?endpoint=URL&region=NAME&addressing=host&credentials=instance, with any of these options. Default: nowhere.
    # to: s3://backups/prod
    # The time between two restore points. Default: 5m.
    # every: 1m
    # How far back the restore points reach. Default: 168h.
    # keep: 720h
    # The time between two checks, each of which downloads all restore points. Default: a seventh of keep.
    # check_every: 168h
    # The public keys for which backups are encrypted; "rivven-node backup keygen" makes one. Default: no encryption.
    # encrypt_to: [age1...]

  log:
    # debug, info, warn or error.
    level: "info"
    # json or console.
    format: "json"
