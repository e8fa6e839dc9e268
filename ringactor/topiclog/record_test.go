package topiclog_test

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var someRecords = []topiclog.Record{
	{Data: []byte(strings.Repeat("tea ", 200))},
	{},
	{Key: []byte{}, Data: []byte{}},
	{Key: []byte("ann"), ProducedAt: time.UnixMilli(7), Headers: []topiclog.Header{{Key: "a"}, {Key: "a", Value: []byte{}}, {Key: "b", Value: []byte("c")}}},
}

// withRecords returns the configuration of a topic with one partition. more has further keys and values.
func withRecords(value string, more ...string) topic.Config {
	settings := topic.Settings{"log.records": value}
	for pair := range slices.Chunk(more, 2) {
		settings[pair[0]] = pair[1]
	}
	return topic.Config{Partitions: 1, Settings: &settings}
}

// configuringLogs declares the topics that begin with "x" by the setting logs.topics, on all nodes but the third.
var configuringLogs = testkit.Scenario{Configure: func(id int, cfg *node.Config) {
	if id != 3 {
		cfg.Logs.Topics = "x*"
	}
}}

// expectRecords reads a first partition in pages of maxBytes.
func (c *cluster) expectRecords(name string, maxBytes int, want ...topiclog.Record) {
	var got []topiclog.Record
	for at := fromStart; ; {
		page, err := c.logs(c.Node(2)).Fetch(c.ctx, name, 0, at, maxBytes, 0)
		if c.must(err); len(page.Events) == 0 {
			break
		}
		for _, e := range page.Events {
			got = append(got, topiclog.Record{Key: e.Key, Data: e.Data, Headers: e.Headers, ProducedAt: e.ProducedAt})
		}
		at = page.Next
	}
	c.check(reflect.DeepEqual(got, want), "%s has %#.20v, want %#.20v", name, got, want)
}

func (c *cluster) expectRefusal(err, kind error, text string) {
	c.check(errors.Is(err, kind) && strings.Contains(fmt.Sprint(err), text), "got the error %v, want %v with %q", err, kind, text)
}

func TestRecordsAreReadAsTheyWereWritten(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		logs := c.logs(c.Node(1))
		for _, tc := range [][2]string{{"orders", "none"}, {"invoices", "s2"}, {"own", "s2"}} {
			name := tc[0]
			c.create(name, withRecords("true", "log.compression", tc[1]))
			p, stamp := logs.Producer(name), &topiclog.Stamp{Writer: 1, Sequence: 1}
			_, err := logs.AppendRecords(c.ctx, name, 0, nil, someRecords...)
			c.must(err)
			for range 2 {
				at, err := logs.AppendRecords(c.ctx, name, 0, stamp, someRecords...)
				c.check(err == nil && at.Offset == 4, "a stamped append is at %v; error %v", at, err)
			}
			c.must(p.Produce(c.ctx, someRecords...))
			_, err = logs.Append(c.ctx, name, 0, nil, []byte{})
			c.must(err)
			_, err = logs.AppendStamped(c.ctx, name, 0, topiclog.Stamp{Writer: 2}, nil, []byte{})
			c.must(errors.Join(err, p.Send(0, nil, nil), p.Send(0, []byte{}, nil), p.Flush(c.ctx)))
			want := slices.Concat(slices.Repeat(someRecords, 3), slices.Repeat([]topiclog.Record{{}, {Data: []byte{}}}, 3))
			c.expectRecords(name, storage.MaxBytes, want...)
			c.expectRecords(name, 1, want...)
			at, err := logs.Seek(c.ctx, name, 0, time.UnixMilli(8))
			c.check(err == nil && at.Offset == 0, "Seek goes by the producer's time, and finds %v; error %v", at, err)
		}
	})
}

func TestPlainTopicsStayPlain(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		logs := c.logs(c.Node(1))
		c.create("orders", withRecords("false"))
		p, headers := logs.Producer("orders"), []topiclog.Header{{Key: "a"}}
		for _, r := range []topiclog.Record{{Key: []byte{}}, {Headers: headers}} {
			_, err := logs.AppendRecords(c.ctx, "orders", 0, nil, topiclog.Record{}, r)
			c.expectRefusal(err, partition.ErrInvalid, "log.records")
		}
		c.expectRefusal(p.Produce(c.ctx, topiclog.Record{}, topiclog.Record{Headers: headers}), partition.ErrInvalid, "log.records")
		_, err := logs.AppendRecords(c.ctx, "orders", 0, nil, topiclog.Record{Data: []byte("\xb2\x01ab"), ProducedAt: time.UnixMilli(7)}, topiclog.Record{})
		c.must(errors.Join(err, p.Produce(c.ctx, topiclog.Record{Key: []byte("ann"), Data: []byte("tea"), ProducedAt: time.UnixMilli(7)})))
		c.expectRecords("orders", storage.MaxBytes, topiclog.Record{Data: []byte("\xb2\x01ab")}, topiclog.Record{Data: []byte{}}, topiclog.Record{Data: []byte("tea")})
	})
}

