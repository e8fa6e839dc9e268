// Package admin creates, changes, describes and deletes topics for Kafka's tools, and sets users' rates.
package admin

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// A change is committed before it is answered, even if the client doesn't want to wait.
	minAdminTimeout, maxAdminTimeout = 5 * time.Second, time.Minute
	// alterTimeout is for the requests that name no timeout. Java's client waits for 30 seconds.
	alterTimeout = 25 * time.Second
	// adminEntryBytes is the size of a topic's entry in an answer, with a short error but without its name and settings.
	adminEntryBytes = 64
)

var (
	errAssignment = errcode.Refuse(kerr.InvalidReplicaAssignment, `the cluster places replicas itself: move them afterwards with "rivven-node topics reassign"`)
	errRepeated   = errcode.Refuse(kerr.InvalidRequest, "the request names this topic twice")
)

// Handlers answers the requests about topics, their settings and their disks.
type Handlers struct {
	Node     kafkalink.Node
	Brokers  *cluster.Brokers
	Topics   *cluster.Topics
	Logs     *topiclog.Client
	Groups   *kafkagroups.Client
	Meters   *meters.Meters
	Tokens   *access.Tokens
	SetRates kafkalink.RateSetter
	// IsOwnTopic is the field of kafkalink.Host.
	IsOwnTopic func(topic string) bool
	// Changes has ChangesAtOnce turns.
	Changes *fairshare.Turns
}

func adminContext(c *wire.Call, timeoutMillis int32) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.Ctx, min(max(time.Duration(timeoutMillis)*time.Millisecond, minAdminTimeout), maxAdminTimeout))
}

// changeTopic checks the role, makes a change to a topic, and audits it unless the client only wanted it checked.
func changeTopic(c *wire.Call, name, detail string, onlyCheck bool, do func() error) error {
	if !c.Principal.Role.MayManage(name) {
		return c.Forbid(kerr.TopicAuthorizationFailed, name)
	}
	err := do()
	if !onlyCheck && !errors.Is(err, kerr.TopicAuthorizationFailed) { // forbid has audited that
		c.Audit(name, errcode.Of(err, kerr.RequestTimedOut), detail)
	}
	return err
}

// withoutRepeats returns the first entry with each key, and a function that refuses an entry whose key came several
// times. Kafka follows none of those, because they may contradict each other.
func withoutRepeats[Entry any](entries []Entry, keyOf func(Entry) string) (distinct []Entry, checkOnce func(Entry) error) {
	counts := map[string]int{}
	for _, e := range entries {
		key := keyOf(e)
		counts[key]++
		if counts[key] == 1 {
			distinct = append(distinct, e)
		}
	}
	return distinct, func(e Entry) error {
		if counts[keyOf(e)] > 1 {
			return errRepeated
		}
		return nil
	}
}
