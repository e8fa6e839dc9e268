//go:build long

package kafka_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestEachEntranceLogsWhoDestroysWhat(t *testing.T) {
	core, logged := observer.New(zap.InfoLevel)
	keep := func(_ *ringactor.Turn, state *wrapperspb.StringValue, _ proto.Message) (proto.Message, error) {
		return state, nil
	}
	cart := ringactor.Durable("cart", keep).With(ringactor.Replicas(1))
	c, signIn := startWithTokens(t, "admin anna s3cret\n", node.WithLogger(zap.New(core)), node.WithKinds(cart))
	wantLine := func(parts ...string) {
		t.Helper()
		var lines []string
		for _, e := range logged.TakeAll() {
			if e.Message == "destructive operation" {
				lines = append(lines, fmt.Sprint(e.ContextMap()))
			}
		}
		if len(lines) != min(len(parts), 1) {
			t.Errorf("the log has %q, want one line with %q", lines, parts)
			return
		}
		for _, part := range parts {
			if !strings.Contains(lines[0], part) {
				t.Errorf("%s lacks %q", lines[0], part)
			}
		}
	}
	w := signIn("s3cret")
	for _, name := range []string{"a", "b", "c"} {
		wantCode(t, name, w.createTopic(name, 1), nil)
		c.until("it takes records", func() bool { return w.produce(name, 0, kafka.Batch(nil, "tea")).ErrorCode == 0 })
	}
	c.until("the groups are served", func() bool { return w.commit("billing", "a", 1, "") == 0 })
	wantCode(t, "a second group", w.commit("shipping", "b", 1, ""), nil)
	wantLine()

	const anna = "by:token anna"
	trim := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: "a", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}},
	}}}
	wantCode(t, "trim", codeFor(trim)(w), nil)
	wantLine(anna, "DeleteRecords", "target:a", "result:ok", "client:127.0.0.1:")
	wantCode(t, "alter", w.alter("a", "retention.ms=3600000"), nil)
	wantLine(anna, "AlterConfigs", "retention.ms=3600000")
	wantCode(t, "delete an offset", w.deleteOffset("billing", "a"), nil)
	wantLine(anna, "OffsetDelete", "target:billing")
	w.deleteGroup("billing")
	wantLine(anna, "DeleteGroups", "target:billing")
	wantCode(t, "delete", w.deleteTopic("a"), nil)
	wantLine(anna, "DeleteTopics", "target:a", "result:ok")

	api, err := client.New(client.Config{Addresses: []string{c.nodes[0].AdminAddress()}, Token: "s3cret"})
	must(t, err)
	defer api.Close()
	_, err = api.TrimLog(c.ctx, "b", 0, client.TrimLog{All: true, DryRun: true})
	must(t, err)
	wantLine()
	_, err = api.TrimLog(c.ctx, "b", 0, client.TrimLog{All: true})
	must(t, err)
	wantLine(anna, "/trim", "target:b/0", "result:ok", "client:127.0.0.1:")
	must(t, api.DeleteKafkaGroup(c.ctx, "shipping"))
	wantLine(anna, "DELETE /v1/kafka-groups", "target:shipping")
	must(t, api.DeleteTopic(c.ctx, "b"))
	wantLine(anna, "DELETE /v1/topics", "target:b", "result:ok")
	_, err = api.Coordination().Txn(c.ctx, coord.Txn{Then: []coord.Op{coord.DeletePrefix("jobs/")}})
	must(t, err)
	wantLine(anna, "delete_prefix")

	const here = "destructive_test.go:"
	n := c.nodes[0]
	logs := topiclog.NewClient(n)
	_, end, err := logs.Bounds(c.ctx, "c", 0)
	must(t, err)
	_, err = logs.Trim(c.ctx, "c", 0, end)
	must(t, err)
	wantLine(here, "Trim", "target:c/0", "result:ok")
	shorter := &topic.SettingsChange{Set: map[string]string{"log.max_age": "1h"}}
	must(t, n.Topics().Update(c.ctx, "c", topic.Update{Settings: shorter}))
	wantLine(here, "Update", "target:c")
	must(t, n.Topics().Delete(c.ctx, "c"))
	wantLine(here, "TestEachEntranceLogsWhoDestroysWhat", "Delete", "target:c", "result:ok")
	must(t, ringactor.Erase(c.ctx, n, cart, "bert"))
	wantLine(here, "Erase", "target:cart", "result:ok")
}
