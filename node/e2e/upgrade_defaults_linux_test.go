//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// TestUpgradeByTheChangelog rolls a cluster of the last release by the steps in CHANGELOG.md. All the time, Kafka's clients
// use tokens, Go's clients use a log, and callers send requests with ids. No client may fail or lose a record. Afterwards
// the topics must have kept their settings, the tokens their limits, and the restore points must contain all records.
func TestUpgradeByTheChangelog(t *testing.T) {
	last := lastRelease()
	await.Long(t)
	u := newOldDefaults(t)
	first, ours := u.members[0], u.programs
	u.programs = last.build(t)
	u.startWithTokens()
	u.createTopics()
	traffic := []*orderTraffic{
		u.startOrders("orders", "billing"),
		u.startOrders("orders-eu", "billing-eu"),
		u.startOrders("orders-grown", "billing-grown"),
		u.startOrders("orders-table", "billing-table"),
	}
	logs, calls := u.startLogLoad(), u.startLoad(2)
	allGoOn := func() {
		for _, one := range traffic {
			one.goesOn()
		}
		logs.goesOn()
		calls.served()
	}
	allGoOn()

	u.command(first, "topics", "update", "orders-clicks", "--set", "log.backup=false")
	u.command(first, "backup", "save", "before-upgrade.backup")
	u.programs = ours
	for _, m := range u.members {
		calls.expectClosedConnections()
		u.stop(m)
		allGoOn()
		u.start(m)
		u.wait(m, 3)
		allGoOn()
	}
	u.healthy(first)
	allGoOn()

	calls.end()
	logs.end()
	for _, log := range logs.logs {
		u.must(log.has(0, log.written.Load()))
	}
	for _, one := range traffic {
		one.end()
	}
	u.checkForms()
	u.checkDoors()
	u.checkPoints(traffic)
	u.noPanics()
}

// oldDefaults is three apps that serve Kafka's clients with tokens, and write encrypted restore points.
type oldDefaults struct {
	*appCluster
	brokers                []string
	tokenFile, points, key string
	tokens                 map[string]string // by name
}

func newOldDefaults(t *testing.T) *oldDefaults {
	u := &oldDefaults{appCluster: newAppCluster(t, 3), points: t.TempDir(), tokens: map[string]string{}}
	u.tokenFile = filepath.Join(u.dir, "tokens")
	u.key = filepath.Join(u.dir, "key")
	return u
}

// offline runs a command that needs no node, and returns its standard output.
func (u *oldDefaults) offline(args ...string) string {
	out, err := stdoutOf(u.programs.node, args...)
	u.must(err)
	return strings.TrimSpace(string(out))
}

func (u *oldDefaults) startWithTokens() {
	for name, flags := range map[string]string{
		"operator": "",
		"shop":     "--produce orders,orders-",
		"billing":  "--consume orders,orders- --groups billing,billing-",
		"audit":    "--consume orders --groups audit",
		"grafana":  "--read-only",
	} {
		args := []string{"access", "create", name, "--file", u.tokenFile}
		u.tokens[name] = u.offline(append(args, strings.Fields(flags)...)...)
	}
	public := u.offline("backup", "keygen", u.key)
	u.enableLogs()
	for i, port := range freeport.Ports(u.t, 3) {
		u.brokers = append(u.brokers, fmt.Sprint("127.0.0.1:", port))
		u.members[i].environment = append(u.members[i].environment,
			"RIVVEN_KAFKA_BIND_ADDRESS="+u.brokers[i], "RIVVEN_LOGS_TOPICS=orders*", "RIVVEN_ADMIN_TOKEN_FILE="+u.tokenFile,
			"RIVVEN_BACKUP_TO="+u.points, "RIVVEN_BACKUP_EVERY=5s", "RIVVEN_BACKUP_ENCRYPT_TO="+public)
	}
	u.t.Setenv("RIVVEN_TOKEN", u.tokens["operator"])
	u.api = u.clientWith(u.tokens["operator"])
	u.start(u.members...)
}

func (u *oldDefaults) kafkaClient(token string, options ...kgo.Opt) *kgo.Client {
	signIn := kgo.SASL(plain.Auth{User: token, Pass: u.tokens[token]}.AsMechanism())
	// Without the context, a member would try for long to leave its group after the nodes have ended.
	client, err := kgo.NewClient(append(options, signIn, kgo.SeedBrokers(u.brokers...), kgo.WithContext(u.t.Context()))...)
	u.must(err)
	u.t.Cleanup(client.Close)
	return client
}

func (u *oldDefaults) createTopics() {
	first := u.members[0]
	u.createLogs(len(u.members), logSettings)
	for _, name := range []string{"orders", "orders-eu", "orders-clicks"} {
		u.command(first, "topics", "create", name)
	}
	u.command(first, "topics", "create", "orders-grown", "--replication-factor", "1")
	u.command(first, "topics", "update", "orders-grown", "--replication-factor", "3")
	u.must(createThroughKafka(u.t.Context(), u.kafkaClient("operator"), "orders-table", 1, "cleanup.policy=compact,delete"))
	u.wait(first, 3)
}

// checkForms requires that the release's topics have kept their settings.
func (u *oldDefaults) checkForms() {
	u.hasLogSettings(lastRelease(), logSettings)
	table, err := u.api.Topic(u.t.Context(), "orders-table")
	u.must(err)
	if table.Settings["log.compact"] != "true" || table.Settings["log.key_hash"] != "murmur2" {
		u.t.Errorf("orders-table has the settings %v", table.Settings)
	}
	grown, err := u.api.Topic(u.t.Context(), "orders-grown")
	u.must(err)
	if grown.MinInSync != 2 {
		u.t.Errorf("orders-grown has the minimum %d, want 2", grown.MinInSync)
	}
}

