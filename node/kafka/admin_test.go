//go:build long

package kafka_test

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestAdminRequests(t *testing.T) {
	shared := startCluster(t, nil)
	for name, test := range map[string]func(*cluster){
		"SettingsComeBack": settingsComeBack, "ExistenceComesFirst": existenceComesFirst, "OperatorsAndClientsShareSettings": operatorsAndClientsShareSettings,
		"ConcurrentAlters": concurrentAlters, "AllSettingsCanBeCopied": allSettingsCanBeCopied, "LogAppendTime": logAppendTime,
		"TimestampLimits": timestampLimits, "SpringGetsItsTopic": springGetsItsTopic, "DeletionByID": deletionByID,
		"DescriptionsAreLimited": descriptionsAreLimited, "OwnFolders": ownFolders,
	} {
		t.Run(name, func(t *testing.T) {
			c := *shared
			c.t = t
			test(&c)
		})
	}
}

// alterRequest takes "NAME=VALUE" to set, "NAME" to delete, and "NAME+=ITEMS" or "NAME-=ITEMS" for a list.
func alterRequest(name string, edits ...string) *kmsg.IncrementalAlterConfigsRequest {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
	for _, text := range edits {
		key, value, hasValue := strings.Cut(text, "=")
		e := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: strings.TrimRight(key, "+-"), Value: &value}
		switch {
		case !hasValue:
			e.Op, e.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		case strings.HasSuffix(key, "+"):
			e.Op = kmsg.IncrementalAlterConfigOpAppend
		case strings.HasSuffix(key, "-"):
			e.Op = kmsg.IncrementalAlterConfigOpSubtract
		}
		resource.Configs = append(resource.Configs, e)
	}
	return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
}

func replaceRequest(name string, configs ...string) *kmsg.AlterConfigsRequest {
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
	for _, e := range alterRequest(name, configs...).Resources[0].Configs {
		resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: e.Name, Value: e.Value})
	}
	return &kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{resource}}
}

func creationRequest(name string, partitions int32, factor int16, configs ...string) *kmsg.CreateTopicsRequest {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: factor}
	for _, e := range alterRequest(name, configs...).Resources[0].Configs {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: e.Name, Value: e.Value})
	}
	return &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
}

func settingsRequest(name string, names ...string) *kmsg.DescribeConfigsRequest {
	return &kmsg.DescribeConfigsRequest{Version: 2, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: names}}}
}

func (w wire) alter(name string, edits ...string) int16 {
	w.t.Helper()
	return w.ask(alterRequest(name, edits...)).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
}

func (w wire) replace(name string, configs ...string) int16 {
	w.t.Helper()
	return w.ask(replaceRequest(name, configs...)).(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode
}

func (w wire) settings(name string) (all, own []string) {
	w.t.Helper()
	for _, s := range w.ask(settingsRequest(name)).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		all = append(all, s.Name+"="+*s.Value)
		if s.Source == kmsg.ConfigSourceDynamicTopicConfig {
			own = append(own, s.Name+"="+*s.Value)
		}
	}
	return all, own
}

func (w wire) wantOwn(name string, want ...string) {
	w.t.Helper()
	if _, got := w.settings(name); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		w.t.Errorf("%s has the settings %v, want %v", name, got, want)
	}
}

func (w wire) deleteByID(id [16]byte) kmsg.DeleteTopicsResponseTopic {
	w.t.Helper()
	return w.ask(&kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}).(*kmsg.DeleteTopicsResponse).Topics[0]
}

func (w wire) folders(topics ...kmsg.DescribeLogDirsRequestTopic) *kmsg.DescribeLogDirsResponse {
	w.t.Helper()
	return w.ask(&kmsg.DescribeLogDirsRequest{Version: 4, Topics: topics}).(*kmsg.DescribeLogDirsResponse)
}

func (c *cluster) described(name string) topic.Description {
	c.t.Helper()
	d, err := c.nodes[0].Topics().Describe(c.ctx, name)
	must(c.t, err)
	return d
}

func (c *cluster) idOf(name string) [16]byte {
	id, err := hex.DecodeString(c.described(name).ID)
	must(c.t, err)
	return [16]byte(id)
}

