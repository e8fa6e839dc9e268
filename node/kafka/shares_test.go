//go:build long

package kafka_test

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// In each of these tests the team shop floods one limit, and the team billing then begins to use the cluster.

// billingWorks uses all that teams share with new clients, none of which may report an error.
func (c *company) billingWorks() {
	c.t.Helper()
	began, name := time.Now(), fmt.Sprint("billing-", time.Now().UnixNano())
	creation := creationRequest(name, 3, -1)
	created, err := creation.RequestWith(c.ctx, c.clientAs("billing"))
	must(c.t, err)
	must(c.t, kerr.ErrorForCode(created.Topics[0].ErrorCode))

	consumer := c.clientAs("billing", kgo.ConsumerGroup(name), kgo.ConsumeTopics(name),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	producer := c.clientAs("billing", kgo.TransactionalID(name), kgo.DefaultProduceTopic(name))
	for range 3 {
		must(c.t, producer.BeginTransaction())
		must(c.t, producer.ProduceSync(c.ctx, kgo.StringRecord(noise(floodBytes))).FirstErr())
		must(c.t, producer.EndTransaction(c.ctx, kgo.TryCommit))
		must(c.t, consumer.CommitRecords(c.ctx, c.poll(consumer, 1)...))
	}
	token := c.issuer.Token("billing")
	page, err := c.adminAs(func() string { return token }).ReadRecords(c.ctx, name, client.RecordQuery{})
	if err != nil || len(page.Records) != 3 {
		c.t.Fatalf("the admin API shows %+v: %v", page, err)
	}
	c.t.Logf("billing's work took %v", time.Since(began).Round(time.Millisecond))
}

// floodBytes is the size of both teams' records, so that the order among sizes favours neither.
const floodBytes = 500 << 10

func startFlooded(t *testing.T, nodes int, configure func(*node.Config)) *company {
	await.Long(t)
	c := startCompany(t, nodes, signintest.StartIssuer(t), configure)
	c.billingWorks()
	return c
}

// fill numbers the attempts of shop on many connections, until one gets the code of the limit on each. It returns how
// many have succeeded.
func (c *company) fill(limit *kerr.Error, attempt func(w wire, number int) int16) int {
	var numbers, taken atomic.Int64
	var all sync.WaitGroup
	for i := range 60 {
		w := c.dialAs(i%len(c.nodes), "shop")
		all.Go(func() {
			for number := numbers.Add(1); ; {
				switch err := kerr.ErrorForCode(attempt(w, int(number))); {
				case err == nil:
					taken.Add(1)
					number = numbers.Add(1)
				case !kerr.IsRetriable(err):
					if !errors.Is(err, limit) {
						c.t.Errorf("got %v, want %v", err, limit)
					}
					return
				}
			}
		})
	}
	all.Wait()
	return int(taken.Load())
}

// keepDoing calls a function again and again on many goroutines, until stop is called.
func (c *company) keepDoing(goroutines int, work func(i int)) (stop func()) {
	var isOver atomic.Bool
	var all sync.WaitGroup
	for i := range goroutines {
		all.Go(func() {
			for !isOver.Load() {
				work(i)
			}
		})
	}
	return func() {
		isOver.Store(true)
		all.Wait()
	}
}

func (c *company) awaitLog(text string) {
	c.t.Helper()
	c.until("the log has "+text, func() bool {
		log, _ := c.written()
		return strings.Contains(log, text)
	})
}

func TestShareOfConnections(t *testing.T) {
	const limit = 4096
	c := startFlooded(t, 1, func(cfg *node.Config) { cfg.Kafka.MaxConnections = limit })
	secure := c.clientCA.Issue("shop", time.Hour).Present(c.trust)
	defer c.keepDoing(64, func(int) { // it leaks each connection that it gets
		socket, err := tls.Dial("tcp", c.address(0), secure)
		if err != nil {
			return
		}
		t.Cleanup(func() { socket.Close() })
		if _, err := exchange(socket, "test", &kmsg.ApiVersionsRequest{}); err != nil {
			socket.Close()
		}
	})()
	c.awaitLog("reason:connections")
	for range 5 {
		c.billingWorks()
	}
	c.awaitFinding(client.CauseKafkaNodeLimit, `the limit is 4096 ("shop" has`)
}

func TestShareOfGroups(t *testing.T) {
	c := startFlooded(t, 3, nil)
	wantCode(t, "create", c.dialAs(0, "shop").createTopic("shop-orders", 3), nil)
	taken := c.fill(kerr.PolicyViolation, func(w wire, number int) int16 {
		return w.commit(fmt.Sprint("shop-", number), "shop-orders", 7, "")
	})
	if want := kafkagroups.MaxGroups; taken < want-1 || taken > want {
		t.Errorf("shop has got %d groups", taken)
	}
	c.billingWorks()
	if got := c.dialAs(0, "shop").committed(7, "shop-1", "shop-orders"); got.Offset != 7 {
		t.Errorf("shop's first group has %+v", got)
	}
}

// There is one node, because a tracker that moves forgets the clients that have only asked for an id.
func TestShareOfMembers(t *testing.T) {
	c := startFlooded(t, 1, nil)
	// A client that has asked for a member's id counts as that member.
	taken := c.fill(kerr.GroupMaxSizeReached, func(w wire, number int) int16 {
		join := joinRequest(fmt.Sprint("shop-", number%2000))
		join.Version = 5
		join.SessionTimeoutMillis = 1_800_000
		if code := codeFor(join)(w); code != kerr.MemberIDRequired.Code {
			return code
		}
		return 0
	})
	if taken < 99_900 || taken > 100_000 {
		t.Errorf("shop has got %d members", taken)
	}
	c.billingWorks()
}

func TestShareOfOpenTransactions(t *testing.T) {
	c := startFlooded(t, 3, nil)
	shop := c.dialAs(0, "shop")
	wantCode(t, "create", shop.createTopic("shop-orders", 3), nil)
	var first txnProducer
	taken := c.fill(kerr.PolicyViolation, func(w wire, number int) int16 {
		id := fmt.Sprint("shop-", number)
		r := w.ask(initOf(id, 600_000)).(*kmsg.InitProducerIDResponse)
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		producer := txnProducer{id, r.ProducerID, r.ProducerEpoch, true}
		if number == 1 {
			first = producer
		}
		return codeFor(producer.addPartitions("shop-orders", 0))(w)
	})
	if taken != ledger.MaxOpen {
		t.Errorf("shop has opened %d transactions", taken)
	}
	c.billingWorks()
	shop.finish(first, true)
}

// A million ids would take a quarter of an hour.
func TestShareOfTransactionalIDs(t *testing.T) {
	await.Long(t)
	const limit = 2000
	c := newCompany(t, 3, signintest.StartIssuer(t), nil)
	c.with(&lowered.Limits{lowered.TransactionalIDs: limit}).startAll()
	c.billingWorks()
	billing := c.dialAs(0, "billing")
	wantCode(t, "create", billing.createTopic("billing-rare", 3), nil)
	rare := billing.ask(initOf("billing-rare", 60_000)).(*kmsg.InitProducerIDResponse)
	c.fill(kerr.PolicyViolation, func(w wire, number int) int16 {
		if number > 3*limit {
			return kerr.PolicyViolation.Code // the ledger itself never refuses, but forgets
		}
		return codeFor(initOf(fmt.Sprint("shop-", number), 60_000))(w)
	})
	c.billingWorks()
	idle := txnProducer{"billing-rare", rare.ProducerID, rare.ProducerEpoch, true}
	billing.expect("the id that has been idle for longest", idle.addPartitions("billing-rare", 0), nil)
}

func growthRequest(name string, total int32) *kmsg.CreatePartitionsRequest {
	return &kmsg.CreatePartitionsRequest{
		TimeoutMillis: 30_000,
		Topics:        []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: total}},
	}
}

