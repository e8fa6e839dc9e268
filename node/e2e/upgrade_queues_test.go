//go:build long

package e2e

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

const jobsTopic = "jobs"

// upgradedQueues is a topic of TestUpgrade, which gets a job at each step. This version's app has a queue for it.
type upgradedQueues struct {
	c       *appCluster
	brokers []string // one for each member
	jobs    []string
}

func (c *appCluster) enableQueues() *upgradedQueues {
	u := &upgradedQueues{c: c}
	for _, m := range c.members {
		address := freeport.Address(c.t)
		u.brokers = append(u.brokers, address)
		m.environment = append(m.environment, "APP_QUEUE_OF="+jobsTopic)
		m.moreYAML += fmt.Sprintf("  kafka:\n    bind_address: %q\n  logs:\n    dir: jobs\n    topics: %s\n", address, jobsTopic)
	}
	return u
}

func (u *upgradedQueues) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(u.brokers...), kgo.MetadataMinAge(500*time.Millisecond))...)
	u.c.must(err)
	return client
}

func (u *upgradedQueues) start() {
	u.c.must(writeTopic(u.c.t.Context(), u.c, item{jobsTopic, 1}))
	u.add()
}

func (u *upgradedQueues) add() {
	producer, job := u.client(), fmt.Sprint("job-", len(u.jobs))
	defer producer.Close()
	ctx, cancel := context.WithTimeout(u.c.t.Context(), patience)
	defer cancel()
	u.c.must(producer.ProduceSync(ctx, &kgo.Record{Topic: jobsTopic, Value: []byte(job)}).FirstErr())
	u.jobs = append(u.jobs, job)
}

// wait requires that no job has run, and that a restarted node offers no share groups.
func (u *upgradedQueues) wait(m *member, isUpgraded bool) {
	u.c.t.Helper()
	u.add()
	u.eachJobHasRun(0)
	offered := u.ask(m, &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys
	if slices.ContainsFunc(offered, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.ShareGroupHeartbeat.Int16() }) {
		u.c.t.Errorf("node %d offers share groups before all nodes have them", m.id)
	}
	if !isUpgraded {
		return
	}
	join := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "workers", MemberID: "ann", SubscribedTopicNames: []string{jobsTopic}}
	refusal := u.ask(m, join).(*kmsg.ShareGroupHeartbeatResponse)
	if refusal.ErrorCode != kerr.UnsupportedVersion.Code || !strings.Contains(*refusal.ErrorMessage, "once all nodes are upgraded") {
		u.c.t.Errorf("node %d answers a share group's heartbeat with %+v", m.id, refusal)
	}
}

// work requires that the queue and a share group get all jobs.
func (u *upgradedQueues) work() {
	u.c.t.Helper()
	u.add()
	u.eachJobHasRun(1)
	worker := u.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics(jobsTopic))
	defer worker.Close()
	ctx, cancel := context.WithTimeout(u.c.t.Context(), patience)
	defer cancel()
	for missing := slices.Clone(u.jobs); len(missing) > 0; {
		fetched := worker.PollFetches(ctx)
		if ctx.Err() != nil {
			u.c.t.Fatalf("the share group doesn't get %q: %v", missing, fetched.Err())
		}
		for _, r := range fetched.Records() {
			missing = slices.DeleteFunc(missing, func(job string) bool { return job == string(r.Value) })
		}
	}
}

func (u *upgradedQueues) eachJobHasRun(want int64) {
	u.c.t.Helper()
	for _, job := range u.jobs {
		u.c.until(fmt.Sprint(job, " has run ", want, " times"), patience, func(ctx context.Context) error {
			return item{job, want}.is(u.c.call(ctx, "counter", job, 0, 0))
		})
	}
}

// ask also sends a request that the node doesn't offer, which no client would.
func (u *upgradedQueues) ask(m *member, request kmsg.Request) kmsg.Response {
	socket, err := net.Dial("tcp", u.brokers[m.id-1])
	u.c.must(err)
	defer socket.Close()
	u.c.must(socket.SetDeadline(time.Now().Add(patience)))
	_, err = socket.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1))
	u.c.must(err)
	var header struct{ Size, Correlation uint32 }
	u.c.must(binary.Read(socket, binary.BigEndian, &header))
	body, err := io.ReadAll(io.LimitReader(socket, int64(header.Size-4)))
	u.c.must(err)
	if request.IsFlexible() { // the header ends with its number of tagged fields
		body = body[1:]
	}
	answer := request.ResponseKind()
	u.c.must(answer.ReadFrom(body))
	return answer
}
