//go:build long

package kafka_test

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	ackGap int8 = iota
	ackAccept
	ackRelease
	ackReject
	ackRenew
)

type shareAcks = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func acks(first, last int64, types ...int8) shareAcks {
	return shareAcks{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// shareSession makes the requests of a share session for one topic. Its acknowledgements are for partition 0.
type shareSession struct {
	group, member               string
	topicID                     [16]byte
	partitions, epoch, maxBytes int32
	isStrict                    bool
}

func (s *shareSession) fetch(records int32, batches ...shareAcks) *kmsg.ShareFetchRequest {
	t := kmsg.ShareFetchRequestTopic{TopicID: s.topicID}
	for p := range max(s.partitions, 1) {
		t.Partitions = append(t.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	t.Partitions[0].AcknowledgementBatches = batches
	r := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &s.group, MemberID: &s.member, ShareSessionEpoch: s.epoch, Topics: []kmsg.ShareFetchRequestTopic{t},
		MaxWaitMillis: 100, MinBytes: 1, MaxBytes: cmp.Or(s.maxBytes, 1<<20), MaxRecords: records, BatchSize: records,
	}
	if s.isStrict {
		r.ShareAcquireMode = 1
	}
	return r
}

func (s *shareSession) acknowledge(batches ...shareAcks) *kmsg.ShareAcknowledgeRequest {
	r := &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: &s.group, MemberID: &s.member, ShareSessionEpoch: s.epoch}
	var p kmsg.ShareAcknowledgeRequestTopicPartition
	for _, b := range batches {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
		r.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}}
	}
	return r
}

func closing(r *kmsg.ShareAcknowledgeRequest) *kmsg.ShareAcknowledgeRequest {
	r.ShareSessionEpoch = -1
	return r
}

// advance follows an answer. A request that was refused as a whole doesn't count.
func (s *shareSession) advance(answer kmsg.Response) {
	fetched, isFetch := answer.(*kmsg.ShareFetchResponse)
	if isFetch && fetched.ErrorCode == 0 || !isFetch && answer.(*kmsg.ShareAcknowledgeResponse).ErrorCode == 0 {
		s.epoch++
	}
}

// sharedRecord is what a share consumer sees of a record.
type sharedRecord struct {
	Offset, Timestamp int64
	RecordKey, Value  []byte
	Headers           string
	DeliveryCount     int16
}

func sharedRecordsOf(answer kmsg.Response) (records []sharedRecord) {
	for _, t := range answer.(*kmsg.ShareFetchResponse).Topics {
		for _, p := range t.Partitions {
			records = append(records, acquiredIn(p)...)
		}
	}
	return records
}

func acquiredIn(p kmsg.ShareFetchResponseTopicPartition) (records []sharedRecord) {
	batches := &kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}
	found, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, batches, kgo.DefaultDecompressor(), nil)
	if found.Err != nil {
		panic(found.Err)
	}
	for _, r := range found.Records {
		for _, run := range p.AcquiredRecords {
			if run.FirstOffset <= r.Offset && r.Offset <= run.LastOffset {
				records = append(records, sharedRecord{r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, fmt.Sprint(r.Headers), run.DeliveryCount})
			}
		}
	}
	return records
}

func shareOffsetsOf(group, topic string, partitions ...int32) *kmsg.DescribeShareGroupOffsetsRequest {
	topics := []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: partitions}}
	return &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group, Topics: topics}}}
}

func shareMoveOf(group, topic string, partition int32, offset int64) *kmsg.AlterShareGroupOffsetsRequest {
	partitions := []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}}
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: topic, Partitions: partitions}}}
}

func groupAlteration(group string, edits ...string) *kmsg.IncrementalAlterConfigsRequest {
	r := alterRequest(group, edits...)
	r.Resources[0].ResourceType = kmsg.ConfigResourceTypeGroupConfig
	return r
}
