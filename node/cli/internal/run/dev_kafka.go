package run

import (
	"net"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/config"
)

const (
	// The nodes serve Kafka's clients at 9092, 9192 and so on, because the ports after the first belong to the admin API.
	devKafkaPort, devKafkaStep = 9092, 100
	// devMappedPort is the second listener of node 1. One is enough, because any node serves any partition.
	devMappedPort = 19092
)

const devInsecureWarning = "warning: Kafka's ports are open on all interfaces, without TLS or tokens: anyone who reaches them can read and delete all topics"

func (o *devOptions) addKafkaFlags(f *pflag.FlagSet) {
	f.BoolVar(&o.kafka, "kafka", false, "store the events of all topics, and serve Kafka's clients at 127.0.0.1:9092")
	f.StringVar(&o.insecureHost, "kafka-insecure-host", "",
		"with --kafka: open Kafka's ports on all interfaces, without TLS or tokens, and send clients to this `host`. Anyone who reaches them can read and delete")
	f.StringVar(&o.mappedAddress, "kafka-mapped-address", "",
		"with --kafka-insecure-host: also listen at port 19092, for clients that reach it through this `host:port`, such as a container's published port")
}

func (o devOptions) exposesKafka() bool { return o.insecureHost != "" }

func (o devOptions) checkKafka() error {
	switch {
	case o.mappedAddress != "" && !o.exposesKafka():
		return command.Usage("--kafka-mapped-address needs --kafka-insecure-host")
	case !o.exposesKafka():
		return nil
	case !o.kafka:
		return command.Usage("--kafka-insecure-host needs --kafka")
	case !canBeDialed(o.exposedAddress(devKafkaPort)):
		return command.Usage("--kafka-insecure-host is %q, want the name or IP address that clients dial, without a port", o.insecureHost)
	case o.mappedAddress != "" && !canBeDialed(o.mappedAddress):
		return command.Usage("--kafka-mapped-address is %q, want the host:port that clients dial, such as 127.0.0.1:9092", o.mappedAddress)
	}
	return nil
}

// canBeDialed also refuses the next flag, which takes the place of a forgotten value.
func canBeDialed(address string) bool {
	host, port, err := actors.SplitAddress(address)
	return err == nil && port != 0 && !actors.UnspecifiedHost(host) && !strings.HasPrefix(host, "-")
}

func (o devOptions) exposedAddress(port int) string {
	return net.JoinHostPort(o.insecureHost, strconv.Itoa(port))
}

// addKafka gives each node a port for Kafka's clients, which it keeps when it is restarted. The addresses are always on
// loopback, and only devhost.Host can open them further.
func (o devOptions) addKafka(configs []node.Config) error {
	for i := range configs {
		cfg, port := &configs[i], devKafkaPort+i*devKafkaStep
		cfg.Partitioning.ReplicationFactor = min(cfg.Partitioning.ReplicationFactor, o.nodes)
		cfg.Kafka = config.Kafka{CreatePartitions: int(o.partitions)}
		if o.exposesKafka() { // other containers rely on the port, so a free one is no substitute
			cfg.Kafka.Bind, cfg.Kafka.Advertise = local(port), o.exposedAddress(port)
			continue
		}
		if o.adminPort == 0 {
			port = 0
		}
		free, err := listenFrom(port, 1)
		if err != nil {
			return err
		}
		defer closeListeners(free) // only at the end, so that no port is returned twice
		cfg.Kafka.Bind = free[0].Addr().String()
	}
	if o.mappedAddress != "" {
		configs[0].Kafka.SecondBind, configs[0].Kafka.SecondAdvertise = local(devMappedPort), o.mappedAddress
	}
	return nil
}