func TestShareOfPartitions(t *testing.T) {
	const perNode = 1000
	c := startFlooded(t, 3, func(cfg *node.Config) {
		cfg.Kafka.ReplicasPerNode = perNode
		cfg.Kafka.CreatePartitions = 50
	})
	shop := c.dialAs(0, "shop")
	shop.expect("Kafka's limit", creationRequest("shop-huge", 100_000, 1), kerr.PolicyViolation)
	// The requests race through all nodes, and together ask for three times the limit.
	taken := c.fill(kerr.PolicyViolation, func(w wire, number int) int16 {
		return codeFor(creationRequest(fmt.Sprint("shop-", number), 50, 3))(w)
	})
	if taken != perNode/50-1 { // the other topics leave no room for the last
		t.Errorf("shop has got %d topics with 50 partitions", taken)
	}
	page, err := c.adminAs(func() string { return c.issuer.Token("shop") }).Topics(c.ctx, client.ListOptions{})
	must(t, err)
	own := page.Topics[0].Name
	checked := creationRequest("shop-checked", 50, 3)
	checked.ValidateOnly = true
	shop.expect("growing", growthRequest(own, 100), kerr.PolicyViolation)
	shop.expect("checking", checked, kerr.PolicyViolation)
	shop.expect("a topic that exists", creationRequest(own, 50, 3), kerr.TopicAlreadyExists)
	wantCode(t, "the first use", shop.metadata("shop-typo", true).ErrorCode, kerr.PolicyViolation)
	c.dialAs(0, "operator").expect("an admin", creationRequest("other", 10, 3), nil)

	var wires []wire
	for i := range 600 {
		wires = append(wires, c.dialAs(i%3, "shop"))
	}
	stop := c.keepDoing(len(wires), func(i int) { wires[i].ask(creationRequest("shop-refused", 50, 3)) })
	c.billingWorks()
	stop()
	for _, topic := range page.Topics[:2] {
		wantCode(t, "delete", shop.deleteTopic(topic.Name), nil)
	}
	shop.expect("right after a deletion", creationRequest("shop-next", 50, 3), nil)
}