func settingsComeBack(c *cluster) {
	a, b := c.dial(0), c.dial(1)
	given := []string{
		"segment.bytes=1048576", "flush.messages=1", "compression.type=lz4", "message.timestamp.type=LogAppendTime", "max.message.bytes=2097152",
		"retention.ms=-1", "retention.ms=0", "retention.ms=9223372036854775807", "retention.bytes=1", "retention.bytes=4611686018427387903",
		"min.insync.replicas=2", "min.insync.replicas=3", "cleanup.policy=delete", "unclean.leader.election.enable=true",
	}
	for i, setting := range given {
		wantCode(c.t, setting, a.createTopic(fmt.Sprint("given", i), 3, setting), nil)
		b.wantOwn(fmt.Sprint("given", i), setting)
	}
	for _, setting := range given {
		wantCode(c.t, setting, a.replace("given0", setting), nil)
		b.wantOwn("given0", setting)
	}
	for _, bad := range []string{"remote.storage.enable=true", "min.insync.replicas=4", "owner=me", "retention.ms=1h", "log.records=false", "log.max_age=0"} {
		wantCode(c.t, bad, a.alter("given1", "segment.ms=5", bad), kerr.InvalidConfig)
	}
	b.wantOwn("given1", given[1])
}

func existenceComesFirst(c *cluster) {
	w := c.dial(1)
	wantCode(c.t, "too many replicas", w.createTopic("ready", 4), kerr.TopicAlreadyExists)
	wantCode(c.t, "an unknown setting", w.createTopic("ready", 3, "unknown=1"), kerr.TopicAlreadyExists)
}

func operatorsAndClientsShareSettings(c *cluster) {
	kept := topic.Settings{"log.backup": "true", "log.key_hash": "murmur2", "log.protected": "true", "log.records": "true", "log.compression": "producer", "owner": "me", "retention.ms": "1000"}
	must(c.t, c.nodes[0].Topics().Create(c.ctx, "shared", topic.Config{Partitions: 1, Settings: &kept}))
	w := c.dial(2)
	w.wantOwn("shared")
	wantCode(c.t, "alter", w.alter("shared", "retention.ms=-1", "min.insync.replicas=3", "compression.type=lz4", "retention.bytes=5000", "owner"), nil)
	if d := c.described("shared"); d.MinInSync != 3 || d.Settings["log.max_bytes"] != "5000B" || d.Settings["log.max_age"] != "" {
		c.t.Errorf("the topic is %+v", d)
	}
	ours := &topic.SettingsChange{Set: map[string]string{"log.max_age": "1d", "log.compression": "none"}, Remove: []string{"log.max_bytes"}}
	must(c.t, c.nodes[0].Topics().Update(c.ctx, "shared", topic.Update{MinInSync: 1, Settings: ours}))
	w.wantOwn("shared", "retention.ms=86400000", "min.insync.replicas=1", "compression.type=uncompressed")

	wantCode(c.t, "replace", w.replace("shared"), nil)
	if d := c.described("shared"); d.MinInSync != 2 || !maps.Equal(d.Settings, kept) {
		c.t.Errorf("the topic has the minimum %d and %v, want 2 and %v", d.MinInSync, d.Settings, kept)
	}
	wantCode(c.t, "a protected topic", w.deleteByID(c.idOf("shared")).ErrorCode, kerr.TopicDeletionDisabled)
}

func concurrentAlters(c *cluster) {
	c.create("contended", 1)
	names := []string{"segment.ms", "flush.ms", "retention.ms", "retention.bytes", "min.insync.replicas", "max.message.bytes"}
	for value := 1; value <= 3; value++ {
		var wires []wire
		var want []string
		for i, name := range names {
			wires = append(wires, c.dial(i%3))
			want = append(want, fmt.Sprint(name, "=", value))
		}
		for i, w := range wires {
			w.send(alterRequest("contended", want[i]))
		}
		for _, w := range wires {
			w.receive(alterRequest("contended"))
		}
		wires[0].wantOwn("contended", want...)
	}
}

// Kafka has more settings than the metadata stores for a topic.
func allSettingsCanBeCopied(c *cluster) {
	w := c.dial(0)
	wantCode(c.t, "the original", w.createTopic("original", 3, "retention.ms=5000", "segment.ms=5"), nil)
	want, _ := w.settings("original")
	wantCode(c.t, "the copy", w.createTopic("copy", 3, want...), nil)
	wantCode(c.t, "replace", w.replace("copy", want...), nil)
	if got, _ := w.settings("copy"); !slices.Equal(got, want) {
		c.t.Errorf("got %v, want %v", got, want)
	}
}

