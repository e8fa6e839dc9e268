//go:build long

package kafka_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// teams is a cluster in which each node has its own copy of the tokens "operator" and "greedy".
type teams struct {
	*cluster
	tokens, lines map[string]string
	admin         *client.Client
}

func startTeams(t *testing.T) *teams {
	c := &teams{tokens: map[string]string{}, lines: map[string]string{}}
	for _, name := range []string{"operator", "greedy"} {
		c.tokens[name], c.lines[name] = access.NewToken(access.Principal{Name: name, Role: access.Admin})
	}
	lines := []string{c.lines["operator"], c.lines["greedy"]}
	c.cluster = startCluster(t, func(cfg *node.Config) {
		cfg.Admin.TokenFile = filepath.Join(t.TempDir(), "tokens")
		cfg.Kafka.MaxConnections = 4096
		slices.Reverse(lines) // their order makes no difference
		must(t, os.WriteFile(cfg.Admin.TokenFile, []byte(strings.Join(lines, "\n")), 0o600))
	})
	var err error
	c.admin, err = client.New(client.Config{Addresses: []string{c.nodes[1].AdminAddress()}, Token: c.tokens["operator"]})
	must(t, err)
	t.Cleanup(c.admin.Close)
	c.awaitHealth()
	return c
}

func (c *teams) dialAs(name string) wire {
	w := c.dial(0)
	wantCode(c.t, name, w.ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + c.tokens[name])}).(*kmsg.SASLAuthenticateResponse).ErrorCode, nil)
	return w
}

func (c *teams) revokeGreedy(nodes ...int) {
	for _, i := range nodes {
		must(c.t, os.WriteFile(c.configs[i].Admin.TokenFile, []byte(c.lines["operator"]), 0o600))
	}
}

func (c *teams) awaitStatus(what string, holds func(*client.Status) bool) {
	c.t.Helper()
	c.until(what, func() bool {
		status, err := c.admin.Status(c.ctx)
		return err == nil && holds(status)
	})
}

func (c *teams) awaitHealth() {
	c.t.Helper()
	c.awaitStatus("the cluster is healthy", func(s *client.Status) bool { return len(s.Diagnosis.Findings) == 0 })
}

func (c *teams) awaitFinding(cause client.Cause, text string) {
	c.t.Helper()
	c.awaitStatus(fmt.Sprint(cause, " says ", text), func(s *client.Status) bool {
		return slices.ContainsFunc(s.Diagnosis.Findings, func(f client.Finding) bool { return f.Cause == cause && strings.Contains(f.Message, text) })
	})
}

func TestLeakedConnectionsAreNamedAndEndWithTheirToken(t *testing.T) {
	await.Long(t)
	t.Parallel()
	c := startTeams(t)
	for range 3300 {
		c.dialAs("greedy")
	}
	c.dialAs("operator")
	c.awaitFinding(client.CauseKafkaNodeLimit, `3301 connections, and the limit is 4096 ("greedy" has 3300`)
	c.revokeGreedy(1, 2)
	c.awaitFinding(client.CauseTokensDiffer, "node 1 differ from those of nodes 2")
	c.revokeGreedy(0)
	c.awaitHealth()
}

func TestOwnerOfTooManyGroupsIsNamed(t *testing.T) {
	await.Long(t)
	t.Parallel()
	const count, workers = 5000, 50
	c := startTeams(t)
	commit := func(w wire, group string) (code int16) {
		r := &kmsg.OffsetCommitRequest{Version: 7, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "ready", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}}}
		for code = kerr.NotCoordinator.Code; code == kerr.NotCoordinator.Code; {
			code = w.ask(r).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		}
		return code
	}
	var all sync.WaitGroup
	for first := range workers {
		w := c.dialAs("greedy")
		all.Go(func() {
			for i := first; i < count; i += workers {
				wantCode(t, "a new group", commit(w, fmt.Sprint("job-", i)), nil)
			}
		})
	}
	all.Wait()
	greedy := c.dialAs("greedy")
	wantCode(t, "one too many", commit(greedy, "job-next"), kerr.PolicyViolation)
	c.awaitFinding(client.CauseKafkaGroupsLimit, `groups, and the limit is 5000 ("greedy" has`)
	if g, err := c.admin.KafkaGroup(c.ctx, "job-7"); err != nil || g.Owner != "greedy" {
		t.Errorf("the group is %+v, error %v", g, err)
	}
	for i := range count/5 + 2 {
		must(t, c.admin.DeleteKafkaGroup(c.ctx, fmt.Sprint("job-", i)))
	}
	c.awaitHealth()
	wantCode(t, "the next attempt", commit(greedy, "job-next"), nil)
}

func TestStatusTellsOfUnknownLagsAndMissingSpares(t *testing.T) {
	t.Parallel()
	c := startTeams(t)
	must(t, c.nodes[0].Topics().Create(c.ctx, "orders", topic.Config{Partitions: 2, ReplicationFactor: 2}))
	wantCode(t, "produce", c.dialAs("greedy").produce("orders", 0, kafka.Batch(nil, make([]string, 800)...)).ErrorCode, nil)
	c.poll(c.client(kgo.SASL(plain.Auth{User: "any", Pass: c.tokens["greedy"]}.AsMechanism()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit()), 1)
	list, err := c.admin.KafkaGroups(c.ctx)
	must(t, err)
	one, err := c.admin.KafkaGroup(c.ctx, "billing")
	must(t, err)
	for _, g := range []client.KafkaGroup{list.Groups[0], *one} { // nothing can be waiting in the empty partition
		if g.Unknown != 1 || g.Uncommitted != 1 || g.Owner != "greedy" {
			t.Errorf("with 800 records and no commit, the group is %+v", g)
		}
	}
	if err := c.admin.DeleteKafkaGroup(c.ctx, "billing"); !errors.Is(err, client.CodeRefused) {
		t.Errorf("deleting a group with a member gives %v", err)
	}

	c.awaitStatus("a note names the topic, and the verdict stays", func(s *client.Status) bool {
		return len(s.Diagnosis.Findings) == 0 && len(s.Notes) == 1 && strings.Contains(s.Notes[0].NextStep, "update orders --replication-factor 3")
	})
	must(t, c.nodes[0].Topics().Update(c.ctx, "orders", topic.Update{ReplicationFactor: 3}))
	c.awaitStatus("the remedy ends the note", func(s *client.Status) bool { return len(s.Notes) == 0 })
}
