package kafka

import (
	"cmp"
	"fmt"
	"net"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
)

const (
	// usageInterval is the time between two looks at what the clients of a node share.
	usageInterval = 2 * time.Second
	// shortLooks is how many of those in a row must find clients waiting for memory. A shorter wait is ordinary back pressure.
	shortLooks = 30
)

// identity is who has signed in on a connection, for the goroutines that don't serve it.
type identity struct{ name, token string }

// user returns the name of the client's token, or its host if it has none.
func (c *conn) user() string {
	if id := c.identity.Load(); id != nil {
		return id.name
	}
	host, _, _ := net.SplitHostPort(c.remote)
	return host
}

// ownedGroups returns a client whose groups remember who has made them, once all nodes can store that.
func (c *call) ownedGroups() *kafkagroups.Client {
	if !c.brokers.view.Load().isUpgraded {
		return c.groups
	}
	return c.groups.For(c.conn.user())
}

// watchUsage keeps the finding about this node's limits current.
func (s *server) watchUsage() {
	watch := usageWatch{server: s, maxConnections: min(maxConnections, filesystem.ShareDescriptors().Connections)}
	var reported actors.Problem
	for sleep(s.ctx, usageInterval) {
		s.markRevoked()
		if p := watch.look(); p != reported {
			reported = p
			p.Cause = string(client.CauseKafkaNodeLimit)
			actors.ReportProblem(s.Node.System(), p)
		}
	}
}

type usageWatch struct {
	*server
	// maxConnections is lower than the constant if the process may open only few files.
	maxConnections int
	// short counts the looks in a row at which clients were waiting for memory.
	short int
}

func (w *usageWatch) look() actors.Problem {
	connections, memory := kafkagroups.Usage{}, kafkagroups.Usage{}
	for _, c := range w.openConns() {
		user := c.user()
		connections[user]++
		memory[user] += int(c.requests.held.Load() + c.answers.held.Load())
	}
	w.short++
	if !w.requests.isContended() && !w.answers.isContended() {
		w.short = 0
	}
	var shortage actors.Problem
	if w.short >= shortLooks {
		shortage = actors.Problem{
			Message: fmt.Sprintf("Kafka's clients keep waiting for the %d bytes of memory for requests and answers", requestsBudget+answersBudget),
			Private: memory.Largest(), NextStep: "add nodes, or let the largest user send or fetch less at once",
		}
	}
	return cmp.Or(
		connections.Problem(w.maxConnections, "connections", "restart the client that leaks them, or revoke its token, which closes them"),
		w.tails.usage().Problem(maxTails, "partitions at whose ends they wait", "add nodes, or let the largest user read fewer partitions; beyond the limit, records arrive later"),
		shortage,
	)
}

// markRevoked lets the sweep close the connections of revoked tokens, even if they send nothing.
func (s *server) markRevoked() {
	isValid := map[string]bool{}
	for _, c := range s.openConns() {
		id := c.identity.Load()
		if id == nil {
			continue
		}
		if _, isKnown := isValid[id.token]; !isKnown {
			_, isValid[id.token] = s.Tokens.Authenticate(id.token)
		}
		if !isValid[id.token] {
			c.strangerSince.CompareAndSwap(0, int64(s.now()))
		}
	}
}

func (ts *tails) usage() kafkagroups.Usage {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	u := kafkagroups.Usage{}
	for _, some := range ts.byKey {
		for _, t := range some {
			u[t.user]++
		}
	}
	return u
}