func (u *oldDefaults) checkDoors() {
	ctx, cancel := context.WithTimeout(u.t.Context(), patience)
	defer cancel()
	err := u.kafkaClient("audit", kgo.ConsumeTopics("orders-eu")).PollFetches(ctx).Err()
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		u.t.Errorf("a token for orders reads orders-eu with the error %v", err)
	}
	if _, err := u.clientWith(u.tokens["grafana"]).GetConfig(ctx, "secret"); !errors.Is(err, client.CodeForbidden) {
		u.t.Errorf("a read-only token reads a key with the error %v", err)
	}
	for _, m := range u.members {
		info, err := os.Stat(filepath.Join(m.dataDir(), "raft.journal"))
		u.must(err)
		if mode := info.Mode().Perm(); mode != 0o600 {
			u.t.Errorf("the journal of node %d has the mode %o", m.id, mode)
		}
	}
}

// checkPoints requires that the series which the release has begun contains all records, except for one topic's.
func (u *oldDefaults) checkPoints(traffic []*orderTraffic) {
	ended := time.Now()
	u.until("a point has all records", patience, func(ctx context.Context) error {
		status, err := u.api.Status(ctx)
		if err != nil {
			return err
		}
		if status.Backup == nil || status.Backup.Logs == nil || status.Backup.Time.Before(ended) {
			return fmt.Errorf("the backups are %+v", status.Backup)
		}
		events := map[string]uint64{}
		for _, topic := range status.Backup.Logs.Topics {
			events[topic.Topic] = topic.Events
		}
		for _, one := range traffic {
			if want := one.acknowledged.Load(); events[one.topic] != want {
				return fmt.Errorf("it has %v, want %d of %s", events, want, one.topic)
			}
		}
		if _, has := events["orders-clicks"]; has || events[logTopic] == 0 {
			return fmt.Errorf("it has %v", events)
		}
		return nil
	})
	u.command(u.members[0], "backup", "verify", u.points, "--identity", u.key)
}

// orderTraffic is a producer that numbers its records, and a group that must get each of them in order.
type orderTraffic struct {
	c     *appCluster
	topic string
	// acknowledged and consumed are the next numbers.
	acknowledged, consumed atomic.Uint64
	stopProducer           func()
}

func (u *oldDefaults) startOrders(topic, group string) *orderTraffic {
	o := &orderTraffic{c: u.appCluster, topic: topic}
	producer := u.kafkaClient("shop", kgo.DefaultProduceTopic(topic))
	consumer := u.kafkaClient("billing", kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group), kgo.AutoCommitInterval(time.Second))
	ctx, stop := context.WithCancel(u.t.Context())
	var producing, consuming sync.WaitGroup
	producing.Go(func() { o.produce(ctx, producer) })
	consuming.Go(func() { o.consume(u.t.Context(), consumer) })
	o.stopProducer = func() {
		stop()
		producing.Wait()
	}
	u.t.Cleanup(consuming.Wait)
	u.t.Cleanup(o.stopProducer)
	return o
}

func (o *orderTraffic) produce(ctx context.Context, producer *kgo.Client) {
	for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
		record := kgo.KeyStringRecord("key", fmt.Sprint(o.acknowledged.Load()))
		if err := producer.ProduceSync(o.c.t.Context(), record).FirstErr(); err != nil {
			o.c.t.Errorf("%s: record %s: %v", o.topic, record.Value, err)
			return
		}
		o.acknowledged.Add(1)
	}
}

// consume allows repeats, because a group gets each record at least once.
func (o *orderTraffic) consume(ctx context.Context, consumer *kgo.Client) {
	for fetches := consumer.PollFetches(ctx); ctx.Err() == nil; fetches = consumer.PollFetches(ctx) {
		fetches.EachError(func(_ string, _ int32, err error) {
			if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) {
				o.c.t.Errorf("%s: the consumer is refused: %v", o.topic, err)
			}
		})
		for _, r := range fetches.Records() {
			number, _ := strconv.ParseUint(string(r.Value), 10, 64)
			if number != uint64(r.Offset) || number > o.consumed.Load() {
				o.c.t.Errorf("%s: offset %d has record %s, want at most %d", o.topic, r.Offset, r.Value, o.consumed.Load())
				return
			}
			o.consumed.Store(max(o.consumed.Load(), number+1))
		}
	}
}

func (o *orderTraffic) goesOn() { o.awaitConsumed(o.acknowledged.Load() + 2) }

func (o *orderTraffic) end() {
	o.stopProducer()
	o.awaitConsumed(o.acknowledged.Load())
}

func (o *orderTraffic) awaitConsumed(want uint64) {
	o.c.t.Helper()
	o.c.until("the group gets the records of "+o.topic, patience, func(context.Context) error {
		if o.c.t.Failed() {
			o.c.t.FailNow()
		}
		if got := o.consumed.Load(); got < want {
			return fmt.Errorf("it has %d, want %d", got, want)
		}
		return nil
	})
}

// clientWith returns a client of all nodes that has a token.
func (c *cluster) clientWith(token string) *client.Client {
	var addresses []string
	for _, m := range c.members {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", m.admin))
	}
	api, err := client.New(client.Config{Addresses: addresses, Token: token, Timeout: 5 * time.Second})
	c.must(err)
	c.t.Cleanup(api.Close)
	return api
}
