package kafkasuite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// libsVariable names the folder with Kafka's jars.
const libsVariable = "KAFKA_LIBS"

// javaFlags are those of Kafka's start script.
const javaFlags = "-Xms1G -Xmx1G -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 " +
	"-XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15 -Djava.awt.headless=true"

var (
	commonProperties = []string{
		"min.insync.replicas=2",
		"transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2", // as by default
		"ssl.cipher.suites=TLS_AES_128_GCM_SHA256", // which Go chooses too; Java's choice is slower
		"group.initial.rebalance.delay.ms=0",
		"log.segment.delete.delay.ms=1000", // or a case's files would be deleted during the rounds of a later one
	}
	ownProperties = map[string][]string{
		syncingKafka: {"log.flush.interval.messages=1", "inter.broker.listener.name=SSL"},
		fastKafka: {
			"broker.heartbeat.interval.ms=500", "broker.session.timeout.ms=2000",
			"controller.quorum.fetch.timeout.ms=1000", "controller.quorum.election.timeout.ms=500",
			"add.partitions.to.txn.retry.backoff.ms=1", // instead of 20, while the last transaction is being finished
		},
	}
)

const serverProperties = `process.roles=broker,controller
node.id=%d
listeners=PLAINTEXT://%s,SSL://%s,CONTROLLER://%s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
controller.quorum.voters=%s
log.dirs=%s
ssl.keystore.type=PEM
ssl.keystore.location=%s
ssl.truststore.type=PEM
ssl.truststore.location=%s
%s
`

// kafkaSystems describes the Kafkas, and reports whether they can run.
func kafkaSystems() (_ []runner.System, isInstalled bool) {
	libs := os.Getenv(libsVariable)
	jars, _ := filepath.Glob(filepath.Join(libs, "kafka_2.*.jar")) // a folder that spoils the pattern has none
	if libs == "" || len(jars) == 0 || runner.FindProgram("java") == "" {
		const reason = "left out: it needs java, and a folder with Kafka's jars in " + libsVariable
		return []runner.System{{Name: syncingKafka, Settings: reason}, {Name: defaultKafka, Settings: reason}, {Name: fastKafka, Settings: reason}}, false
	}
	version := func() string {
		java, _, _ := strings.Cut(runner.VersionOf("java"), "\n")
		return strings.TrimSuffix(filepath.Base(jars[0]), ".jar") + " on " + java
	}
	common := strings.Join(commonProperties, ", ") + "; its memory is mostly the heap that its start script sets: " + javaFlags
	return []runner.System{
		{Name: syncingKafka, Version: version, Settings: "promises what we do: " + strings.Join(ownProperties[syncingKafka], ", ") + ", " + common},
		{Name: defaultKafka, Version: version, Settings: "no syncs, and no TLS between replicas: " + common},
		{Name: fastKafka, Version: version, Settings: "as kafka, only for the failures and transactions/1/tuned, with short timers: " + strings.Join(ownProperties[fastKafka], ", ")},
	}, true
}

// configureKafka makes each server a broker and a controller, and formats its folder.
func (c *cluster) configureKafka(ctx context.Context, system string) error {
	addresses, err := runner.FreeAddresses("tcp", 3*replicas)
	if err != nil {
		return err
	}
	var voters []string
	for i, address := range addresses[:replicas] {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	chosen := slices.Concat(commonProperties, ownProperties[system])
	c.controller = c.quorumLeader
	classes := filepath.Join(os.Getenv(libsVariable), "*")
	return runner.Together(replicas, func(i int) error {
		s := &c.servers[i]
		s.plainAddress = addresses[replicas+i]
		s.tlsAddress = addresses[2*replicas+i]
		keyStore, err := s.writeKeyStore()
		if err != nil {
			return err
		}
		file := s.file("server.properties")
		properties := fmt.Appendf(nil, serverProperties, i+1, s.plainAddress, s.tlsAddress, addresses[i],
			strings.Join(voters, ","), s.config.DataDir, keyStore, s.config.TLS.CA, strings.Join(chosen, "\n"))
		if err := os.WriteFile(file, properties, 0o600); err != nil {
			return err
		}
		s.commandLine = slices.Concat([]string{"java"}, strings.Fields(javaFlags), []string{"-cp", classes, "kafka.Kafka", file})
		format := exec.CommandContext(ctx, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classes,
			"kafka.tools.StorageTool", "format", "--config", file, "--cluster-id", "cml2dmVuLWNvbXBhcmVzIQ")
		if output, err := format.CombinedOutput(); err != nil {
			return fmt.Errorf("formatting Kafka's folder: %w: %s", err, output)
		}
		return nil
	})
}

// writeKeyStore returns a file with both the key and the certificate, as Kafka wants them.
func (s *server) writeKeyStore() (string, error) {
	key, keyErr := os.ReadFile(s.config.TLS.Key)
	certificate, certificateErr := os.ReadFile(s.config.TLS.Cert)
	if err := errors.Join(keyErr, certificateErr); err != nil {
		return "", err
	}
	file := s.file("keystore.pem")
	return file, os.WriteFile(file, slices.Concat(key, certificate), 0o600)
}

// quorumLeader asks the controllers, because Metadata names an arbitrary broker as the controller.
func (c *cluster) quorumLeader(ctx context.Context) (int32, error) {
	client, err := c.connectAny()
	if err != nil {
		return 0, err
	}
	defer client.Close()
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return 0, err
	}
	quorum := answer.Topics[0].Partitions[0]
	return quorum.LeaderID, kerr.ErrorForCode(quorum.ErrorCode)
}
