package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

const (
	// streamIdleTimeout is how long a node may send nothing, not even a heartbeat, before the connection counts as lost.
	streamIdleTimeout = 45 * time.Second
	maxFrameBytes     = maxAnswerBytes // the JSON of an event may be many times its size
)

var reconnects = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// subscription is a request for server-sent events.
type subscription struct {
	path        string
	query       url.Values
	after       string // position of the last frame
	recorded    bool   // the stream ends after what has already happened
	kind        string // whose events it has, if any; only some nodes may run it
	advanced    func(position string)
	interrupted func(error)
}

// isFinal reports whether connecting again is useless after an error.
func (s *subscription) isFinal(failure *Error) bool {
	unwritable := s.kind != "" && failure.Code == CodeInternal // every node would fail on the same event
	return unwritable || !failure.Code.isTemporary() && failure.Status < http.StatusInternalServerError
}

// framed is a value that keeps the id of its frame.
type framed interface{ setFrameID(id string) }

var errStreamEnded = errors.New("the node ended the stream")

// follow returns the data of a stream, and continues it after an interruption. Errors before the first connection are returned.
func follow[T any](ctx context.Context, c *Client, op operation.Of[none, *T], s subscription, path ...string) iter.Seq2[T, error] {
	_, s.path = op.Spec.Target(path...)
	return func(yield func(T, error) bool) {
		s := s // each iteration begins at the same position
		var none T
		pause := reconnects.Min
		for connected := false; ; {
			wanted := true
			opened, err := c.readStream(ctx, &s, func(frame eventFrame) error {
				var value T
				if err := json.Unmarshal(frame.data, &value); err != nil {
					return &Error{Code: CodeInvalid, Message: fmt.Sprintf("%s: the stream is none of this API: %v", s.path, err), Cause: err}
				}
				if v, ok := any(&value).(framed); ok {
					v.setFrameID(frame.id)
				}
				if wanted = yield(value, nil); !wanted {
					return errStreamEnded
				}
				return nil
			})
			if !wanted || ctx.Err() != nil || err == nil {
				return
			}
			var failure *Error
			final := errors.As(err, &failure) && s.isFinal(failure)
			if final || !opened && !connected {
				yield(none, err)
				return
			}
			if opened {
				connected, pause = true, reconnects.Min
			}
			if s.interrupted != nil {
				s.interrupted(err)
			}
			if !realtime.Sleep(ctx, pause) {
				return
			}
			pause = reconnects.After(pause)
		}
	}
}

// readStream connects to the first node that answers and calls receive for each frame with data. opened reports whether a node
// answered. It returns nil at the regular end of a stream of recorded events.
func (n *nodes) readStream(ctx context.Context, s *subscription, receive func(eventFrame) error) (opened bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	res, node, err := n.openStream(ctx, s)
	if err != nil {
		return false, err
	}
	defer func() { _ = res.Body.Close() }() // the stream is given up
	idle := time.AfterFunc(streamIdleTimeout, func() {
		n.leave(node)
		cancel()
	})
	defer idle.Stop()
	lines := bufio.NewScanner(res.Body)
	lines.Buffer(nil, maxFrameBytes)
	var frame eventFrame
	for lines.Scan() {
		idle.Reset(streamIdleTimeout)
		if !frame.add(lines.Bytes()) {
			continue
		}
		switch {
		case frame.event == "end":
			n.leave(node)
			return true, frame.reasonOfEnd()
		case len(frame.data) > 0:
			if err := receive(frame); err != nil {
				return true, err
			}
		case s.advanced != nil && frame.id != "":
			s.advanced(frame.id)
		case s.kind != "" && frame.id == "" && frame.comment != "" && len(n.bases) > 1: // a heartbeat
			left := n.leaveIfCutOff(ctx, node, s.kind)
			if left {
				return true, &Error{Code: CodeUnavailable, Message: fmt.Sprintf("the node at %s can't reach the kind", res.Request.URL.Host)}
			}
		}
		if frame.id != "" {
			s.after = frame.id
		}
		frame = eventFrame{}
	}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return true, &Error{Code: CodeTooLarge, Message: fmt.Sprintf("%s: a frame has more than %d bytes", res.Request.URL, maxFrameBytes), Cause: err}
	case err != nil:
		return true, &Error{Code: CodeUnreachable, Message: fmt.Sprintf("%s: the stream was cut: %v", res.Request.URL, err), Cause: err}
	case s.recorded:
		return true, nil
	}
	return true, &Error{Code: CodeUnreachable, Message: fmt.Sprintf("%s: %v", res.Request.URL, errStreamEnded), Cause: errStreamEnded}
}