// A node doesn't know the form of a topic that it has just created, and Send can't wait for that.
func TestEventsForANewTopicGetItsForm(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		logs, count := c.logs(c.Node(1)), 0
		full, keyed := make([]byte, storage.MaxBytes), topiclog.Record{Key: []byte("ann"), Data: []byte("tea")}
		create := func(records string) (name string, p *topiclog.Producer) {
			count++
			name = fmt.Sprint(count, "s")
			c.must(c.topics().Create(c.ctx, name, withRecords(records)))
			p = logs.Producer(name)
			_, err := p.PartitionFor(nil)
			c.check(err != nil, "the node already knows the topic")
			return name, p
		}
		for _, null := range [][]byte{nil, {}} {
			name, p := create(fmt.Sprint(null == nil))
			c.must(errors.Join(p.Send(0, nil, nil), p.Send(0, []byte("tea"), nil), p.Flush(c.ctx)))
			c.expectRecords(name, storage.MaxBytes, topiclog.Record{Data: null}, topiclog.Record{Data: []byte("tea")})
		}
		name, _ := create("true")
		_, err := logs.AppendRecords(c.ctx, name, 0, nil, keyed)
		c.must(err)
		c.expectRecords(name, storage.MaxBytes, keyed)
		name, p := create("true")
		c.must(p.Produce(c.ctx, keyed))
		c.expectRecords(name, storage.MaxBytes, keyed)

		name, _ = create("false")
		_, err = logs.AppendRecords(c.ctx, name, 0, nil, keyed)
		c.expectRefusal(err, partition.ErrInvalid, "log.records")
		name, _ = create("false")
		_, err = logs.Append(c.ctx, name, 0, full)
		c.must(err)
		_, p = create("false")
		c.must(errors.Join(p.Send(0, full, nil), p.Flush(c.ctx)))
		name, _ = create("true")
		_, err = logs.Append(c.ctx, name, 0, full)
		c.expectRefusal(err, partition.ErrTooLarge, "as records")
	})
}

func TestKeysAndHeadersCountTowardsTheLimit(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withRecords("true", "log.compression", "s2"))
		logs := c.logs(c.Node(1))
		p, zeros := logs.Producer("orders"), make([]byte, storage.MaxBytes)
		var stored []topiclog.Record
		for _, ofSize := range []func(size int) topiclog.Record{
			func(size int) topiclog.Record { return topiclog.Record{Data: zeros[:size-1]} },
			func(size int) topiclog.Record { return topiclog.Record{Key: zeros[:size-4]} },
			func(size int) topiclog.Record {
				return topiclog.Record{Headers: []topiclog.Header{{Value: zeros[:size-6]}}}
			},
		} {
			fits, exceeds := ofSize(storage.MaxBytes), ofSize(storage.MaxBytes+1)
			_, err := logs.AppendRecords(c.ctx, "orders", 0, nil, exceeds)
			c.expectRefusal(err, partition.ErrTooLarge, "")
			c.expectRefusal(p.Produce(c.ctx, fits, exceeds), partition.ErrTooLarge, "record 1")
			_, err = logs.AppendRecords(c.ctx, "orders", 0, nil, fits)
			c.must(errors.Join(err, p.Produce(c.ctx, fits)))
			stored = append(stored, fits, fits)
		}
		c.expectRefusal(p.Send(0, zeros, nil), partition.ErrTooLarge, "")
		c.must(errors.Join(p.Send(0, zeros[1:], nil), p.Flush(c.ctx)))
		c.expectRecords("orders", storage.MaxBytes, append(stored, stored[0])...)
	})
}

