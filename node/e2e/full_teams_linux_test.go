//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// sharedDisks is a cluster with small disks, an admin, and two teams whose names are also their tokens and topics.
type sharedDisks struct {
	*network
	brokers []string
}

func startSharedDisks(n *network) *sharedDisks {
	s := &sharedDisks{network: n}
	n.programs = programs{node: n.programs.app}
	n.mountDataDisks(400)
	tokens := filepath.Join(n.dir, "tokens")
	writeFile(n.t, tokens, []byte("admin root root\n"+
		"kafka:produce=noisy*;consume=noisy*;groups=noisy noisy noisy\nkafka:produce=quiet quiet quiet\n"))
	for _, m := range n.members {
		address := fmt.Sprint("127.0.0.1:", 9090+m.id)
		m.environment = []string{"RIVVEN_KAFKA_BIND_ADDRESS=" + address, "RIVVEN_ADMIN_TOKEN_FILE=" + tokens}
		s.brokers = append(s.brokers, address)
	}
	n.start(n.members...)
	n.api = s.httpOf("root")
	compacted := client.TopicSettings{"log.records": "true", "log.compact": "true"}
	for name, settings := range map[string]client.TopicSettings{"noisy": nil, "quiet": nil, "noisy-table": compacted} {
		n.until("create "+name, patience, func(ctx context.Context) error {
			topic := client.CreateTopic{Name: name, Partitions: 1, ReplicationFactor: 3}
			_, err := n.api.CreateTopicWith(ctx, topic, client.TopicOptions{Settings: &settings})
			return err
		})
	}
	return s
}

func (s *sharedDisks) httpOf(token string) *client.Client {
	c, err := client.New(client.Config{Addresses: []string{fmt.Sprint("127.0.0.1:", s.members[0].admin)}, Token: token})
	s.must(err)
	s.t.Cleanup(c.Close)
	return c
}

// producerOf gives a record up after a few refusals.
func (s *sharedDisks) producerOf(team string) func(topic string, value []byte) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.brokers...), kgo.SASL(plain.Auth{User: team, Pass: team}.AsMechanism()),
		kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(5*time.Second), kgo.ProducerLinger(0))
	s.must(err)
	s.t.Cleanup(c.Close)
	return func(topic string, value []byte) error {
		return c.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Key: []byte("key"), Value: value}).FirstErr()
	}
}

func TestANoisyTeamLeavesRoomForAQuietOne(t *testing.T) {
	inNamespaceWith(t, nodeFolder, func(n *network) {
		s := startSharedDisks(n)
		noisy, quiet := s.producerOf("noisy"), s.producerOf("quiet")
		value := make([]byte, 500_000)
		rand.Read(value)
		write := func(team, topic string, r client.NewRecord) error {
			r.Key = new("key")
			_, err := s.httpOf(team).WriteRecords(t.Context(), topic, client.RecordWrite{Records: []client.NewRecord{r}})
			return err
		}
		large := client.NewRecord{KeyValue: client.KeyValue{ValueBase64: value}}

		written := 0
		for ; noisy("noisy", value) == nil; written += len(value) {
		}
		t.Logf("the noisy team has written %d MB", written/1e6)
		if written < 200e6 {
			t.Fatalf("the noisy team is stopped after %d MB on disks of 400 MiB", written/1e6)
		}
		for i := range 10 {
			if err := errors.Join(quiet("quiet", value), write("quiet", "quiet", large)); err != nil {
				t.Fatalf("the quiet team's megabyte %d: %v", i+1, err)
			}
		}
		if err := write("noisy", "noisy", large); !strings.Contains(fmt.Sprint(err), "the disks are nearly full") {
			t.Errorf("the noisy team's write over HTTP: %v", err)
		}
		s.must(noisy("noisy-table", nil))
		s.must(write("noisy", "noisy-table", client.NewRecord{Tombstone: true}))

		_, err := s.api.TrimLog(t.Context(), "noisy", 0, client.TrimLog{All: true})
		s.must(err)
		s.until("the noisy team goes on", patience, func(context.Context) error { return noisy("noisy", value) })
		s.noPanics()
	})
}
