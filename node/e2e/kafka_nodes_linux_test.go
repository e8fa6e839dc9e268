//go:build long

package e2e

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestKafkaSurvivesNodesThatComeAndGo(t *testing.T) {
	needKcat(t)
	inNamespaceWith(t, nodeFolder, func(n *network) {
		k := kafkaNodes{n}
		n.programs = programs{node: n.programs.app}
		for _, m := range n.members {
			m.host = fmt.Sprintf(hostsIPv4, m.id)
			m.environment = []string{"RIVVEN_KAFKA_BIND_ADDRESS=" + kafkaAddressOf(m), "RIVVEN_GOSSIP_SUSPECT_TIMEOUT_MS=4000"}
		}
		n.start(n.members...)
		n.ready(n.members...)
		n.wait(n.members[0], len(n.members))
		_, err := n.api.CreateTopic(t.Context(), client.CreateTopic{Name: "orders", Partitions: 1})
		n.must(err)
		k.thawedNodeDropsOldRequests(n.members[2], n.members[0])
		k.killedNodeCoordinatesNothing(n.members[2], n.members[0])
		k.restartedNodeTrapsNobody(n.members[2], n.members[:2])
	})
}

// kafkaNodes talks to single nodes, without a client's retries.
type kafkaNodes struct{ *network }

func (k kafkaNodes) dial(m *member) *net.TCPConn {
	socket, err := net.Dial("tcp", kafkaAddressOf(m))
	k.must(err)
	k.must(socket.SetDeadline(time.Now().Add(patience)))
	k.t.Cleanup(func() { socket.Close() })
	return socket.(*net.TCPConn)
}

func (k kafkaNodes) send(socket net.Conn, request kmsg.Request) {
	_, err := socket.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1))
	k.must(err)
}

func (k kafkaNodes) ask(socket net.Conn, request kmsg.Request) kmsg.Response {
	k.send(socket, request)
	var size uint32
	k.must(binary.Read(socket, binary.BigEndian, &size))
	message, err := io.ReadAll(io.LimitReader(socket, int64(size)))
	k.must(err)
	answer := request.ResponseKind()
	k.must(answer.ReadFrom(message[4:]))
	return answer
}

func plainProduce(acks int16, value string) *kmsg.ProduceRequest {
	record := kmsg.Record{Length: int32(6 + len(value)), Value: []byte(value)}
	batch := kmsg.RecordBatch{Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: record.AppendTo(nil)}
	batch.Length = int32(len(batch.AppendTo(nil)) - 12)
	batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	return &kmsg.ProduceRequest{Version: 8, Acks: acks, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}}},
	}}
}

func plainCommit(offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 5, Group: "billing", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}}
}

func (k kafkaNodes) produceAndCommit(socket net.Conn, value string, offset int64) {
	k.until("the commit", patience, func(context.Context) error {
		return kerr.ErrorForCode(k.ask(socket, plainCommit(offset)).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	})
	k.must(kerr.ErrorForCode(k.ask(socket, plainProduce(-1, value)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode))
}

func (k kafkaNodes) awaitBrokers(socket net.Conn, count int) {
	k.until(fmt.Sprint(count, " brokers"), patience, func(context.Context) error {
		if brokers := k.ask(socket, &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{}}).(*kmsg.MetadataResponse).Brokers; len(brokers) != count {
			return fmt.Errorf("the brokers are %+v", brokers)
		}
		return nil
	})
}

// The abandoned connections stay open, as they can behind a balancer, so the node can't tell that their clients have left.
func (k kafkaNodes) thawedNodeDropsOldRequests(frozen, other *member) {
	producer, committer, careless, elsewhere := k.dial(frozen), k.dial(frozen), k.dial(frozen), k.dial(other)
	k.produceAndCommit(producer, "16", 1)
	k.awaitBrokers(elsewhere, 3)
	frozen.signal(syscall.SIGSTOP)
	k.awaitBrokers(elsewhere, 2)
	unaccepted := k.dial(frozen)
	k.send(producer, plainProduce(-1, "17"))
	k.send(unaccepted, plainProduce(1, "18"))
	k.send(committer, plainCommit(2))
	k.send(careless, plainProduce(0, "without acks"))
	careless.Close()
	k.produceAndCommit(elsewhere, "390", 1000)

	frozen.signal(syscall.SIGCONT)
	for _, socket := range []net.Conn{producer, unaccepted, committer} {
		socket.Read(make([]byte, 1)) // an answer, or the end
	}
	var values []string
	k.until("the record without acks arrives", patience, func(context.Context) error {
		fetch := &kmsg.FetchRequest{Version: 4, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1 << 20}}}}}
		log, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &k.ask(elsewhere, fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		values = nil
		for _, r := range log.Records {
			values = append(values, string(r.Value))
		}
		if !slices.Contains(values, "without acks") {
			return fmt.Errorf("the log is %q", values)
		}
		return nil
	})
	committed := k.ask(elsewhere, &kmsg.OffsetFetchRequest{Version: 5, Group: "billing"}).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset
	if !slices.Equal(values, []string{"16", "390", "without acks"}) || committed != 1000 {
		k.t.Errorf("after the thaw, the log is %q and the group is at %d", values, committed)
	}
	k.awaitBrokers(elsewhere, 3)
	k.wait(other, len(k.members))
}

// The other node must know of the exit before the membership declares the node dead.
func (k kafkaNodes) killedNodeCoordinatesNothing(killed, other *member) {
	socket := k.dial(other)
	killed.kill()
	began := time.Now()
	k.until("no group has the killed node as its coordinator", patience, func(context.Context) error {
		for i := range 20 {
			if k.ask(socket, &kmsg.FindCoordinatorRequest{CoordinatorKey: fmt.Sprint("group", i)}).(*kmsg.FindCoordinatorResponse).NodeID == int32(killed.id) {
				return fmt.Errorf("group %d still has", i)
			}
		}
		return nil
	})
	k.t.Logf("the killed node was named for %v", time.Since(began))
	members, err := other.client().Members(k.t.Context())
	k.must(err)
	if slices.ContainsFunc(members.Members, func(m client.Member) bool { return m.State == "dead" }) {
		k.t.Error("the killed node was a coordinator until the membership declared it dead")
	}
}

func (k kafkaNodes) restartedNodeTrapsNobody(restarted *member, others []*member) {
	const producers = 24
	seeds := []string{kafkaAddressOf(restarted)}
	for _, other := range others {
		k.drop("input", fmt.Sprintf("ip saddr %s ip daddr %s meta l4proto udp", restarted.host, other.host))
		k.drop("input", fmt.Sprintf("ip saddr %s ip daddr %s meta l4proto udp", other.host, restarted.host))
		seeds = append(seeds, kafkaAddressOf(other))
	}
	k.start(restarted)
	k.until("the node listens", patience, func(context.Context) error {
		socket, err := net.Dial("tcp", seeds[0])
		if err == nil {
			socket.Close()
		}
		return err
	})
	socket := k.dial(restarted)
	k.send(socket, &kmsg.MetadataRequest{Version: 8})
	if _, err := socket.Read(make([]byte, 1)); err == nil {
		k.t.Error("the node answers, although it knows no other broker")
	}
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	var all sync.WaitGroup
	for range producers {
		all.Go(func() {
			kcat := exec.CommandContext(ctx, "kcat", "-b", strings.Join(seeds, ","), "-P", "-t", "orders")
			kcat.Stdin = strings.NewReader("tea\n")
			if out, err := kcat.CombinedOutput(); err != nil {
				k.t.Errorf("a new producer doesn't write: %v: %s", err, out)
			}
		})
	}
	all.Wait()
}
