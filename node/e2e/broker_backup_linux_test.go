//go:build long

package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// TestBrokerOfTheManualGetsItsEventsBack runs three brokers with the manual's file and a destination for backups, and
// follows the manual after the loss of all their disks. No setting mentions the events, and all must be back.
func TestBrokerOfTheManualGetsItsEventsBack(t *testing.T) {
	inNamespaceWith(t, nodeFolder, func(n *network) {
		const events = 1000
		b := newManualBrokers(n)
		first := b.members[0]
		for _, m := range b.members {
			b.run(m)
		}
		b.wait(first, 3)
		b.command(first, "topics", "create", "orders", "--partitions", "4")
		want := b.write(events)
		written := time.Now()
		b.until("there is a point from after the writes", patience, func(ctx context.Context) error {
			status, err := b.api.Status(ctx)
			if err == nil && (status.Backup == nil || status.Backup.Time.Before(written)) {
				return fmt.Errorf("the backups are %+v", status.Backup)
			}
			return err
		})

		for _, m := range b.members {
			m.kill()
		}
		for _, m := range b.members {
			m.wipe()
		}
		b.command(first, "backup", "verify", b.points)
		b.command(first, "backup", "restore", b.points, "--config", first.config)
		for _, m := range b.members {
			b.run(m)
		}
		b.until("the cluster goes on without later events", patience, func(ctx context.Context) error {
			out, _ := b.try(first, "topics", "elect", "--all", "--accept-loss") // it fails until all nodes have answered
			if _, err := b.try(first, "wait", "--nodes", "3", "--timeout", "3s"); err != nil {
				return errors.New(string(out))
			}
			return nil
		})
		if got := b.read(events); !slices.Equal(got, want) {
			t.Errorf("%d of %d events are back, or they differ", len(got), events)
		}
		b.noPanics()
	})
}

// manualBrokers have the file of "Switch it on". Only its paths and addresses are replaced, because they share a machine.
type manualBrokers struct {
	*network
	points, token string
}

func newManualBrokers(n *network) *manualBrokers {
	t := n.t.(*testing.T)
	b := &manualBrokers{network: n, points: t.TempDir()}
	n.programs = programs{node: n.programs.app}
	tokens := filepath.Join(n.dir, "tokens")
	token, err := stdoutOf(n.programs.node, "access", "create", "operator", "--file", tokens)
	n.must(err)
	b.token = strings.TrimSpace(string(token))
	t.Setenv("RIVVEN_TOKEN", b.token)
	n.api = n.clientWith(b.token)

	blocks := blocksOf(t, filepath.Join(repositoryRoot(t), "docs", "operate", "kafka.md"))
	file := blocks[slices.IndexFunc(blocks, func(block readmeBlock) bool { return block.saveAs == "node.yaml" })].text
	for _, m := range n.members {
		own := strings.NewReplacer(
			"node_id: 1", fmt.Sprint("node_id: ", m.id),
			`advertise_address: "node1:9093"`, fmt.Sprintf("advertise_address: %q", m.address()),
			"node1:9093", n.members[0].address(),
			"node2:9093", n.members[1].address(),
			"node3:9093", n.members[2].address(),
			"/var/lib/rivven", m.dataDir(),
			"/etc/rivven/tokens", tokens,
			":9092", fmt.Sprintf(":%d9092", m.id),
			":9095", fmt.Sprintf(":%d9095", m.id))
		// The test can't wait five minutes for a point.
		destination := fmt.Sprintf("  backup: {to: %q, every: 3s}\n", b.points)
		writeFile(t, m.config, []byte(own.Replace(file)+destination))
	}
	return b
}

func (b *manualBrokers) run(m *member) {
	ports := []string{
		"RIVVEN_BIND_ADDRESS=" + m.address(),
		fmt.Sprint("RIVVEN_GOSSIP_BIND_PORT=", m.gossip),
		fmt.Sprint("RIVVEN_ADMIN_BIND_ADDRESS=127.0.0.1:", m.admin),
	}
	m.runProgram(b.programs.node, ports, "run", "--config", m.config)
}

func (b *manualBrokers) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers("127.0.0.1:19092"),
		kgo.DialTLSConfig(&tls.Config{RootCAs: b.ca.Pool()}),
		kgo.SASL(plain.Auth{User: "operator", Pass: b.token}.AsMechanism()))...)
	b.must(err)
	return client
}

func placeOf(r *kgo.Record) string {
	return fmt.Sprintf("%d/%d %s=%s", r.Partition, r.Offset, r.Key, r.Value)
}

// write returns the records with their places, sorted.
func (b *manualBrokers) write(count int) (written []string) {
	producer := b.client(kgo.DefaultProduceTopic("orders"))
	defer producer.Close()
	var records []*kgo.Record
	for i := range count {
		records = append(records, kgo.KeyStringRecord(fmt.Sprint("customer", i%50), fmt.Sprint("order", i)))
	}
	b.must(producer.ProduceSync(b.t.Context(), records...).FirstErr())
	for _, r := range records {
		written = append(written, placeOf(r))
	}
	return slices.Sorted(slices.Values(written))
}

// read returns what it has got once it has so many records, or has run out of patience.
func (b *manualBrokers) read(count int) (read []string) {
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	consumer := b.client(kgo.ConsumeTopics("orders"))
	defer consumer.Close()
	for len(read) < count && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read = append(read, placeOf(r)) })
	}
	return slices.Sorted(slices.Values(read))
}