// Each partition has two ends at which clients can wait, one for each isolation level.
func TestShareOfWaitingPartitions(t *testing.T) {
	const partitions = 8100
	c := startFlooded(t, 1, nil)
	shop := c.dialAs(0, "shop")
	shop.expect("create", creationRequest("shop-wide", partitions, 1), nil)
	wires := []wire{shop, c.dialAs(0, "shop")}
	defer c.keepDoing(len(wires), func(isolation int) {
		fetch := fetchRequest("shop-wide", make([]int64, partitions)...)
		fetch.IsolationLevel = int8(isolation)
		fetch.MaxWaitMillis = 500
		wires[isolation].ask(fetch)
	})()
	c.awaitLog("reason:waiting_partitions")
	c.billingWorks()
	// With shop's 12,800, the finding counts the places at which billing's consumers wait.
	c.awaitFinding(client.CauseKafkaNodeLimit, "12803 partitions at whose ends they wait")
}

// Each share group has its own reads of a partition.
func TestShareOfPartitionsThatShareGroupsRead(t *testing.T) {
	const partitions, groups = 200, 64
	c := startFlooded(t, 1, nil)
	c.dialAs(0, "shop").expect("create", creationRequest("shop-wide", partitions, 1), nil)
	read := func(team, topic string, number int, partitions int32) int16 {
		w, s := c.dialAs(0, team), shareSession{group: fmt.Sprint(team, "-share-", number), member: "m", topicID: c.idOf(topic), partitions: partitions}
		c.until("the group exists", func() bool { return codeFor(groupAlteration(s.group, "share.delivery.count.limit=3"))(w) == 0 })
		return codeFor(s.fetch(0))(w)
	}
	for i := range groups {
		wantCode(t, "within the limit", read("shop", "shop-wide", i, partitions), nil)
	}
	wantCode(t, "beyond the limit", read("shop", "shop-wide", groups, 1), kerr.ShareSessionLimitReached)
	wantCode(t, "create", c.dialAs(0, "billing").createTopic("billing-jobs", 1), nil)
	wantCode(t, "another team", read("billing", "billing-jobs", 0, 1), nil)
	c.awaitFinding(client.CauseKafkaNodeLimit, "partitions that share groups read")
}

