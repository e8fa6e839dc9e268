//go:build long

package kafka_test

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

type throttleCounter struct{ atomic.Int64 }

func (c *throttleCounter) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) { c.Add(1) }

func (w wire) setQuota(entity, name, key string, value float64) int16 {
	return w.ask(&kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entity, Name: &name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value == 0}},
	}}}).(*kmsg.AlterClientQuotasResponse).Entries[0].ErrorCode
}

// A slow machine only lowers the rates, so this checks their upper bounds. TestARateHoldsForTheWholeCluster also checks
// the lower ones, in virtual time.
func TestATeamStaysWithinItsRates(t *testing.T) {
	const rate, recordBytes, records = 1_000_000, 10_000, 1200
	file := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(file, []byte("admin root root\nkafka:produce=orders;consume=orders;groups=shop shop shop\n"), 0o600))
	c := startCluster(t, func(cfg *node.Config) { cfg.Admin.TokenFile = file })
	c.create("orders", 6)
	signIn := func(token string) wire {
		c.wantPassword(0, token, nil)
		w := c.dial(0)
		wantCode(t, token, codeFor(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + token)})(w), nil)
		return w
	}
	root := signIn("root")
	wantCode(t, "its own quota", signIn("shop").setQuota("user", "shop", "producer_byte_rate", 0), kerr.ClusterAuthorizationFailed)
	wantCode(t, "a typo", root.setQuota("user", "shpo", "producer_byte_rate", rate), kerr.InvalidRequest)
	wantCode(t, "a client id", root.setQuota("client-id", "shop", "producer_byte_rate", rate), kerr.InvalidRequest)
	wantCode(t, "another quota", root.setQuota("user", "shop", "request_percentage", 50), kerr.InvalidRequest)
	wantCode(t, "producing", root.setQuota("user", "shop", "producer_byte_rate", rate), nil)
	_, err := c.adminAt(1, "root").UpdateUser(c.ctx, "shop", client.UserUpdate{ConsumeRate: new(uint64(rate))})
	must(t, err)
	c.until("both quotas are described", func() bool {
		entries := root.ask(&kmsg.DescribeClientQuotasRequest{}).(*kmsg.DescribeClientQuotasResponse).Entries
		return len(entries) == 1 && *entries[0].Entity[0].Name == "shop" && len(entries[0].Values) == 2
	})

	var throttles throttleCounter
	shop := c.client(kgo.SASL(plain.Auth{User: "shop", Pass: "shop"}.AsMechanism()), kgo.WithHooks(&throttles),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MaxBufferedRecords(40))
	within := func(what string, move func()) {
		began := time.Now()
		move()
		got := recordBytes * records / time.Since(began).Seconds()
		t.Logf("%s: %.0f bytes a second, with %d throttles", what, got, throttles.Swap(0))
		if got > 1.2*rate {
			t.Errorf("%s: %.0f bytes a second, want at most a fifth above %d", what, got, rate)
		}
	}
	within("producing", func() {
		for range records {
			value := make([]byte, recordBytes)
			rand.Read(value)
			shop.Produce(c.ctx, &kgo.Record{Topic: "orders", Value: value}, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		must(t, shop.Flush(c.ctx))
	})
	within("consuming", func() {
		shop.AddConsumeTopics("orders")
		c.poll(shop, records)
	})

	wantCode(t, "a tiny rate", root.setQuota("user", "shop", "producer_byte_rate", 1), nil)
	request := kafkatest.Produce("orders", 0, kafka.Batch(nil, "a"))
	answer := signIn("shop").ask(request).(*kmsg.ProduceResponse)
	if code := answer.Topics[0].Partitions[0].ErrorCode; code != 0 || answer.ThrottleMillis == 0 {
		t.Errorf("beyond the rate, a batch gets the code %d and a throttle of %d ms", code, answer.ThrottleMillis)
	}
	shopOverHTTP := c.adminAt(0, "shop")
	_, err = shopOverHTTP.WriteRecords(c.ctx, "orders", client.RecordWrite{})
	if !errors.Is(err, client.CodeBusy) {
		t.Errorf("beyond the rate, a write over HTTP gets %v", err)
	}
}