func TestTinyHeadersDoNotMakeHugePages(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withRecords("true"))
		logs := c.logs(c.Node(1))
		records := slices.Repeat([]topiclog.Record{{Headers: make([]topiclog.Header, 1<<16)}}, 7)
		_, err := logs.AppendRecords(c.ctx, "orders", 0, nil, records...)
		c.must(err)
		page, err := logs.Fetch(c.ctx, "orders", 0, fromStart, storage.MaxBytes, 0)
		c.check(err == nil && len(page.Events) == 4 && page.Next.Offset == 4, "a page has %d events, and ends at %v; error %v", len(page.Events), page.Next, err)
		c.expect(c.Node(1), "orders", fromStart, make([]string, 7)...)
	})
}

func TestMalformedRecordIsNotPassedOffAsAValue(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withRecords("true"))
		n := c.follower("orders")
		c.On(testkit.Match{Kind: "turn", Actor: exchange.Name, Message: (*logpb.Request)(nil)}, func(e testkit.Event) {
			if b := e.Message.(*logpb.Request).Append.GetBatch(); b != nil {
				b.Events = logpb.AppendEvents(nil, texts("\xb0tea", "milk", "\xb0honey")...)
			}
		})
		c.append(n, "orders", "a", "b", "c")
		got, next, err := c.read(n, "orders", fromStart)
		c.check(slices.Equal(got, []string{"tea"}), "the reader gets %q", got)
		c.expectRefusal(err, partition.ErrCursorLost, "offset 1 is not a record")
		c.expect(n, "orders", c.expectLost(n, "orders", next, 2), "honey")
	})
}

func TestRecordsAreFixedAtCreation(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.expectRefusal(c.topics().Create(c.ctx, "orders", withRecords("yes")), partition.ErrInvalid, "want true or false")
		c.create("orders", withRecords("true"))
		c.create("invoices", withRecords("false"))
		for _, name := range []string{"orders", "invoices"} {
			for _, change := range []topic.SettingsChange{{Set: *withRecords("true").Settings}, {Set: *withRecords("false").Settings}, {Remove: []string{"log.records"}}} {
				c.expectRefusal(c.topics().Update(c.ctx, name, topic.Update{Settings: &change}), partition.ErrInvalid, "is fixed")
			}
		}
	})
}

func TestOnlyLogsInOurFilesHaveRecordsByDefault(t *testing.T) {
	simulate(t, configuringLogs, func(c *cluster) {
		topics := c.Node(3).Running().Topics() // it knows the pattern only from the others
		for _, tc := range []struct{ name, asked, want string }{
			{"x1", "", "true"}, {"x2", "false", "false"}, {"x3", "true", "true"},
			{"xs", "", "true"}, // the app has declared it
			{"own", "", ""},
			{"plain", "", ""},
		} {
			cfg := topic.Config{Partitions: 1}
			if tc.asked != "" {
				cfg = withRecords(tc.asked)
			}
			cfg.ReplicationFactor = 2
			c.must(topics.Create(c.ctx, tc.name, cfg))
			d, err := topics.Describe(c.ctx, tc.name)
			c.check(err == nil && d.Settings["log.records"] == tc.want && d.Tracked == (tc.name != "plain"), "%s is %+v; error %v", tc.name, d, err)
			_, err = c.logs(c.Node(3)).AppendRecords(c.ctx, tc.name, 0, nil, someRecords...)
			c.check((err == nil) == (tc.want == "true"), "%s answers keys with the error %v", tc.name, err)
		}
	})
}

func TestMurmur2ChoosesThePartitionsOfKafka(t *testing.T) {
	// These are the hashes of Kafka's Java client.
	keys := []string{"21", "abc", "foobar", "a-little-bit-long-string", "a-little-bit-longer-string"}
	hashes := []int32{-973932308, 479470107, -790332482, -985981536, -1486304829}
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		const count = 23
		c.must(c.topics().Create(c.ctx, "orders", topic.Config{Partitions: count, ReplicationFactor: 1}))
		logs := c.logs(c.Node(1))
		p := logs.ProducerWithHash("orders", topiclog.Murmur2)
		for i, key := range keys {
			want := uint32(hashes[i]&math.MaxInt32) % count
			c.must(p.Produce(c.ctx, topiclog.Record{Key: []byte(key), Data: []byte(key)}))
			page, err := logs.Fetch(c.ctx, "orders", want, fromStart, storage.MaxBytes, 0)
			c.check(slices.ContainsFunc(page.Events, func(e topiclog.Event) bool { return string(e.Data) == key }), "partition %d lacks %q; error %v", want, key, err)
			got, err := p.PartitionFor([]byte(key))
			c.check(err == nil && got == want, "key %q has partition %d, want %d; error %v", key, got, want, err)
		}
	})
}
