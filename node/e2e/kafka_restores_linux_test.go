//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// write stores the values "NAME-0" and so on.
func (k recordedKafka) write(name string, count int) {
	var records []*kgo.Record
	for i := range count {
		records = append(records, &kgo.Record{Topic: recordedKafkaTopic, Value: fmt.Appendf(nil, "%s-%d", name, i)})
	}
	k.must(k.client(kgo.AllowAutoTopicCreation()).ProduceSync(k.t.Context(), records...).FirstErr())
}

func (k recordedKafka) createSaved(more ...string) {
	k.command(k.members[0], append([]string{"topics", "create", recordedKafkaTopic, "--partitions", "1"}, more...)...)
}

func (k recordedKafka) saveBackup() string {
	backup := filepath.Join(k.t.TempDir(), "backup")
	k.command(k.members[0], "backup", "save", backup)
	return backup
}

// undoDeletion follows the manual's recipe.
func (k recordedKafka) undoDeletion(backup, topicID string) {
	first := k.members[0]
	k.stop(first)
	k.command(first, "backup", "restore", backup, "--only-logs", recordedKafkaTopic, "--config", first.config)
	k.startAndWait(first)
	k.until("the deletion is undone", patience, func(context.Context) error {
		if out, err := k.try(first, "topics", "create", recordedKafkaTopic, "--partitions", "1", "--adopt", topicID); err != nil {
			return errors.New(string(out))
		}
		return nil
	})
	k.wait(first, 3)
}

func TestConsumersThatRunAcrossARestoreSkipNothing(t *testing.T) {
	needKcat(t)
	t.Parallel()
	k := newStockKafka(t, 3)
	k.startAndWait(k.members...)
	k.createSaved()
	seen := map[string]*output{"franz-go": {}, "kcat": {}}
	consumer := k.client(kgo.ConsumerGroup("franz-go"), kgo.ConsumeTopics(recordedKafkaTopic), kgo.AutoCommitInterval(time.Second), kgo.SessionTimeout(5*time.Minute),
		kgo.RequestRetries(1000), kgo.RetryTimeout(5*time.Minute), kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	defer consumer.Close() // while it can still leave its group
	go func() {
		for fetches := consumer.PollFetches(context.Background()); !fetches.IsClientClosed(); fetches = consumer.PollFetches(context.Background()) {
			fetches.EachRecord(func(r *kgo.Record) { fmt.Fprintf(seen["franz-go"], "%s\n", r.Value) })
		}
	}()
	k.command(k.members[0], "consumers", "reset", "kcat", "--topic", recordedKafkaTopic, "--to", "start")
	kcat := exec.CommandContext(t.Context(), "kcat", "-b", k.address, "-E", "-u", "-q", "-X", "session.timeout.ms=300000", "-G", "kcat", recordedKafkaTopic)
	kcat.Stdout = seen["kcat"]
	k.must(kcat.Start())
	t.Cleanup(func() { kcat.Wait() })
	awaitAll := func(name string, count int) {
		for group, out := range seen {
			k.until(group+" gets and commits "+name, patience, func(ctx context.Context) error {
				if got := slices.Compact(slices.Sorted(slices.Values(out.lines(name + "-")))); len(got) < count {
					return fmt.Errorf("it has %d of %d records", len(got), count)
				}
				g, err := k.api.KafkaGroup(ctx, group)
				if err == nil && (g.Lag > 0 || g.Unknown > 0) {
					return fmt.Errorf("the group is %+v", g)
				}
				return err
			})
		}
	}
	k.write("saved", 100)
	awaitAll("saved", 100)
	backup := k.saveBackup()
	k.write("lost", 86)
	awaitAll("lost", 86)

	// The consumers get to the log only when it has grown past their positions.
	consumer.PauseFetchTopics(recordedKafkaTopic)
	k.must(kcat.Process.Signal(syscall.SIGSTOP))
	k.wipeAll()
	k.restoreAll(backup)
	k.write("new", 1755)
	consumer.ResumeFetchTopics(recordedKafkaTopic)
	k.must(kcat.Process.Signal(syscall.SIGCONT))
	awaitAll("new", 1755)
}

func TestGroupStopsIfAnotherTopicHasTakenItsOffsets(t *testing.T) {
	t.Parallel()
	k := newStockKafka(t, 3)
	first := k.members[0]
	k.startAndWait(k.members...)
	k.createSaved()
	k.command(first, "consumers", "reset", "earlier", "--topic", recordedKafkaTopic, "--to", "start")
	k.command(first, "topics", "delete", recordedKafkaTopic, "--accept-loss")
	k.createSaved()
	k.write("unread", 400)
	k.commit(0)
	original, err := k.api.Topic(t.Context(), recordedKafkaTopic)
	k.must(err)
	backup := k.saveBackup()
	k.command(first, "topics", "delete", recordedKafkaTopic, "--accept-loss")
	k.createSaved()
	k.write("stray", 3)
	k.commit(3)
	k.command(first, "topics", "delete", recordedKafkaTopic, "--accept-loss")

	k.undoDeletion(backup, original.ID)
	for group, want := range map[string]error{recordedGroup: kerr.PolicyViolation, "earlier": nil} { // that one has never read this topic
		request := kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: recordedKafkaTopic, Partitions: []int32{0}}}}
		answer, err := request.RequestWith(t.Context(), k.groupClient())
		k.must(err)
		g, err := k.api.KafkaGroup(t.Context(), group)
		k.must(err)
		if !errors.Is(kerr.ErrorForCode(answer.ErrorCode), want) || strings.Contains(g.Stopped, recordedKafkaTopic+"/0") != (want != nil) {
			t.Fatalf("a consumer of %s is told %+v, and an operator %q", group, answer, g.Stopped)
		}
	}
	k.command(first, "consumers", "reset", recordedGroup, "--topic", recordedKafkaTopic, "--to", "start")
	if g, err := k.api.KafkaGroup(t.Context(), recordedGroup); err != nil || g.Lag != 400 || g.Stopped != "" {
		t.Errorf("after the reset the group is %+v, error %v", g, err)
	}
}

