//go:build long

package kafka_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// brokerProperties differ from Kafka's defaults where a single broker needs that, where the manual names another
// default, and where they only save time.
const brokerProperties = `
process.roles=broker,controller
node.id=1
listeners=SASL_PLAINTEXT://%[1]s,CONTROLLER://%[2]s
controller.quorum.voters=1@%[2]s
controller.listener.names=CONTROLLER
listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN,OAUTHBEARER
listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=\
  org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="any";
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="any" password="any" user_any="any";
log.dirs=%[3]s
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
transaction.abort.timed.out.transaction.cleanup.interval.ms=50
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=1
share.coordinator.append.linger.ms=0
group.share.assignment.interval.ms=0
group.share.min.record.lock.duration.ms=1000
group.share.max.record.lock.duration.ms=3600000
group.share.max.delivery.count.limit=25
group.share.max.partition.max.record.locks=10000
errors.deadletterqueue.topic.name.prefix=run
auto.create.topics.enable=false
log.retention.ms=604800000
group.initial.rebalance.delay.ms=0
group.consumer.assignment.interval.ms=0
group.coordinator.append.linger.ms=0
controller.quorum.append.linger.ms=0
broker.session.timeout.ms=600000
`

// kafkaLibs returns the folder with Kafka's jars.
func kafkaLibs(t testing.TB) string {
	libs := os.Getenv("KAFKA_LIBS")
	if libs == "" {
		const reason = `KAFKA_LIBS must name a folder with Kafka's jars: "bash .ci/run kafka" installs them`
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			t.Fatal(reason)
		}
		t.Skip(reason)
	}
	return libs
}

// startKafka returns the address of a real broker.
func startKafka(t *testing.T) string {
	b := launchKafka(t, kafkaLibs(t), freeport.Address(t), "")
	if !b.isRunning() {
		t.Fatal("Kafka doesn't start")
	}
	return b.address
}

// A realBroker is one process of Kafka.
type realBroker struct {
	address string
	// kill returns once the process has ended.
	kill  func()
	ended context.Context
	pid   int
}

// launchKafka starts a broker whose controller has an address. more has properties that replace those of brokerProperties.
func launchKafka(t testing.TB, libs, controller, more string) realBroker {
	address, dir := freeport.Address(t), t.TempDir()
	file := filepath.Join(dir, "server.properties")
	properties := fmt.Sprintf(brokerProperties+more, address, controller, filepath.ToSlash(dir)+"/logs")
	must(t, os.WriteFile(file, []byte(properties), 0o600))
	java := exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g", "-cp", filepath.Join(libs, "*"), "testdata/Broker.java", file)
	java.Stderr = t.Output()
	input, err := java.StdinPipe()
	must(t, err)
	must(t, java.Start())
	ended, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		java.Wait()
	}()
	kill := func() {
		input.Close()
		<-ended.Done()
	}
	t.Cleanup(kill)
	return realBroker{address, kill, ended, java.Process.Pid}
}

// isRunning waits until the broker answers or has ended.
func (b realBroker) isRunning() bool {
	var err error
	eventually(func() bool {
		_, err = offeredVersions(b.address)
		return err == nil || b.ended.Err() != nil
	})
	return err == nil
}

func offeredVersions(address string) (map[kmsg.Key]versionRange, error) {
	socket, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	answer, err := exchange(socket, "test", &kmsg.ApiVersionsRequest{})
	if err != nil {
		return nil, err
	}
	offered := map[kmsg.Key]versionRange{}
	for _, k := range answer.(*kmsg.ApiVersionsResponse).ApiKeys {
		offered[kmsg.Key(k.ApiKey)] = versionRange{k.MinVersion, k.MaxVersion}
	}
	return offered, nil
}
