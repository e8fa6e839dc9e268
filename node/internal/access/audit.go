package access

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/spool"
)

// Stderr, as the path of an audit file, writes the records to the standard error.
const Stderr = "stderr"

// Record is one line of the audit stream.
type Record struct {
	Time      time.Time `json:"time"`
	Principal string    `json:"principal,omitempty"` // empty if the API needs no token, or the token was wrong
	Role      Role      `json:"role,omitempty"`
	Remote    string    `json:"remote"` // address of the client
	Method    string    `json:"method"`
	Path      string    `json:"path"`   // with the query but not the values that it looks up, at most 1 KiB
	Result    string    `json:"result"` // "ok", or the code of the error
	// Detail is what the path doesn't tell, such as the keys that a transaction changes. At most 64 KiB.
	Detail string `json:"detail,omitempty"`
}

const (
	maxPathBytes   = 1 << 10
	maxDetailBytes = 64 << 10
	// maxRefusals is the number of recorded requests per second that were refused, because anyone can send them.
	maxRefusals = 20
)

// Audit is an append-only stream of records, one JSON object per line. It is safe for concurrent use.
type Audit struct {
	path    string
	log     *zap.Logger
	metrics actors.Metrics
	queue   *spool.Queue

	mu       sync.Mutex
	failing  bool
	second   int64 // of the latest refusals
	refusals int
}

// OpenAudit returns a stream to a file, or to the standard error if path is [Stderr]. The file is opened for each record, so that it can be
// renamed at any time to start a new one.
func OpenAudit(path string, log *zap.Logger, metrics actors.Metrics) (*Audit, error) {
	a := &Audit{path: path, log: log, metrics: metrics, queue: &spool.Queue{}}
	if err := a.append(nil); err != nil {
		return nil, fmt.Errorf("audit file: %w", err)
	}
	a.queue.CountIn(a.lost("slow"))
	return a, nil
}

// WriteRefusal writes the record of a request that was refused before it was handled. Of more than 20 a second, the others are only counted.
func (a *Audit) WriteRefusal(r Record) {
	if a == nil {
		return
	}
	a.mu.Lock()
	if second := r.Time.Unix(); second != a.second {
		a.second, a.refusals = second, 0
	}
	a.refusals++
	skip := a.refusals > maxRefusals
	a.mu.Unlock()
	if skip {
		a.lost("rate").Add(1)
		return
	}
	a.Write(r)
}

// Write writes a record. If that fails, the log says so once, and the lost records are counted. A nil Audit writes nothing.
// It doesn't wait for a file that is slow: up to 8 MiB of records are queued, and further ones are lost.
func (a *Audit) Write(r Record) {
	if a == nil {
		return
	}
	r.Time = r.Time.UTC()
	r.Path = strings.Clone(r.Path[:min(len(r.Path), maxPathBytes)]) // the queue must not keep the rest in memory
	r.Detail = strings.Clone(r.Detail[:min(len(r.Detail), maxDetailBytes)])
	a.queue.Write(len(r.Path)+len(r.Detail), func() { a.write(r) })
}

// Flush waits up to two seconds for the records that are queued.
func (a *Audit) Flush() {
	if a != nil {
		a.queue.Flush()
	}
}

func (a *Audit) write(r Record) {
	line, err := json.Marshal(r)
	if err == nil {
		err = a.append(append(line, '\n'))
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.lost("write").Add(1)
		if !a.failing {
			a.log.Error("audit records are being lost", zap.String("file", a.path), zap.Error(err))
		}
	}
	a.failing = err != nil
}

func (a *Audit) append(line []byte) error {
	var w io.Writer = os.Stderr
	if a.path != Stderr {
		f, err := os.OpenFile(a.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // an error of the write was returned already
		w = f
	}
	_, err := w.Write(line)
	return err
}

func (a *Audit) lost(reason string) actors.Counter {
	return a.metrics.Counter("rivven_admin_audit_lost_total", "Records of the audit stream that were not written, by reason.", "reason", reason)
}
