//go:build long && unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

const (
	logBackupsPage  = "operate/log-backups.md"
	restorePage     = "operate/restore.md"
	backupRulesPage = "reference/backup-rules.md"

	tieredStoragePage = "operate/tiered-storage.md"
)

// savedOrders is the app in internal/orders, with restore points in an S3 store.
type savedOrders struct {
	*savedBank
	brokers []string
	placed  atomic.Int64
	// read has the orders that the Kafka group has got, in any life of the cluster.
	read sync.Map
}

// TestLogsComeBack follows the manual through the loss of all disks, once with a point and once with a file, and through
// the deletion of a topic.
func TestLogsComeBack(t *testing.T) {
	useStore(t)
	o := &savedOrders{savedBank: &savedBank{example: newExampleOf(t, mustBuild(t, "node/e2e/internal/orders"))}}
	o.to = "s3://backups/shop?region=us-east-1&endpoint=" + startStore(o.cluster, &o.down, &o.archived)
	public := strings.TrimSpace(o.offline("backup", "keygen", "backup.key"))
	for i, port := range freeport.Ports(t, 3) {
		o.brokers = append(o.brokers, fmt.Sprint("127.0.0.1:", port))
		o.members[i].environment = []string{"RIVVEN_BACKUP_TO=" + o.to, "RIVVEN_BACKUP_EVERY=3s", "RIVVEN_BACKUP_ENCRYPT_TO=" + public, "RIVVEN_KAFKA_BIND_ADDRESS=" + o.brokers[i]}
		o.run(o.members[i])
	}
	first := o.members[0]
	o.wait(first, 3)
	o.command(first, "topics", "create", "orders", "--partitions", "4", "--set", "log.records=true")
	o.command(first, "topics", "create", "clicks", "--partitions", "1")
	o.follow(logBackupsPage, "topics update")

	var point string
	saved := o.destroyUnderLoad(func() { point = o.awaitWholePoint() })
	o.follow(logBackupsPage, "backup verify", o.to, point)
	if out, err := exec.Command(mustProgram(t), "backup", "restore", o.to, "--identity", filepath.Join(o.dir, "backup.key"), "--config", first.config).CombinedOutput(); err == nil || !strings.Contains(string(out), "use the app's program") {
		t.Fatalf("the stock program doesn't know the folder, but says: %v\n%s", err, out)
	}
	o.follow(restorePage, "backup.key --config node1.yaml", o.to+" --at 2026-12-26T09:00:00Z", point)
	o.startRestored(saved)

	saved = o.destroyUnderLoad(func() { o.command(first, "backup", "save", "monday.backup", "--compress") })
	o.follow(backupRulesPage, "--without-logs", "monday.backup", "monday.backup --identity backup.key")
	o.startRestored(saved)

	o.undoDeletion()
	o.noPanics()
}

// follow runs a block of the manual, with some of its words replaced.
func (o *savedOrders) follow(page, text string, replacements ...string) {
	o.t.Helper()
	block := blockWith(o.t.(*testing.T), page, text).text
	block = strings.NewReplacer("s3://backups/shop", o.to, "node1.yaml", o.members[0].config, "node2.yaml", o.members[1].config).Replace(block)
	for line := range strings.Lines(strings.NewReplacer(replacements...).Replace(block)) {
		out, err := o.try(o.members[0], strings.Fields(line)[1:]...)
		o.t.Logf("%s%s", line, out)
		o.must(err)
	}
}

// awaitWholePoint returns the arguments that name a new point without short logs.
func (o *savedOrders) awaitWholePoint() (arguments string) {
	now, api := time.Now(), o.members[0].client()
	o.until("a point has the logs", patience, func(ctx context.Context) error {
		s, err := api.Status(ctx)
		if err != nil || s.Backup == nil || !s.Backup.Time.After(now) || s.Backup.Logs == nil || s.Backup.Logs.Topics[0].Short > 0 {
			return fmt.Errorf("the status is %+v: %w", s, err)
		}
		if logs := o.members[0].metric(ctx, `rivven_backup_logs{topic="orders"}`); logs != 4 {
			return fmt.Errorf("the metric counts %v logs", logs)
		}
		arguments = fmt.Sprint(o.to, " --cluster ", s.ClusterID, " --point ", s.Backup.Point)
		return nil
	})
	return arguments
}

// consume runs a member of the group. It commits only what it has noted.
func (o *savedOrders) consume(onError func(error)) (stop func()) {
	reader, err := kgo.NewClient(kgo.SeedBrokers(o.brokers...), kgo.ConsumerGroup("audit"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.SessionTimeout(6*time.Second), kgo.RebalanceTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second), kgo.RetryTimeout(time.Second))
	o.must(err)
	ctx, cancel := context.WithCancel(o.t.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx.Err() == nil {
			fetches := reader.PollFetches(ctx)
			fetches.EachError(func(_ string, _ int32, err error) { onError(err) })
			fetches.EachRecord(func(r *kgo.Record) { o.read.Store(string(r.Value), true) })
			_ = reader.CommitUncommittedOffsets(ctx) // the group then reads them again
		}
	})
	return func() {
		cancel()
		polling.Wait()
		reader.Close()
	}
}

func (o *savedOrders) place() (order string, _ error) {
	order = fmt.Sprint("order-", o.placed.Add(1))
	return order, o.send(http.MethodPost, "/orders/"+order, order, "", &struct{}{})
}

