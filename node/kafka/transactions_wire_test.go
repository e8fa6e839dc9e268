//go:build long

package kafka_test

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// A txnProducer builds the requests of one run of a transactional producer. They have the versions of KIP-890 unless isOld is set.
type txnProducer struct {
	id       string
	producer int64
	epoch    int16
	isOld    bool
}

func (p txnProducer) version(old, present int16) int16 {
	if p.isOld {
		return old
	}
	return present
}

func initOf(id string, timeoutMillis int32) *kmsg.InitProducerIDRequest {
	return &kmsg.InitProducerIDRequest{Version: 5, TransactionalID: &id, TransactionTimeoutMillis: timeoutMillis, ProducerID: -1, ProducerEpoch: -1}
}

// initAgain asks for a new epoch.
func (p txnProducer) initAgain() *kmsg.InitProducerIDRequest {
	r := initOf(p.id, 600_000)
	r.ProducerID, r.ProducerEpoch = p.producer, p.epoch
	return r
}

func (p txnProducer) addPartitions(name string, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	topics := []kmsg.AddPartitionsToTxnRequestTopic{{Topic: name, Partitions: partitions}}
	return &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch, Topics: topics}
}

func (p txnProducer) addGroup(group string) *kmsg.AddOffsetsToTxnRequest {
	return &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch, Group: group}
}

// at makes a batch transactional.
func (p txnProducer) at(sequence int32) func(*kmsg.RecordBatch) {
	const transactionalFlag = 0x10
	return func(b *kmsg.RecordBatch) {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = p.producer, p.epoch, sequence
		b.Attributes |= transactionalFlag
	}
}

func (p txnProducer) produceBatch(name string, partition int32, batch []byte) *kmsg.ProduceRequest {
	r := kafka.Produce(name, partition, batch)
	r.Version, r.TransactionID = p.version(8, 12), &p.id
	return r
}

func (p txnProducer) produce(name string, partition, sequence int32, values ...string) *kmsg.ProduceRequest {
	return p.produceBatch(name, partition, kafka.Batch(p.at(sequence), values...))
}

// offsets commits one offset for some partitions, without naming a member.
func (p txnProducer) offsets(group, name string, offset int64, partitions ...int32) *kmsg.TxnOffsetCommitRequest {
	t := kmsg.TxnOffsetCommitRequestTopic{Topic: name}
	for _, partition := range partitions {
		t.Partitions = append(t.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: partition, Offset: offset, LeaderEpoch: -1})
	}
	return &kmsg.TxnOffsetCommitRequest{
		Version: p.version(3, 5), TransactionalID: p.id, Group: group, ProducerID: p.producer, ProducerEpoch: p.epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{t},
	}
}

func asMember(r *kmsg.TxnOffsetCommitRequest, member string, generation int32) *kmsg.TxnOffsetCommitRequest {
	r.MemberID, r.Generation = member, generation
	return r
}

func (p txnProducer) end(commits bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{Version: p.version(3, 5), TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch, Commit: commits}
}

// after returns the producer with the identity that an EndTxn has given it.
func (p txnProducer) after(answer kmsg.Response) txnProducer {
	if r := answer.(*kmsg.EndTxnResponse); r.Version >= 5 && r.ErrorCode == 0 {
		p.producer, p.epoch = r.ProducerID, r.ProducerEpoch
	}
	return p
}

func (p txnProducer) marker(name string, commits bool) *kmsg.WriteTxnMarkersRequest {
	topics := []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: name, Partitions: []int32{0}}}
	return &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: p.producer, ProducerEpoch: p.epoch, Committed: commits, Topics: topics}}}
}

func describeOf(ids ...string) *kmsg.DescribeTransactionsRequest {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}
}

func producersOf(name string, partitions ...int32) *kmsg.DescribeProducersRequest {
	return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: name, Partitions: partitions}}}
}

func committedOnly(r *kmsg.FetchRequest) *kmsg.FetchRequest {
	r.IsolationLevel = 1
	return r
}

func stableOffsetsOf(name string, millis int64, partitions ...int32) *kmsg.ListOffsetsRequest {
	r := listOffsetsOf(name, millis, partitions...)
	r.Version, r.IsolationLevel = 7, 1
	return r
}

func requiringStable(r *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchRequest {
	r.Version, r.RequireStable = 7, true
	return r
}
