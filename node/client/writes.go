package client

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const (
	// minOverlap is how many writes must be running before they share requests. Fewer rarely begin at the same moment.
	minOverlap = 4
	// maxSharing is how many writes may be in shared requests at once. A burst arrives more densely that way, so more of
	// them would reach the node's limit of 256 requests sooner than single ones do.
	maxSharing = 96
	// maxSharedWrite is the size of the largest write that shares a request: its key and its JSON, in bytes.
	maxSharedWrite = 2 << 10
	// singleWriteTime is how long writes are sent one by one after an address has refused a shared request.
	singleWriteTime = time.Minute
)

// writeField is the name of a field of coordwire.Write.
type writeField string

const (
	putField    writeField = "put"
	deleteField writeField = "delete"
	txnField    writeField = "txn"
)

// shareable describes a call as a part of a shared request. It is zero for calls that can't share one.
type shareable struct {
	field    writeField
	key      string
	deletion coordwire.Deletion
}

func (c *Client) putConfig(ctx context.Context, key string, value []byte, revision *uint64) (*ConfigChanged, error) {
	r := prepare(Operations.PutConfig(), nil, nil, key)
	r.body = coordwire.ConfigWrite{Value: coordwire.EncodeValue(value), Revision: revision} // the JSON of a ConfigWrite, in one pass
	r.shared = shareable{field: putField, key: key}
	return r.send(ctx, c)
}

func (c *Client) deleteConfig(ctx context.Context, key string, revision *uint64) (*ConfigChanged, error) {
	r := prepare(Operations.DeleteConfig(), nil, nil, key)
	if revision != nil {
		r.query = url.Values{"revision": {decimal(*revision)}}
	}
	r.shared = shareable{field: deleteField, key: key, deletion: coordwire.Deletion{Revision: revision}}
	return r.send(ctx, c)
}

// writes lets the overlapping writes to one address share requests. It replaces only the exchange with the node,
// so each write keeps its own time limit, and decides by its own result whether it goes on to the next node.
type writes struct {
	gatherer[*sharedWrite, struct{}]
	nodes *nodes
	node  int // the index of the address
	pool  *pool
	slots writeSlots

	running   atomic.Int64
	sharing   atomic.Int64              // the running writes that share a request
	supported atomic.Bool               // the address has answered a probe, and has refused no shared request since
	tried     atomic.Pointer[time.Time] // the time of the last probe or refusal
}

// sharedWrite is a write that waits for a shared request, or for its result.
type sharedWrite struct {
	text []byte // the JSON of a coordwire.Write
	// claimed is set by the request before it sends the write, or by the caller when it gives up. Whoever comes
	// first decides whether the write is sent.
	claimed atomic.Bool
	outcome chan writeOutcome // has room for the one outcome
}

type writeOutcome struct {
	coordwire.WriteResult[Error]
	refused bool // too many share requests, or the whole request was refused without effect, so the write is to be sent alone
}

// exchange is like [nodes.exchange], but a write waits for a slot, and shares a request if it can.
func (w *writes) exchange(ctx context.Context, r call, body []byte, out any) (connected bool, _ *Error) {
	if r.shared.field != "" {
		if failure := w.slots.take(ctx); failure != nil {
			return false, failure
		}
		defer w.slots.release()
	}
	if w.mayShare(ctx, r.shared, body) {
		running := w.running.Add(1)
		defer w.running.Add(-1)
		if running >= minOverlap && w.probe(ctx) {
			switch got := w.share(ctx, r, body); {
			case got.refused:
			case got.Error != nil:
				return got.Error.Code != CodeUnreachable, got.Error
			default:
				got.store(r.shared.key, out)
				return true, nil
			}
		}
	}
	return w.nodes.exchange(ctx, w.pool, w.nodes.bases[w.node], r, body, out)
}

func (w *writes) mayShare(ctx context.Context, s shareable, body []byte) bool {
	if s.field == "" || len(s.key)+len(body) > maxSharedWrite || s.key == "" && s.field != txnField || !utf8.ValidString(s.key) {
		return false
	}
	// Headers and traces belong to one call.
	return w.nodes.headers == nil && callctx.BaggageOf(ctx) == "" && httptrace.ContextClientTrace(ctx) == nil && ctx.Err() == nil
}

// probe reports whether the address is known to take shared requests. If not, it finds that out in the background,
// with a request that has no writes. A real one won't do, because a proxy's refusal may leave its outcome unknown.
func (w *writes) probe(ctx context.Context) bool {
	if w.supported.Load() {
		return true
	}
	if last := w.tried.Load(); (last == nil || time.Since(*last) >= singleWriteTime) && w.tried.CompareAndSwap(last, new(time.Now())) {
		go func() { w.supported.Store(w.post(context.WithoutCancel(ctx), newWriteRequest(nil)) == nil) }()
	}
	return false
}

func (w *writes) share(ctx context.Context, r call, body []byte) writeOutcome {
	defer w.sharing.Add(-1)
	if w.sharing.Add(1) > maxSharing {
		return writeOutcome{refused: true}
	}
	write := &sharedWrite{text: r.shared.encode(ctx, body), outcome: make(chan writeOutcome, 1)}
	request, _ := w.join(ctx, write)
	select {
	case got := <-write.outcome:
		return got
	case <-ctx.Done():
	}
	sent := write.claimed.Swap(true)
	w.giveUp(ctx, request)
	target := w.nodes.bases[w.node].String() + r.path
	return failedWrite(*lost(r, sent, 0, &url.Error{Op: r.method, URL: target, Err: context.Cause(ctx)}))
}

// encode returns a coordwire.Write. It copies the body, which the JSON package would parse again.
func (s shareable) encode(ctx context.Context, body []byte) []byte {
	if s.field == deleteField {
		body, _ = json.Marshal(s.deletion) // it has only a number
	}
	key, _ := json.Marshal(s.key)
	deadline, _ := ctx.Deadline() // every attempt has one
	millis := min(max(time.Until(deadline).Milliseconds(), 0)+1, math.MaxUint32)
	return fmt.Appendf(nil, `{"key":%s,"timeout_ms":%d,"%s":%s}`, key, millis, s.field, body)
}

func failedWrite(failure Error) writeOutcome {
	return writeOutcome{WriteResult: coordwire.WriteResult[Error]{Error: &failure}}
}

// store sets the answer that the write's own route would have given.
func (o writeOutcome) store(key string, out any) {
	switch out := out.(type) {
	case *ConfigChanged:
		*out = ConfigChanged{Key: key, Revision: o.Revision}
	case *coordwire.TxnResult:
		*out = coordwire.TxnResult{Revision: o.Revision, Deleted: o.Deleted}
	}
}