func (o *savedOrders) placeMany(count int) (orders []string) {
	for range count {
		order, err := o.place()
		o.must(err)
		orders = append(orders, order)
	}
	return orders
}

// destroyUnderLoad saves the cluster while it takes orders, and wipes it some orders later. It returns orders that the backup must contain.
func (o *savedOrders) destroyUnderLoad(save func()) (saved []string) {
	stop := o.consume(func(error) {})
	saved = o.placeMany(100)
	o.hasAll(saved)
	var isOver atomic.Bool
	var load sync.WaitGroup
	for range 4 {
		load.Go(func() {
			for !isOver.Load() && o.t.Context().Err() == nil {
				o.place()
			}
		})
	}
	saved = append(saved, o.placeMany(50)...)
	save()
	o.placeMany(50)
	isOver.Store(true)
	load.Wait()
	stop()
	for _, m := range o.members {
		m.kill()
		m.wipe()
	}
	return saved
}

// startRestored places further orders before the group returns. A group that was ahead of its log would skip those.
func (o *savedOrders) startRestored(saved []string) {
	for _, m := range o.members {
		o.run(m)
	}
	o.until("all nodes have reported their copies", patience, func(context.Context) error {
		if out, err := o.try(o.members[0], "topics", "elect", "--all", "--accept-loss", "--dry-run"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	o.follow(restorePage, "topics elect")
	o.wait(o.members[0], 3)
	saved = append(saved, o.placeMany(100)...)
	defer o.consume(func(error) {})()
	o.hasAll(saved)
}

// hasAll waits until some orders exist, and until each order that exists is in the log once, counted once, and read by the group.
func (o *savedOrders) hasAll(orders []string) {
	o.t.Helper()
	var counts map[string]int
	o.until("each order is counted once, and read", patience, func(context.Context) error {
		counts = nil
		err := o.send(http.MethodGet, "/counts", "", "", &counts)
		for _, order := range orders {
			if _, exists := counts[order]; !exists {
				return fmt.Errorf("%s is missing: %w", order, err)
			}
		}
		for order, times := range counts {
			if _, isRead := o.read.Load(order); times != 1 || !isRead {
				return fmt.Errorf("%s is counted %d times; the group has read it: %t", order, times, isRead)
			}
		}
		return err
	})
	o.logHas(slices.Collect(maps.Keys(counts)))
	o.t.Logf("%d orders have their events", len(counts))
}

func (o *savedOrders) logHas(orders []string) {
	o.t.Helper()
	reader, err := kgo.NewClient(kgo.SeedBrokers(o.brokers...), kgo.ConsumeTopics("orders"))
	o.must(err)
	defer reader.Close()
	stored := map[string]int{}
	o.until("the log has each order once", patience, func(ctx context.Context) error {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { stored[string(r.Value)]++ })
		if i := slices.IndexFunc(orders, func(order string) bool { return stored[order] != 1 }); i >= 0 {
			return fmt.Errorf("it has %s %d times", orders[i], stored[orders[i]])
		}
		return nil
	})
}

// undoDeletion leaves the consumer and the group past the end of the log. Both must stop, even once it has grown past them,
// and was restored a second time.
func (o *savedOrders) undoDeletion() {
	first, stop := o.members[0], o.consume(func(error) {})
	saved := o.placeMany(20)
	o.hasAll(saved)
	point := o.awaitWholePoint()
	o.hasAll(o.placeMany(40))
	stop()
	o.deleteAndAdopt(point)
	later := o.placeMany(200)
	o.logHas(slices.Concat(saved, later))
	o.deleteAndAdopt(o.awaitWholePoint())

	var isRefused atomic.Bool
	stop = o.consume(func(err error) { isRefused.Store(isRefused.Load() || errors.Is(err, kerr.PolicyViolation)) })
	o.until("the consumer and the group have stopped", patience, func(context.Context) error {
		counter, _ := o.try(first, "consumers", "describe", "counter")
		group, _ := o.try(first, "consumers", "describe", "audit")
		if status, _ := o.try(first, "status"); !strings.Contains(string(status), "1 Kafka group past the end") {
			return fmt.Errorf("the status is\n%s", status)
		}
		if !isRefused.Load() || !strings.Contains(string(counter), "gone on differently") || !strings.Contains(string(group), "has lost events") {
			return fmt.Errorf("the client is refused: %t\n%s\n%s", isRefused.Load(), counter, group)
		}
		return nil
	})
	stop()
	o.until("the group is reset", patience, func(context.Context) error {
		if out, err := o.try(first, "consumers", "reset", "audit", "--to", "start"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	defer o.consume(func(error) {})()
	o.until("the group reads the new orders", patience, func(context.Context) error {
		for _, order := range later {
			if _, isRead := o.read.Load(order); !isRead {
				return fmt.Errorf("it lacks %s", order)
			}
		}
		return nil
	})
}

func (o *savedOrders) deleteAndAdopt(point string) {
	first := o.members[0]
	deleted, err := first.client().Topic(o.t.Context(), "orders")
	o.must(err)
	o.must(first.client().DeleteTopic(o.t.Context(), "orders"))
	o.awaitPoint(first)
	o.awaitPoint(first)
	first.stop()
	o.follow(restorePage, "--only-logs orders --config", o.to+" --at 2026-12-26T09:00:00Z", point)
	o.run(first)
	o.ready(first)
	o.follow(restorePage, "topics create", "--adopt ID", "--adopt "+deleted.ID)
}