func logAppendTime(c *cluster) {
	w, began := c.dial(0), time.Now().UnixMilli()
	wantCode(c.t, "create", w.createTopic("stamped", 3, "message.timestamp.type=LogAppendTime"), nil)
	batch := kafka.BatchOf(from(1, 0), topiclog.Event{Key: []byte("k"), ProducedAt: time.UnixMilli(1000)})
	first := w.produce("stamped", 0, batch)
	if again := c.dial(1).produce("stamped", 0, batch); first.LogAppendTime < began || again.LogAppendTime != first.LogAppendTime {
		c.t.Fatalf("at %d the producer gets %+v, and for its repeat %+v", began, first, again)
	}
	wantCode(c.t, "alter", w.alter("stamped", "message.timestamp.type"), nil)
	var last kmsg.ProduceResponseTopicPartition
	c.until("the node has heard of the change", func() bool {
		last = w.produce("stamped", 0, kafka.Batch(nil, "a"))
		return last.LogAppendTime == -1
	})
	records := c.poll(c.client(kgo.ConsumeTopics("stamped")), int(last.BaseOffset)+1)
	if r := records[0]; string(r.Key) != "k" || r.Attrs.TimestampType() != 1 || r.Timestamp.UnixMilli() != first.LogAppendTime {
		c.t.Errorf("got %+v, want the leader's time %d", r, first.LogAppendTime)
	}
	if r := records[last.BaseOffset]; r.Attrs.TimestampType() != 0 || r.Timestamp.UnixMilli() != 1000 {
		c.t.Errorf("got %+v, want the producer's time", r)
	}
}

func timestampLimits(c *cluster) {
	w := c.dial(0)
	wantCode(c.t, "create", w.createTopic("timely", 3, "message.timestamp.before.max.ms=7200000", "message.timestamp.after.max.ms=3600000"), nil)
	for minutes, want := range map[time.Duration]*kerr.Error{-125: kerr.InvalidTimestamp, -115: nil, 55: nil, 65: kerr.InvalidTimestamp} {
		batch := kafka.BatchOf(nil, topiclog.Event{ProducedAt: time.Now()}, topiclog.Event{ProducedAt: time.Now().Add(minutes * time.Minute)})
		wantCode(c.t, fmt.Sprint(minutes*time.Minute), w.produce("timely", 0, batch).ErrorCode, want)
	}
}

// These are the requests of Spring Boot's KafkaAdmin, at an app's first start and after its declaration has changed.
func springGetsItsTopic(c *cluster) {
	w := c.dial(0)
	if got := w.ask(&kmsg.DescribeClusterRequest{Version: 2, EndpointType: 1}).(*kmsg.DescribeClusterResponse); got.ClusterID != c.nodes[0].ClusterID() || len(got.Brokers) == 0 {
		c.t.Errorf("the cluster is %+v", got)
	}
	wantCode(c.t, "metadata", w.metadata("spring", false).ErrorCode, kerr.UnknownTopicOrPartition)
	got := w.ask(creationRequest("spring", 6, -1, "retention.ms=3600000", "max.message.bytes=2097152")).(*kmsg.CreateTopicsResponse).Topics[0]
	if got.ErrorCode != 0 || got.TopicID != c.idOf("spring") || got.NumPartitions != 6 || got.ReplicationFactor != 3 || len(got.Configs) == 0 {
		c.t.Errorf("the answer is %+v", got)
	}
	w.wantOwn("spring", "retention.ms=3600000", "max.message.bytes=2097152")
	wantCode(c.t, "a record", w.produce("spring", 5, kafka.Batch(nil, "a")).ErrorCode, nil)
	wantCode(c.t, "a large record", w.produce("spring", 5, kafka.Batch(nil, strings.Repeat("x", 1500<<10))).ErrorCode, nil)

	w.ask(&kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "spring", Count: 8}}})
	wantCode(c.t, "alter", w.alter("spring", "retention.ms=7200000"), nil)
	if d := c.described("spring"); len(d.Partitions) != 8 || d.Settings["log.max_age"] != "2h0m0s" {
		c.t.Errorf("the topic has %d partitions and %v", len(d.Partitions), d.Settings)
	}
}

