//go:build long

package kafka_test

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

func TestTLSAndRoles(t *testing.T) {
	dir := t.TempDir()
	tokenFile, auditFile := filepath.Join(dir, "tokens"), filepath.Join(dir, "audit")
	producer, err := access.KafkaRole([]string{"orders*"}, nil, nil)
	must(t, err)
	consumer, err := access.KafkaRole(nil, []string{"orders*"}, []string{"billing"})
	must(t, err)
	tokens, lines := map[string]string{}, map[string]string{}
	for name, role := range map[string]access.Role{"admin": access.Admin, "watcher": access.ReadOnly, "producer": producer, "consumer": consumer} {
		tokens[name], lines[name] = access.NewToken(access.Principal{Name: name, Role: role})
	}
	writeTokens := func() {
		var text string
		for _, line := range lines {
			text += line + "\n"
		}
		must(t, os.WriteFile(tokenFile, []byte(text), 0o600))
	}
	writeTokens()
	c := startCluster(t, func(cfg *node.Config) {
		cfg.Kafka.Bind, cfg.Kafka.CreatePartitions = "0.0.0.0:0", 1
		cfg.Admin.TokenFile, cfg.Admin.AuditFile = tokenFile, auditFile
	})
	secure := &tls.Config{RootCAs: c.ca.Pool(), ServerName: "127.0.0.1"}
	clientOf := func(token string, opts ...kgo.Opt) *kgo.Client {
		return c.client(append(opts, kgo.DialTLSConfig(secure), kgo.SASL(plain.Auth{User: "any", Pass: token}.AsMechanism()))...)
	}
	wires := map[string]wire{"stranger": {t, tls.Client(c.dial(0), secure)}}
	for name, token := range tokens {
		wires[name] = wire{t, tls.Client(c.dial(0), secure)}
		wires[name].ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		wantCode(t, name, wires[name].ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00any\x00" + token)}).(*kmsg.SASLAuthenticateResponse).ErrorCode, nil)
	}

	must(t, clientOf(tokens["producer"], kgo.AllowAutoTopicCreation()).ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Value: []byte("tea")}).FirstErr())
	if got := c.poll(clientOf(tokens["consumer"], kgo.ConsumeTopics("orders")), 1)[0].Value; string(got) != "tea" {
		t.Errorf("the consumer reads %q", got)
	}
	if err := clientOf("wrong").Ping(c.ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a wrong token gets %v", err)
	}

	c.create("salaries", 1)
	for _, test := range []struct {
		what, allowed string
		code          func(wire) int16
	}{
		{"describe", "admin watcher producer consumer", func(w wire) int16 { return w.metadata("orders", false).ErrorCode }},
		{"describe another", "admin watcher", func(w wire) int16 { return w.metadata("salaries", false).ErrorCode }},
		{"produce", "admin producer", func(w wire) int16 { return w.produce("orders", 0, kafka.Batch(nil, "a")).ErrorCode }},
		{"produce to another", "admin", func(w wire) int16 { return w.produce("salaries", 0, kafka.Batch(nil, "a")).ErrorCode }},
		{"fetch", "admin consumer", func(w wire) int16 { return w.fetch(fetchRequest("orders", 0))[0].ErrorCode }},
		{"fetch another", "admin", func(w wire) int16 { return w.fetch(fetchRequest("salaries", 0))[0].ErrorCode }},
		{"create", "admin", func(w wire) int16 { return w.createTopic("orders-2", 3) }},
		{"alter", "admin", func(w wire) int16 { return w.alter("orders", "segment.ms=5") }},
		{"replace", "admin", func(w wire) int16 { return w.replace("orders") }},
		{"delete", "admin", func(w wire) int16 { return w.deleteTopic("orders-2") }},
	} {
		for name, w := range wires {
			want := kerr.TopicAuthorizationFailed
			if strings.Contains(test.allowed, name) {
				want = nil
			}
			wantCode(t, name+": "+test.what, test.code(w), want)
		}
	}
	checkAdminRoles(c, wires)
	wantCode(t, "a consumer's typo", wires["consumer"].metadata("orders-typo", true).ErrorCode, kerr.UnknownTopicOrPartition)

	// These two requests have begun when their tokens are revoked.
	waiting := fetchRequest("orders", wires["admin"].listOffset("orders", -1).Offset)
	waiting.MaxWaitMillis = 30_000
	unfinished := kafka.Produce("orders", 0, kafka.Batch(nil, "late"))
	frame := kafka.Frames(unfinished)
	wires["consumer"].send(waiting)
	_, err = wires["producer"].Write(frame[:len(frame)-1])
	must(t, err)
	wires["admin"].produce("salaries", 0, kafka.Batch(nil, "a")) // by its end, the server has begun with both

	delete(lines, "consumer")
	delete(lines, "producer")
	writeTokens()
	_, err = wires["producer"].Write(frame[len(frame)-1:])
	must(t, err)
	wantCode(t, "an unfinished request", wires["producer"].produced(unfinished).ErrorCode, kerr.TopicAuthorizationFailed)
	wires["admin"].produce("orders", 0, kafka.Batch(nil, "secret"))
	if got := wires["consumer"].receive(waiting).(*kmsg.FetchResponse).Topics[0].Partitions[0]; got.ErrorCode != kerr.TopicAuthorizationFailed.Code || len(got.RecordBatches) > 0 {
		t.Errorf("a waiting fetch gets the code %d and %q", got.ErrorCode, got.RecordBatches)
	}
	wantCode(t, "a revoked token", wires["consumer"].fetch(fetchRequest("orders", 0))[0].ErrorCode, kerr.TopicAuthorizationFailed)

	for _, want := range []string{`set segment.ms=5`, `"path":"DeleteTopics/orders-3","result":"ok"`, `"path":"Metadata/orders","result":"ok"`, `"path":"DeleteTopics/orders-2","result":"ok"`, `"result":"topic_authorization_failed"`, `"result":"sasl_authentication_failed"`} {
		c.until("the audit stream has "+want, func() bool {
			text, _ := os.ReadFile(auditFile)
			return strings.Contains(string(text), want)
		})
	}
}

