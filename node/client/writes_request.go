package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http/httptrace"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

// writeRequest is one POST /v1/write. It belongs to the goroutine that sends it.
type writeRequest struct {
	open      []*sharedWrite // in the order of the body; nil once a write has its outcome
	body      []byte
	connected bool
}

func newWriteRequest(all []*sharedWrite) *writeRequest {
	const begin, end = `{"writes":[`, `]}`
	size := len(begin) + len(end)
	for _, write := range all {
		size += len(write.text) + 1
	}
	body := append(make([]byte, 0, size), begin...)
	for i, write := range all {
		if i > 0 {
			body = append(body, ',')
		}
		body = append(body, write.text...)
	}
	return &writeRequest{open: all, body: append(body, end...)}
}

// claim drops the writes whose callers have given up, and so were told that nothing was sent. The transport calls it
// when it has a connection, before it reads the body. The length is fixed by then, so spaces fill the gap.
func (q *writeRequest) claim(httptrace.GotConnInfo) {
	if q.connected {
		return
	}
	all := len(q.open)
	q.connected, q.open = true, slices.DeleteFunc(q.open, func(w *sharedWrite) bool { return w.claimed.Swap(true) })
	if len(q.open) < all {
		for i := copy(q.body, newWriteRequest(q.open).body); i < len(q.body); i++ {
			q.body[i] = ' '
		}
	}
}

// writeAll sends writes once, and gives each its outcome as soon as that is known. The gatherer's results stay empty.
func (w *writes) writeAll(ctx context.Context, all []*sharedWrite) ([]struct{}, *Error) {
	q := newWriteRequest(all)
	failure := w.post(ctx, q)
	if failure == nil {
		return make([]struct{}, len(all)), nil
	}
	if isLasting(failure.Status) { // for example from a node of an older version behind the same balancer
		w.tried.Store(new(time.Now()))
		w.supported.Store(false)
	}
	refused := failure.Code != CodeUnknownOutcome && isLasting(failure.Status) || failure.Code.isTemporary() && q.connected
	for _, write := range q.open {
		if write != nil {
			outcome := failedWrite(*failure)
			outcome.refused = refused
			write.outcome <- outcome
		}
	}
	return nil, failure
}

// post sends a request. Its error applies to the writes that are still open.
func (w *writes) post(ctx context.Context, q *writeRequest) *Error {
	ctx, cancel := context.WithTimeout(ctx, w.nodes.timeout)
	defer cancel()
	defer w.nodes.release(w.node, w.pool)
	r := callOf(Operations.WriteConfigKeys().Spec, nil).with(json.RawMessage(q.body))
	req, err := w.nodes.newRequest(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: q.claim}), w.nodes.bases[w.node], r, q.body)
	if err != nil {
		return &Error{Code: CodeInvalid, Message: err.Error(), Cause: err}
	}
	res, err := w.pool.Do(req)
	if err != nil {
		return lost(r, q.connected, 0, err)
	}
	defer func() { _ = res.Body.Close() }() // read to its end or given up
	var answer []byte
	if res.StatusCode/100 == 2 {
		err = q.readResults(io.LimitReader(res.Body, maxAnswerBytes))
	} else if answer, err = readAnswer(res); err == nil {
		return r.classifyError(res, answer, nil)
	}
	if err != nil {
		return lost(r, true, res.StatusCode, fmt.Errorf("%s %s: reading the answer: %w", r.method, req.URL, err))
	}
	return nil
}

var errForeignResults = errors.New("it is none of this API")

// readResults decodes coordwire.WriteResults while they arrive.
func (q *writeRequest) readResults(answer io.Reader) error {
	d := json.NewDecoder(answer)
	for _, want := range []json.Token{json.Delim('{'), "results", json.Delim('[')} {
		if got, err := d.Token(); err != nil {
			return err
		} else if got != want {
			return errForeignResults
		}
	}
	for range q.open {
		result := coordwire.WriteResult[Error]{Index: -1}
		if err := d.Decode(&result); err != nil {
			return err
		}
		if result.Index < 0 || result.Index >= len(q.open) || q.open[result.Index] == nil {
			return errForeignResults
		}
		if failure := result.Error; failure != nil {
			failure.Status = failure.Code.HTTPStatus()
			if failure.Code == CodeTimeout {
				failure.Code = CodeUnknownOutcome
			}
		}
		q.open[result.Index].outcome <- writeOutcome{WriteResult: result}
		q.open[result.Index] = nil
	}
	_, _ = io.Copy(io.Discard, answer) // so that the connection is used again
	return nil
}
