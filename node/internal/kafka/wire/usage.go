package wire

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
)

// shortageChecks is how many checks in a row must find clients waiting for memory. A shorter wait is ordinary back pressure.
const shortageChecks = 30

// A UsageWatch tells operators when the node's clients come near a limit that they share, and who uses the most.
// Only one goroutine may use it.
type UsageWatch struct {
	server *Server
	// shortChecks counts the checks in a row at which clients were waiting for memory.
	shortChecks int
}

// NewUsageWatch returns a watch that has seen no shortage yet.
func NewUsageWatch(s *Server) *UsageWatch {
	return &UsageWatch{server: s}
}

// Check returns the findings about connections and about memory. Each is zero if all is well.
func (w *UsageWatch) Check() (crowding, shortage actors.Problem) {
	connections, memory := kafkagroups.Usage{}, kafkagroups.Usage{}
	for _, c := range w.server.OpenConns() {
		user := c.user()
		connections[user]++
		memory[user] += int(c.requests.Held.Load() + c.answers.Held.Load())
	}
	w.shortChecks++
	if !w.server.Requests.IsContended() && !w.server.Answers.IsContended() {
		w.shortChecks = 0
	}
	if w.shortChecks >= shortageChecks {
		shortage = actors.Problem{
			Message: fmt.Sprintf("Kafka's clients keep waiting for the %d bytes of memory for requests and answers", budget.Requests+budget.Answers),
			Private: memory.Largest(), NextStep: "add nodes, or let the largest user send or fetch less at once",
		}
	}
	const nextStep = "restart the client that leaks them, or revoke its token, which closes them; " +
		"if they are all needed, see kafka.max_connections"
	return connections.Problem(w.server.MaxConnections, "connections", nextStep), shortage
}