func deletionByID(c *cluster) {
	c.create("reborn", 1)
	id := c.idOf("reborn")
	if got := c.dial(1).deleteByID(id); got.ErrorCode != 0 || *got.Topic != "reborn" {
		c.t.Errorf("the answer is %+v", got)
	}
	c.create("reborn", 1)
	wantCode(c.t, "the old id", c.dial(2).deleteByID(id).ErrorCode, kerr.UnknownTopicID)
	wantCode(c.t, "the new topic", c.dial(2).metadata("reborn", false).ErrorCode, nil)
}

func descriptionsAreLimited(c *cluster) {
	r := settingsRequest("ready")
	r.Resources = slices.Repeat(r.Resources, 60_000)
	answer := c.dial(0).ask(r).(*kmsg.DescribeConfigsResponse)
	wantCode(c.t, "topic 20,000", answer.Resources[20_000].ErrorCode, nil)
	wantCode(c.t, "topic 30,000", answer.Resources[30_000].ErrorCode, kerr.PolicyViolation)
}

func ownFolders(c *cluster) {
	c.create("sized", 3)
	c.dial(0).produce("sized", 1, kafka.Batch(nil, strings.Repeat("x", 5000)))
	for i := range c.nodes {
		w := c.dial(i)
		c.until("the node shows its copy in its folder", func() bool {
			dirs := w.folders(kmsg.DescribeLogDirsRequestTopic{Topic: "sized", Partitions: []int32{1, 7}}).Dirs
			if len(dirs) != 1 || dirs[0].ErrorCode != 0 || len(dirs[0].Topics) > 1 {
				c.t.Fatalf("the folders are %+v", dirs)
			}
			d := dirs[0]
			return d.Dir == c.configs[i].DataDir && d.UsableBytes > 0 && len(d.Topics) == 1 && len(d.Topics[0].Partitions) == 1 && d.Topics[0].Partitions[0].Size >= 5000
		})
	}
}

func TestEachNodeShowsAllFoldersBehindOneAddress(t *testing.T) {
	c := startCluster(t, func(cfg *node.Config) { cfg.Kafka.Advertise = "127.0.0.1:9092" })
	await := func(i int, want string) {
		w := c.dial(i)
		c.until("the folders are"+want, func() bool {
			got := ""
			for _, d := range w.folders().Dirs {
				name, _, _ := strings.Cut(d.Dir, ":")
				got += fmt.Sprintf(" %s/%d/%d", name, d.ErrorCode, len(d.Topics))
			}
			return got == want
		})
	}
	for i := range c.nodes {
		await(i, " node-1/0/1 node-2/0/1 node-3/0/1")
	}
	c.kill(2)
	await(0, fmt.Sprintf(" node-1/0/1 node-2/0/1 node-3/%d/0", kerr.KafkaStorageError.Code))
}

// checkAdminRoles has the requests of TestTLSAndRoles that are refused with other codes than a topic's.
func checkAdminRoles(c *cluster, wires map[string]wire) {
	c.create("orders-3", 1)
	broker := alterRequest("1", "num.partitions=5")
	broker.Resources[0].ResourceType = kmsg.ConfigResourceTypeBroker
	forCluster, forTopic := kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed
	for name, want := range map[string]struct{ cluster, folders, otherID *kerr.Error }{
		"watcher":  {nil, nil, forTopic},
		"producer": {nil, forCluster, kerr.UnknownTopicID},
		"consumer": {nil, forCluster, kerr.UnknownTopicID},
		"stranger": {forCluster, forCluster, forTopic},
	} {
		w := wires[name]
		wantCode(c.t, name+": the cluster", w.ask(&kmsg.DescribeClusterRequest{}).(*kmsg.DescribeClusterResponse).ErrorCode, want.cluster)
		wantCode(c.t, name+": folders", w.folders().ErrorCode, want.folders)
		wantCode(c.t, name+": a broker's settings", w.ask(broker).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode, forCluster)
		wantCode(c.t, name+": delete by id", w.deleteByID(c.idOf("orders-3")).ErrorCode, forTopic)
		wantCode(c.t, name+": delete another by id", w.deleteByID(c.idOf("salaries")).ErrorCode, want.otherID)
	}
	wantCode(c.t, "admin: delete by id", wires["admin"].deleteByID(c.idOf("orders-3")).ErrorCode, nil)
}