func TestVersionsOfTLS(t *testing.T) {
	tokenFile := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(tokenFile, []byte("admin any any\n"), 0o600))
	for setting, allowsTLS12 := range map[string]bool{"": true, "1.3": false} {
		c := startNodes(t, 1, func(cfg *node.Config) {
			cfg.Kafka.Bind, cfg.Kafka.MinTLSVersion = "0.0.0.0:0", setting
			cfg.Admin.Bind, cfg.Admin.TokenFile = "0.0.0.0:0", tokenFile
		})
		connects := func(address string, version uint16, ciphers ...uint16) bool {
			_, port, _ := net.SplitHostPort(address)
			socket, err := tls.Dial("tcp", "127.0.0.1:"+port, &tls.Config{RootCAs: c.ca.Pool(), MinVersion: version, MaxVersion: version, CipherSuites: ciphers})
			return err == nil && socket.Close() == nil
		}
		kafkaPort, adminPort := c.address(0), c.nodes[0].AdminAddress()
		if !connects(kafkaPort, tls.VersionTLS13) || connects(kafkaPort, tls.VersionTLS12) != allowsTLS12 {
			t.Errorf("with the minimum %q, TLS 1.3 must work, and TLS 1.2: %t", setting, allowsTLS12)
		}
		if connects(kafkaPort, tls.VersionTLS11) || connects(kafkaPort, tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA) {
			t.Errorf("with the minimum %q, TLS 1.1 or a cipher with CBC works", setting)
		}
		if !connects(adminPort, tls.VersionTLS13) || connects(adminPort, tls.VersionTLS12) {
			t.Error("the admin API doesn't require TLS 1.3")
		}
	}
}
