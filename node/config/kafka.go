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
	// served over TLS with the node's certificate. Default: no server. [kafka.bind_address]
	Bind string

	// Advertise is the host:port that clients are told to use: this node's own, or that of a balancer in front of all nodes.
	// Default: Bind if it names a host, and otherwise the host of the node's Advertise with the port of Bind. [kafka.advertise_address]
	Advertise string

	// CreatePartitions is the number of partitions with which a topic is created when a client asks for one that
	// doesn't exist. Default: such topics are refused. [kafka.create_partitions]
	CreatePartitions int
}

const maxCreatedPartitions = 1000

func (c Config) checkLogs(k *checker) {
	if c.Logs.Topics != "" {
		k.err("logs.topics", metadata.ValidTopicPattern(c.Logs.Topics))
	}
	if c.Logs.Dir != "" && filepath.Clean(c.Logs.Dir) == "." {
		k.fault("logs.dir", `is the data directory itself: give the logs a folder of their own, such as "events"`)
	}
}

func (c Config) checkKafka(k *checker) {
	server := c.Kafka
	if server.CreatePartitions < 0 || server.CreatePartitions > maxCreatedPartitions {
		k.fault("kafka.create_partitions", "is %d, not between 1 and %d", server.CreatePartitions, maxCreatedPartitions)
	}
	if server.Advertise != "" {
		k.err("kafka.advertise_address", checkAdvertise(server.Advertise, server.Bind))
	}
	if server.Bind == "" {
		return
	}
	switch err := checkListenAddress(server.Bind); {
	case err != nil:
		k.err("kafka.bind_address", err)
	case portOf(server.Bind) != 0 && (server.Bind == c.Admin.Bind || server.Bind == c.Admin.HealthBind):
		k.fault("kafka.bind_address", "%q is an address of the admin API as well: give it a port of its own", server.Bind)
	case !loopback.Address(server.Bind) && c.Admin.TokenFile == "":
		k.fault("admin.token_file kafka.bind_address", "is required because kafka.bind_address %q is not loopback: name the file that holds the tokens", server.Bind)
	}
}