// joinAlone makes a member that needs no heartbeats, and returns the commits that it can send.
func (k recordedKafka) joinAlone(group string) (commit func(offset int64) error) {
	client := k.groupClient()
	join := kmsg.JoinGroupRequest{
		Group: group, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000, ProtocolType: "any", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}},
	}
	var generation int32
	k.until("the member joins", patience, func(ctx context.Context) error {
		joined, err := join.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		join.MemberID, generation = joined.MemberID, joined.Generation
		return kerr.ErrorForCode(joined.ErrorCode)
	})
	sync := kmsg.SyncGroupRequest{Group: group, MemberID: join.MemberID, Generation: generation, ProtocolType: new("any"), Protocol: new("any")}
	synced, err := sync.RequestWith(k.t.Context(), client)
	k.must(err)
	k.must(kerr.ErrorForCode(synced.ErrorCode))
	return func(offset int64) (outcome error) {
		request := plainCommit(offset)
		request.Group, request.MemberID, request.Generation = group, join.MemberID, generation
		request.Topics[0].Topic = recordedKafkaTopic
		k.until("the commit gets a final answer", patience, func(ctx context.Context) error {
			answer, err := request.RequestWith(ctx, client)
			if err != nil {
				return err
			}
			outcome = kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
			if kerr.IsRetriable(outcome) {
				return outcome
			}
			return nil
		})
		return outcome
	}
}

// Such members never ask for their offsets again, so only their commits can be checked.
func TestMemberThatRunsAcrossAnUndoneDeletionHidesNoSkip(t *testing.T) {
	t.Parallel()
	k := newStockKafka(t, 3)
	k.startAndWait(k.members...)
	k.createSaved()
	k.write("saved", 100)
	original, err := k.api.Topic(t.Context(), recordedKafkaTopic)
	k.must(err)
	backup := k.saveBackup()
	k.write("lost", 86)
	ahead, lagging := k.joinAlone("ahead"), k.joinAlone("lagging")
	k.must(ahead(186))
	k.must(lagging(100))
	k.command(k.members[0], "topics", "delete", recordedKafkaTopic, "--accept-loss")
	k.undoDeletion(backup, original.ID)
	k.write("new", 400)

	for _, offset := range []int64{300, 500} {
		k.must(lagging(offset))
		if err := ahead(offset); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("the member has skipped 86 records, and its commit of %d gives %v", offset, err)
		}
	}
	if g, err := k.api.KafkaGroup(t.Context(), "ahead"); err != nil || !strings.Contains(g.Stopped, recordedKafkaTopic+"/0 at 100") {
		t.Errorf("the group is %+v, error %v", g, err)
	}
}

func TestNewTopicsGetTheDefaults(t *testing.T) {
	t.Parallel()
	k := newStockKafka(t, 3)
	first := k.members[0]
	for _, m := range k.members {
		m.moreYAML += "    create_partitions: 1\n  logs:\n    defaults:\n      log.backup: true\n      log.max_age: 7d\n"
	}
	k.startAndWait(k.members...)
	k.write("order", 200)
	for name, setting := range map[string]string{"own": "log.max_age=1h", "unlimited": "log.max_age=-1", "compacted": "log.compact=true", "scratch": "log.backup=false"} {
		k.command(first, "topics", "create", name, "--partitions", "1", "--set", setting)
	}
	forEver := kmsg.CreateTopicsRequestTopic{Topic: "for-ever", NumPartitions: 1, ReplicationFactor: -1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("-1")}}}
	_, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{forEver}}).RequestWith(t.Context(), k.client())
	k.must(err)
	want := map[string]string{recordedKafkaTopic: "true 7d", "own": "true 1h", "unlimited": "true ", "compacted": "true ", "scratch": "false 7d", "for-ever": "true "}
	got := map[string]string{}
	for name := range want {
		topic, err := k.api.Topic(t.Context(), name)
		k.must(err)
		got[name] = topic.Settings["log.backup"] + " " + topic.Settings["log.max_age"]
	}
	if !maps.Equal(got, want) {
		t.Errorf("the topics have %q, want %q", got, want)
	}
}

func TestDefaultBackupsBringAllEventsBack(t *testing.T) {
	t.Parallel()
	const events = 1000
	k, points := newStockKafka(t, 3), t.TempDir()
	for _, m := range k.members {
		m.moreYAML += "    create_partitions: 1\n"
		m.environment = []string{"RIVVEN_BACKUP_TO=" + points, "RIVVEN_BACKUP_EVERY=3s"}
	}
	k.startAndWait(k.members...)
	k.write("order", events)
	k.commit(150)
	file := k.saveBackup()
	k.awaitNextPoint() // it may have begun before the last write
	k.awaitNextPoint()
	for _, backup := range []string{points, file} {
		k.wipeAll()
		k.restoreAll(backup)
		k.hasCommit(150)
		if end := k.offsetAt(-1); end != events {
			t.Errorf("%d of %d records are back from %s", end, events, backup)
		}
	}
}
