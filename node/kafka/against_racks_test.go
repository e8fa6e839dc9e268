//go:build long

package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// zonedServers is three brokers with the ids 1 to 3, each in its own zone.
type zonedServers struct {
	t         testing.TB
	name      string
	addresses []string
	// nodes is nil for Kafka.
	nodes *cluster
}

// startInZones starts Kafka with its selector for racks, which is off by default, and our nodes.
func startInZones(t testing.TB) (theirs, ours zonedServers) {
	libs, controller := kafkaLibs(t), freeport.Address(t)
	theirs = zonedServers{t: t, name: "kafka"}
	var brokers []realBroker
	for i := range 3 {
		more := fmt.Sprintf("node.id=%d\nbroker.rack=%s\n", i+1, zoneOf(i)) +
			"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector\n"
		if i > 0 {
			more += "process.roles=broker\nlisteners=SASL_PLAINTEXT://%[1]s\n"
		}
		brokers = append(brokers, launchKafka(t, libs, controller, more))
	}
	for _, b := range brokers {
		if !b.isRunning() {
			t.Fatal("Kafka doesn't start")
		}
		theirs.addresses = append(theirs.addresses, b.address)
	}
	tokenFile := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(tokenFile, []byte("admin any any\n"), 0o600))
	c := startCluster(t, func(cfg *node.Config) {
		inZones(cfg)
		cfg.Admin.TokenFile = tokenFile
	})
	return theirs, zonedServers{t, "rivven", []string{c.address(0), c.address(1), c.address(2)}, c}
}

func (z zonedServers) ask(i int, request kmsg.Request) kmsg.Response {
	socket := (&side{address: z.addresses[i]}).signIn()
	defer socket.Close()
	answer, err := exchange(socket, "test", request)
	must(z.t, err)
	return answer
}

func (z zonedServers) until(what string, isDone func() bool) {
	if !eventually(isDone) {
		z.t.Fatalf("%s: gave up waiting until %s", z.name, what)
	}
}

// create returns the index of the first partition's leader, once all brokers see three replicas in sync everywhere.
func (z zonedServers) create(name string, partitions int32) (leader int) {
	z.until("the topic is created", func() bool {
		r := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 30_000}
		r.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 3}}
		return z.ask(0, r).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode == 0
	})
	for i := range z.addresses {
		z.until("all replicas are in sync", func() bool {
			r := &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
			var inSync int32
			for _, p := range z.ask(i, r).(*kmsg.MetadataResponse).Topics[0].Partitions {
				inSync += int32(len(p.ISR))
				if p.Partition == 0 {
					leader = int(p.Leader) - 1
				}
			}
			return inSync == 3*partitions
		})
	}
	return leader
}