// open sends a read whose answer is too long for memory. After a success the caller closes its body.
func (n *nodes) open(ctx context.Context, through *http.Client, node int, r call) (_ *http.Response, failure *Error) {
	hadTime := ctx.Err() == nil
	defer func() {
		if hadTime && failure != nil && failure.blamesNode() && !isCancelled(ctx) {
			n.leave(node)
		}
	}()
	req, err := n.newRequest(ctx, n.bases[node], r, nil)
	if err != nil {
		return nil, &Error{Code: CodeInvalid, Message: err.Error(), Cause: err}
	}
	res, err := through.Do(req)
	if err != nil {
		return nil, lost(r, false, 0, err)
	}
	if res.StatusCode == http.StatusOK {
		return res, nil
	}
	answer, err := readAnswer(res)
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return nil, lost(r, true, res.StatusCode, err)
	}
	foreign := &Error{Code: CodeInvalid, Message: fmt.Sprintf("%s answered %s, which is none of this API", req.URL, res.Status), Status: res.StatusCode}
	return nil, cmp.Or(r.classifyError(res, answer, nil), foreign)
}

// openStream sends the request to one node after the other, beginning with the one that answered last. It also
// returns the index of the node.
func (n *nodes) openStream(ctx context.Context, s *subscription) (*http.Response, int, error) {
	r := call{method: http.MethodGet, path: s.path, query: maps.Clone(s.query)}
	if s.after != "" {
		r.query.Set("after", s.after)
	}
	if s.recorded {
		r.query.Set("follow", "false")
	}
	var last error
	first := int(n.preferred.Load())
	for i := range n.bases {
		index := (first + i) % len(n.bases)
		switch res, failure := n.open(ctx, n.http, index, r); {
		case failure == nil:
			n.settle(first, index)
			return res, index, nil
		case s.kind != "" && failure.Code == CodeNotFound: // another node may run the kind
			if last == nil {
				last = failure
			}
		case s.isFinal(failure):
			return nil, 0, failure
		default:
			last = failure
		}
	}
	return nil, 0, last
}

// eventFrame is a block of a stream of server-sent events.
type eventFrame struct {
	id, event, comment string
	data               []byte
}

// reasonOfEnd returns the error in the last frame of a stream. The streams of the cluster give it as a comment,
// because older clients would take data for an event.
func (f *eventFrame) reasonOfEnd() *Error {
	failure := &Error{}
	if json.Unmarshal(f.data, failure) != nil || failure.Code == "" {
		return &Error{Code: CodeUnavailable, Message: cmp.Or(f.comment, errStreamEnded.Error())}
	}
	return failure
}

// add takes a line and returns true if it ends the frame.
func (f *eventFrame) add(line []byte) bool {
	line = bytes.TrimSuffix(line, []byte("\r"))
	if len(line) == 0 {
		return true
	}
	name, value, _ := bytes.Cut(line, []byte(":"))
	value = bytes.TrimPrefix(value, []byte(" "))
	switch string(name) {
	case "id":
		f.id = string(value)
	case "event":
		f.event = string(value)
	case "":
		f.comment = string(value)
	case "data":
		if len(f.data) > 0 {
			f.data = append(f.data, '\n')
		}
		f.data = append(f.data, value...)
	}
	return false
}
