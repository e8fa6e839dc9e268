package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backoff"
)

const (
	// streamIdleTimeout is how long a node may send nothing, not even a heartbeat, before the connection counts as lost.
	streamIdleTimeout = 45 * time.Second
	maxFrameBytes     = 1 << 20 // more than the largest configuration value needs
)

var reconnects = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// subscription is a request for server-sent events.
type subscription struct {
	path        string
	query       url.Values
	after       string // position of the last frame
	recorded    bool   // the stream ends after what has already happened
	interrupted func(error)
}

var errStreamEnded = errors.New("the node ended the stream")

// follow returns the data of a stream, and continues it after an interruption. Errors before the first connection are returned.
func follow[T any](ctx context.Context, c *Client, s subscription) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		s := s // each iteration begins at the same position
		var none T
		pause := reconnects.Min
		for connected := false; ; {
			wanted := true
			opened, err := c.readStream(ctx, &s, func(data []byte) error {
				var value T
				if err := json.Unmarshal(data, &value); err != nil {
					return &Error{Code: CodeInvalid, Message: fmt.Sprintf("%s: the stream is none of this API: %v", s.path, err), Cause: err}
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
			final := errors.As(err, &failure) && !failure.Code.isTemporary() && failure.Status < http.StatusInternalServerError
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
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return
			}
			pause = reconnects.After(pause)
		}
	}
}

// readStream connects to the first node that answers and calls receive for each frame with data. opened reports whether a node
// answered. It returns nil at the regular end of a stream of recorded events.
func (n *nodes) readStream(ctx context.Context, s *subscription, receive func([]byte) error) (opened bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	res, err := n.openStream(ctx, s)
	if err != nil {
		return false, err
	}
	defer func() { _ = res.Body.Close() }() // the stream is given up
	idle := time.AfterFunc(streamIdleTimeout, cancel)
	defer idle.Stop()
	lines := bufio.NewScanner(res.Body)
	lines.Buffer(nil, maxFrameBytes)
	var frame eventFrame
	for lines.Scan() {
		idle.Reset(streamIdleTimeout)
		if !frame.add(lines.Bytes()) {
			continue
		}
		if len(frame.data) > 0 {
			if err := receive(frame.data); err != nil {
				return true, err
			}
		}
		if frame.id != "" {
			s.after = frame.id
		}
		frame = eventFrame{}
	}
	switch err := lines.Err(); {
	case err != nil:
		return true, &Error{Code: CodeUnreachable, Message: fmt.Sprintf("%s: the stream was cut: %v", res.Request.URL, err), Cause: err}
	case s.recorded:
		return true, nil
	}
	return true, &Error{Code: CodeUnreachable, Message: fmt.Sprintf("%s: %v", res.Request.URL, errStreamEnded), Cause: errStreamEnded}
}

// openStream sends the request to one node after the other, beginning with the one that answered last.
func (n *nodes) openStream(ctx context.Context, s *subscription) (*http.Response, error) {
	r := call{method: http.MethodGet, path: s.path, query: maps.Clone(s.query)}
	if s.after != "" {
		r.query.Set("after", s.after)
	}
	if s.recorded {
		r.query.Set("follow", "false")
	}
	var last error
	first := n.preferred.Load()
	for i := range int64(len(n.bases)) {
		index := (first + i) % int64(len(n.bases))
		req, err := n.newRequest(ctx, n.bases[index], r, nil)
		if err != nil {
			return nil, err
		}
		res, err := n.http.Do(req)
		if err != nil {
			last = lost(r, false, 0, err)
			continue
		}
		if res.StatusCode == http.StatusOK {
			n.preferred.Store(index)
			return res, nil
		}
		answer, err := readAnswer(res.Body)
		err = errors.Join(err, res.Body.Close())
		if err != nil {
			last = lost(r, true, res.StatusCode, err)
			continue
		}
		failure := r.classifyError(res, answer, nil)
		if !failure.Code.isTemporary() && failure.Status < http.StatusInternalServerError {
			return nil, failure
		}
		last = failure
	}
	return nil, last
}

// eventFrame is a block of a stream of server-sent events.
type eventFrame struct {
	id   string
	data []byte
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
	case "data":
		if len(f.data) > 0 {
			f.data = append(f.data, '\n')
		}
		f.data = append(f.data, value...)
	}
	return false
}
