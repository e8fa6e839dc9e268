package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const (
	// readGatherTime is the longest that a read waits for the request before it.
	readGatherTime = 2 * time.Millisecond
	// maxGatheredKey keeps the URL of a request within what proxies usually accept, in bytes.
	maxGatheredKey = 128
	// singleReadTime is how long reads are sent one by one after a node has refused several.
	singleReadTime = time.Minute
)

// reads lets linearizable reads of keys that overlap share requests.
type reads struct {
	gatherer[string, coordwire.Read[Error]]
	running atomic.Int64
	refused atomic.Pointer[time.Time] // when a node or a proxy last refused a request for several
}

func (c *Client) read(ctx context.Context, key string) (*ConfigEntry, error) {
	alone := c.reads.running.Add(1) == 1
	defer c.reads.running.Add(-1)
	refused := c.reads.refused.Load()
	// Headers belong to one call, such as those of its trace.
	if alone || c.headers != nil || len(key) > maxGatheredKey || refused != nil && time.Since(*refused) < singleReadTime {
		return c.getConfig(ctx, key, nil)
	}
	result, failure := c.reads.call(ctx, key)
	switch {
	case failure != nil && failure.Status != 0 && failure.Status < http.StatusInternalServerError && failure.Code != CodeBusy:
		c.reads.refused.Store(new(time.Now())) // for example by a node of an older version
		return c.getConfig(ctx, key, nil)
	case failure != nil:
		return nil, failure
	case result.Error != nil:
		result.Error.Status = result.Error.Code.HTTPStatus()
		return nil, result.Error
	}
	return decodeEntry(result.Entry)
}

func (c *Client) readAll(ctx context.Context, keys []string) ([]coordwire.Read[Error], *Error) {
	answer, err := Invoke(ctx, c, Operations.ReadConfigKeys(), nil, url.Values{"keys": keys})
	if err != nil {
		failure, _ := errors.AsType[*Error](err)
		return nil, failure
	}
	return answer.Results, nil
}

func (c *Client) getConfig(ctx context.Context, key string, query url.Values) (*ConfigEntry, error) {
	in, err := Invoke(ctx, c, Operations.GetConfig(), nil, query, key)
	if err != nil {
		return nil, err
	}
	return decodeEntry(*in)
}

func decodeEntry(in coordwire.Entry) (*ConfigEntry, error) {
	entry := new(ConfigEntry)
	if err := entry.set(in); err != nil {
		return nil, &Error{Code: CodeUnreachable, Message: "the answer is none of this API: " + err.Error(), Cause: err}
	}
	return entry, nil
}
