package queuesuite

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit/versus/jobs"
)

// The commands of a server. It answers with an empty line, or with an error.
const (
	// prepare fails until the queue has all its replicas.
	prepare = "prepare"
	// produce takes the first id and the number of jobs, and hold the id of the job that takes jobs.HoldTime.
	produce, hold       = "produce", "hold"
	closeGate, openGate = "close", "open"
)

const jobBytes = 100

type server struct {
	System   string
	Node     node.Config // NATS uses only its id and its directory
	Routes   []string
	Receipts string
	Load     load
}

// A queue is one system's side of a server.
type queue interface {
	prepare(ctx context.Context) error
	// produce returns once the jobs are stored. A job's partition is its id modulo their number.
	produce(ctx context.Context, first, count int) error
}

func contentOf(id int) []byte {
	content := make([]byte, jobBytes)
	binary.BigEndian.PutUint64(content, uint64(id))
	return content
}

// handler is the function of both systems' workers.
type handler struct {
	jobTime  time.Duration
	receipts *os.File
	gate     sync.RWMutex
	heldID   atomic.Int64
}

func (h *handler) isHeld(content []byte) bool {
	return int64(binary.BigEndian.Uint64(content)) == h.heldID.Load()
}

func (h *handler) handle(content []byte) error {
	h.gate.RLock()
	defer h.gate.RUnlock()
	if h.isHeld(content) {
		time.Sleep(jobs.HoldTime)
	}
	time.Sleep(h.jobTime)
	_, err := fmt.Fprintln(h.receipts, binary.BigEndian.Uint64(content), time.Now().UnixNano())
	return err
}

func serve(ctx context.Context, s server) (err error) {
	h := &handler{jobTime: s.Load.JobTime}
	h.heldID.Store(-1)
	if h.receipts, err = os.OpenFile(s.Receipts, os.O_WRONLY|os.O_APPEND, 0); err != nil {
		return err
	}
	start := startRivven
	if s.System == natsSystem {
		start = startNATS
	}
	q, err := start(ctx, s, h)
	if err != nil {
		return err
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); fmt.Println() {
		var command string
		var first, count int
		_, _ = fmt.Sscan(in.Text(), &command, &first, &count) // most commands have no numbers
		var err error
		switch command {
		case prepare:
			err = q.prepare(ctx)
		case produce:
			err = q.produce(ctx, first, count)
		case hold:
			h.heldID.Store(int64(first))
		case closeGate:
			h.gate.Lock()
		case openGate:
			h.gate.Unlock()
		}
		if err != nil {
			fmt.Printf("%.500q", err)
		}
	}
	return nil
}