// answersAboutRacks describes each answer of a log with the offsets 2 to 4. It calls the brokers by their roles.
func (z zonedServers) answersAboutRacks() map[string]string {
	const name = "orders"
	leader := z.create(name, 1)
	follower, third := (leader+1)%3, (leader+2)%3
	roles := map[int32]string{
		-1: "nobody", int32(leader + 1): "leader", int32(follower + 1): "follower", int32(third + 1): "third",
	}
	for range 5 {
		z.until("a record is stored", func() bool {
			answer := z.ask(leader, kafka.Produce(name, 0, kafka.Batch(nil, "a")))
			return answer.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	z.ask(leader, trimRequest(name, 2))
	fetch := func(asked int, rack string, offset int64, edits ...func(*kmsg.FetchRequest)) string {
		r := fetchRequest(name, offset)
		r.ReplicaID, r.SessionEpoch, r.Rack = -1, -1, rack
		r.Topics[0].Partitions[0].CurrentLeaderEpoch = -1
		for _, edit := range edits {
			edit(r)
		}
		p := z.ask(asked, r).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			return fmt.Sprintf("%v, names %s", kerr.ErrorForCode(p.ErrorCode), roles[p.PreferredReadReplica])
		}
		return fmt.Sprintf("names %s, bounds %d %d %d, has records: %t", roles[p.PreferredReadReplica],
			p.LogStartOffset, p.LastStableOffset, p.HighWatermark, len(p.RecordBatches) > 0)
	}
	for _, i := range []int{follower, third} {
		z.until("the followers know the bounds", func() bool {
			return fetch(i, zoneOf(i), 4) == "names nobody, bounds 2 5 5, has records: true"
		})
	}
	near := zoneOf(follower)
	return map[string]string{
		"a follower's rack":         fetch(leader, near, 2),
		"at the end":                fetch(leader, near, 5),
		"with a long wait":          fetch(leader, near, 5, func(r *kmsg.FetchRequest) { r.MaxWaitMillis = 600_000 }),
		"with read_committed":       fetch(leader, near, 2, func(r *kmsg.FetchRequest) { r.IsolationLevel = 1 }),
		"before the start":          fetch(leader, near, 1),
		"beyond the end":            fetch(leader, near, 6),
		"the leader's rack":         fetch(leader, zoneOf(leader), 2),
		"an unknown rack":           fetch(leader, "elsewhere", 2),
		"no rack":                   fetch(leader, "", 2),
		"a version without racks":   fetch(leader, near, 2, func(r *kmsg.FetchRequest) { r.Version = 10 }),
		"the follower":              fetch(follower, near, 2),
		"the follower at the end":   fetch(follower, near, 5),
		"the follower before start": fetch(follower, near, 1),
		"the follower beyond end":   fetch(follower, near, 6),
		"a follower elsewhere":      fetch(third, near, 2),
	}
}

func TestAgainstKafkaInZones(t *testing.T) {
	await.Long(t)
	theirs, ours := startInZones(t)
	want, got := theirs.answersAboutRacks(), ours.answersAboutRacks()
	// A client stays with a broker that no longer leads, because that serves it. Kafka's follower then sends the
	// records across zones, and we send the client on.
	want["a follower elsewhere"] = want["a follower's rack"]
	for what := range want {
		if got[what] != want[what] {
			t.Errorf("%s: we answer %q, and Kafka %q", what, got[what], want[what])
		}
	}
}

// BenchmarkZones lets a consumer in one zone read 60 MB, which a producer spreads over 12 partitions meanwhile. It
// reports the megabytes that the consumer gets from other zones. For our nodes it adds what the replicas in other zones
// have given to any reader, which would also show records that the node in the zone passes on. Run it with
// -benchtime=1x.
func BenchmarkZones(b *testing.B) {
	const records, step = 60_000, 20
	theirs, ours := startInZones(b)
	for _, z := range []zonedServers{theirs, ours} {
		for _, rack := range []string{"", zoneOf(0)} {
			b.Run(z.name+"/client.rack="+rack, func(b *testing.B) {
				c, name := *ours.nodes, "orders-"+rack
				c.t = b
				z.create(name, 12)
				signIn := kgo.SASL(plain.Auth{User: "any", Pass: "any"}.AsMechanism())
				servers := []kgo.Opt{kgo.SeedBrokers(z.addresses...), signIn}
				var from sources
				producer := c.plainProducer(servers...)
				consumer := c.client(append(servers, kgo.ConsumeTopics(name), kgo.Rack(rack), kgo.WithHooks(&from))...)
				for first := 0; first < records; first += step {
					c.produceZoned(producer, name, first, step)
					c.poll(consumer, step)
				}
				b.ReportMetric(float64(from.apartFrom(0))/1e6, "MB-to-client-from-other-zones")
				if z.nodes == nil {
					return
				}
				var others int
				c.until("the metrics have the records", func() bool {
					others = c.servedBytes(1, name) + c.servedBytes(2, name)
					return others+c.servedBytes(0, name) >= records*zonedValueBytes
				})
				b.ReportMetric(float64(others)/1e6, "MB-from-replicas-in-other-zones")
			})
		}
	}
}
