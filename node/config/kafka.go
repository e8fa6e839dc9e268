package config

import (
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Logs makes a node store the events of topics, without any code of an app. The settings should be the same on all nodes.
type Logs struct {
	// Topics is the pattern of the topics that are replicated logs, such as "*" or "orders.*". Their events have keys and
	// headers, unless a topic is created with log.records=false. Default: none, but "*" if Kafka.Bind is set and the program
	// declares no topics itself. [logs.topics]
	Topics string

	// Dir is the folder of these logs. A relative path begins in the data directory. Default "events". [logs.dir]
	Dir string
}

// Kafka contains the settings of the server for Kafka's clients. The program must import package node/kafka, as rivven-node does.
type Kafka struct {
	// Bind is the host:port at which the server listens. An address other than loopback requires Admin.TokenFile, and is
	// served over TLS with Cert, or else with the node's certificate. Default: no server. [kafka.bind_address]
	Bind string

	// Advertise is the host:port that clients are told to use: this node's own, or that of a balancer in front of all nodes.
	// Default: Bind if it names a host, and otherwise the host of the node's Advertise with the port of Bind. [kafka.advertise_address]
	Advertise string

	// CreatePartitions is the number of partitions with which a topic is created when a client asks for one that
	// doesn't exist. Default: such topics are refused. [kafka.create_partitions]
	CreatePartitions int

	// CompactDelete says what a new topic with cleanup.policy=compact,delete gets. With "clean" it is a compacted topic with a
	// retention. With "expire" it has only the retention, unless it asks for a maximum lag. Default: "clean". [kafka.compact_delete]
	CompactDelete string

	// SecondBind and SecondAdvertise are like Bind and Advertise, for clients in another network, who reach the nodes at
	// other addresses. Default: no second listener. [kafka.second_bind_address, kafka.second_advertise_address]
	SecondBind, SecondAdvertise string

	// Cert and Key are the PEM files of a certificate that Kafka's clients get instead of the node's. Any CA may issue
	// it, and the files are read again when they change. [kafka.tls_cert, kafka.tls_key]
	Cert, Key string

	// MinTLSVersion is "1.2" or "1.3". With 1.2, clients get only ciphers with forward secrecy and authenticated encryption.
	// It applies only to Kafka's clients. Default: "1.2", which Java 8 needs. [kafka.tls_min_version]
	MinTLSVersion string

	// MaxConnections is how many clients may be signed in at this node. Beyond that, the user with the most gives way.
	// Default: 4,096 for each GiB of memory, up to 65,536. The limit of open files can lower either number.
	// [kafka.max_connections]
	MaxConnections int

	// ReplicasPerNode limits the partitions that teams create through Kafka's protocol. Once the nodes have so many
	// replicas on average, the largest team is refused. Default: 10,000. [kafka.replicas_per_node]
	ReplicasPerNode int
}

const maxCreatedPartitions = 1000

func (c Config) checkLogs(k *checker) {
	if c.Logs.Topics != "" {
		k.err("logs.topics", metadata.ValidTopicPattern(c.Logs.Topics))
	}
	checkLogDefaults(k, c.LogDefaults)
	if c.Logs.Dir != "" && filepath.Clean(c.Logs.Dir) == "." {
		k.fault("logs.dir", `is the data directory itself: give the logs a folder of their own, such as "events"`)
	}
}

func (c Config) checkKafka(k *checker) {
	server := c.Kafka
	if server.CreatePartitions < 0 || server.CreatePartitions > maxCreatedPartitions {
		k.fault("kafka.create_partitions", "is %d, not between 1 and %d", server.CreatePartitions, maxCreatedPartitions)
	}
	if server.MaxConnections < 0 {
		k.fault("kafka.max_connections", "is %d, want at least 1", server.MaxConnections)
	}
	if n := server.ReplicasPerNode; n < 0 || n > metadata.MaxPartitionsTotal {
		k.fault("kafka.replicas_per_node", "is %d, not between 1 and %d", n, metadata.MaxPartitionsTotal)
	}
	if v := server.CompactDelete; v != "" && v != "clean" && v != "expire" {
		k.fault("kafka.compact_delete", `is %s, not "clean" or "expire"`, shortQuote(v))
	}
	if v := server.MinTLSVersion; v != "" && v != "1.2" && v != "1.3" {
		k.fault("kafka.tls_min_version", `is %s, not "1.2" or "1.3"`, shortQuote(v))
	}
	c.checkKafkaListener(k, "kafka.", server.Bind, server.Advertise)
	c.checkKafkaListener(k, "kafka.second_", server.SecondBind, server.SecondAdvertise)
	switch {
	case server.SecondBind == "" && server.SecondAdvertise != "":
		k.fault("kafka.second_advertise_address", "needs kafka.second_bind_address: each advertised address has a listener of its own")
	case server.SecondBind != "" && server.Bind == "":
		k.fault("kafka.second_bind_address", "needs kafka.bind_address: use that setting for a single listener")
	case server.SecondBind == server.Bind && portOf(server.Bind) != 0:
		k.fault("kafka.second_bind_address kafka.bind_address", "%q is kafka.bind_address as well: give it a port of its own", server.Bind)
	}
	switch {
	case server.Cert != "" && server.Key == "":
		k.fault("kafka.tls_key kafka.tls_cert", "is required because kafka.tls_cert is set")
	case server.Cert == "" && server.Key != "":
		k.fault("kafka.tls_cert kafka.tls_key", "is required because kafka.tls_key is set")
	}
}

// checkKafkaListener checks the two settings whose keys begin with prefix.
func (c Config) checkKafkaListener(k *checker, prefix, bind, advertise string) {
	if advertise != "" {
		k.err(prefix+"advertise_address", checkAdvertise(advertise, bind))
	}
	if bind == "" {
		return
	}
	key := prefix + "bind_address"
	switch err := checkListenAddress(bind); {
	case err != nil:
		k.err(key, err)
	case portOf(bind) != 0 && (bind == c.Admin.Bind || bind == c.Admin.HealthBind):
		k.fault(key, "%q is an address of the admin API as well: give it a port of its own", bind)
	case !loopback.Address(bind) && c.Admin.TokenFile == "":
		k.fault("admin.token_file "+key, "is required because %s %q is not loopback: name the file that holds the tokens", key, bind)
	}
}

func (server Kafka) warnings() []string {
	usesTLS := func(bind string) bool { return bind != "" && !loopback.Address(bind) }
	if server.Cert == "" || usesTLS(server.Bind) || usesTLS(server.SecondBind) {
		return nil
	}
	return []string{"kafka.tls_cert has no effect, because only listeners beyond loopback use TLS"}
}
