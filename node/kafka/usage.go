package kafka

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
)

// shortLooks is how many checks in a row must find clients waiting for memory. A shorter wait is ordinary back pressure.
const shortLooks = 30

type usageWatch struct {
	server *wireServer
	// maxConnections is lower than the constant if the process may open only few files.
	maxConnections int
	// short counts the looks in a row at which clients were waiting for memory.
	short int
}

// newUsageWatch returns a watch that has seen no shortage yet.
func newUsageWatch(s *wireServer) *usageWatch {
	return &usageWatch{server: s, maxConnections: min(maxConnections, filesystem.ShareDescriptors().Connections)}
}

// look returns the findings about connections and about memory. Each is zero if all is well.
func (w *usageWatch) look() (crowding, shortage actors.Problem) {
	connections, memory := kafkagroups.Usage{}, kafkagroups.Usage{}
	for _, c := range w.server.openConns() {
		user := c.user()
		connections[user]++
		memory[user] += int(c.requests.held.Load() + c.answers.held.Load())
	}
	w.short++
	if !w.server.requests.isContended() && !w.server.answers.isContended() {
		w.short = 0
	}
	if w.short >= shortLooks {
		shortage = actors.Problem{
			Message: fmt.Sprintf("Kafka's clients keep waiting for the %d bytes of memory for requests and answers", requestsBudget+answersBudget),
			Private: memory.Largest(), NextStep: "add nodes, or let the largest user send or fetch less at once",
		}
	}
	return connections.Problem(w.maxConnections, "connections", "restart the client that leaks them, or revoke its token, which closes them"), shortage
}