func TestShareOfMemoryAndQueues(t *testing.T) {
	const connections = 2000
	record := strings.Repeat("x", floodBytes)
	for name, request := range map[string]kmsg.Request{
		"producers":            kafka.Produce("shop-flooded", 0, kafka.Batch(nil, record)),
		"compressed producers": kafka.Produce("shop-flooded", 0, kafka.Batch(allCodecs[4], record)),
		"consumers":            fetchRequest("shop-full", 0),
		"commits":              commitRequest("shop-group", "shop-full", 1, ""),
		"the ledger":           initOf("shop-id", 60_000),
	} {
		t.Run(name, func(t *testing.T) {
			c := startFlooded(t, 1, nil)
			shop := c.dialAs(0, "shop")
			wantCode(t, "create", shop.createTopic("shop-flooded", 1, "retention.bytes=20000000"), nil)
			wantCode(t, "create", shop.createTopic("shop-full", 1), nil)
			wantCode(t, "produce", shop.produce("shop-full", 0, kafka.Batch(nil, record)).ErrorCode, nil)

			secure, frame := c.clientCA.Issue("shop", time.Hour).Present(c.trust), kafka.Frames(request)
			var sockets []*tls.Conn
			for range connections {
				bare := c.dial(0).Conn.(*net.TCPConn)
				bare.SetWriteBuffer(32 << 10) // they spare the kernel's memory
				bare.SetReadBuffer(32 << 10)
				sockets = append(sockets, tls.Client(bare, secure))
				must(t, sockets[len(sockets)-1].Handshake())
			}
			var flood sync.WaitGroup
			var answered atomic.Int64
			for _, socket := range sockets {
				flood.Go(func() {
					for socket.Write(frame); skipAnswer(socket) == nil; socket.Write(frame) {
						answered.Add(1)
					}
				})
			}
			c.until("the flood is under way", func() bool { return answered.Load() > connections })
			before := answered.Load()
			c.billingWorks()
			t.Logf("shop got %d answers meanwhile", answered.Load()-before)
			for _, socket := range sockets {
				socket.NetConn().Close()
			}
			flood.Wait()
		})
	}
}

func skipAnswer(from io.Reader) error {
	var size [4]byte
	if _, err := io.ReadFull(from, size[:]); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, from, int64(binary.BigEndian.Uint32(size[:])))
	return err
}

func TestShareOfTheAdminAPI(t *testing.T) {
	c := startFlooded(t, 1, nil)
	shop := c.dialAs(0, "shop")
	wantCode(t, "create", shop.createTopic("shop-orders", 1), nil)
	for range 20 {
		wantCode(t, "produce", shop.produce("shop-orders", 0, kafka.Batch(nil, noise(floodBytes))).ErrorCode, nil)
	}
	wantCode(t, "create", c.dialAs(0, "billing").createTopic("billing-quiet", 1), nil)
	as := func(team string) *client.Client {
		token := c.issuer.Token(team)
		return c.adminAs(func() string { return token })
	}
	flooder, billing, operator := as("shop"), as("billing"), as("operator")
	following := client.RecordQuery{From: client.FromEnd, WaitMs: 1000}
	for _, query := range []client.RecordQuery{following, {}, {Search: &client.RecordSearch{Text: "missing"}}} {
		var refused atomic.Int64
		stop := c.keepDoing(600, func(int) {
			if _, err := flooder.ReadRecords(c.ctx, "shop-orders", query); errors.Is(err, client.CodeBusy) {
				refused.Add(1)
			}
		})
		c.until("shop is refused", func() bool { return refused.Load() > 1000 })
		c.billingWorks()
		for range 5 {
			_, err := billing.ReadRecords(c.ctx, "billing-quiet", query)
			_, statusErr := operator.Status(c.ctx)
			if err := errors.Join(err, statusErr); err != nil {
				t.Errorf("beside a flood of %+v: %v", query, err)
			}
		}
		stop()
	}
}
