package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const (
	defaultTimeout = 15 * time.Second // longer than the time limit of ten seconds in the node
	maxAnswerBytes = 64 << 20
	// maxIdleConnections for each node is as many as it serves requests at a time. With fewer than
	// there are callers, some open a connection for each request.
	maxIdleConnections = 256
	// idleTimeout is shorter than that of the node, so that it closes no connection under a write.
	idleTimeout = 50 * time.Second
)

// Config contains the addresses and credentials of a cluster.
type Config struct {
	// Addresses are the admin addresses of one or more nodes, as "host:port" or as a URL. Required.
	Addresses []string
	// TLS selects https for addresses without a scheme.
	TLS *tls.Config
	// Token is the bearer token. It is sent without TLS only to this machine. Without one, the client proves to a node
	// on this machine that it runs as the same user.
	Token string
	// TokenSource replaces Token for a token that expires, such as one of an OAuth issuer. It is called for each
	// request, also concurrently, so it should keep a token until that nears its end.
	TokenSource func(ctx context.Context) (string, error)
	// Timeout limits one request to one node. Default 15 s.
	Timeout time.Duration
	// AddHeaders, if set, is called for each request. The nodes continue the trace that the header traceparent names. With OpenTelemetry:
	//
	//	otel.GetTextMapPropagator().Inject(ctx, propagation.HeaderCarrier(header))
	AddHeaders func(ctx context.Context, header http.Header)
}

// Client sends requests to the admin API of a cluster's nodes. It is safe for concurrent use.
type Client struct {
	nodes
	keepAlives gatherer[renewal, int64]
	reads      reads
}

// nodes sends requests to the nodes of a cluster.
type nodes struct {
	bases     []*url.URL
	token     func(context.Context) (string, error)
	timeout   time.Duration
	headers   func(context.Context, http.Header)
	http      *http.Client           // for streams: the header of an answer must come in time
	pools     []atomic.Pointer[pool] // for all else, by address
	transport *http.Transport
	preferred atomic.Int64 // index of the address that is asked first
	polls     polls
	retries   loadshedding.Retries
}

// New returns a client that is not connected yet. The error contains all faults of the configuration.
func New(cfg Config) (*Client, error) {
	transport := &http.Transport{
		TLSClientConfig:       cfg.TLS,
		ForceAttemptHTTP2:     true,
		HTTP2:                 &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           (&net.Dialer{Timeout: 3 * time.Second}).DialContext,
		TLSHandshakeTimeout:   5 * time.Second,
		IdleConnTimeout:       idleTimeout,
		MaxIdleConnsPerHost:   maxIdleConnections,
		DisableCompression:    true, // nodes don't compress
		ResponseHeaderTimeout: cmp.Or(cfg.Timeout, defaultTimeout),
	}
	token := cfg.TokenSource
	if token == nil {
		token = func(context.Context) (string, error) { return cfg.Token, nil }
	}
	hasToken := cfg.Token != "" || cfg.TokenSource != nil
	c := &Client{nodes: nodes{token: token, timeout: cmp.Or(cfg.Timeout, defaultTimeout), headers: cfg.AddHeaders, transport: transport}}
	c.http = &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	c.keepAlives = gatherer[renewal, int64]{most: coordwire.MaxKeepAlives, wait: keepAliveGatherTime, send: c.keepAlive}
	c.reads.gatherer = gatherer[string, coordwire.Read[Error]]{most: coordwire.MaxReads, wait: readGatherTime, send: c.readAll}
	var faults []error
	for _, address := range cfg.Addresses {
		base, err := parseBase(address, cfg.TLS != nil)
		switch {
		case err != nil:
			faults = append(faults, err)
		case hasToken && base.Scheme == "http" && !loopback.Host(base.Hostname()):
			faults = append(faults, fmt.Errorf("address %s: the token would travel in the clear: use https", address))
		default:
			c.bases = append(c.bases, base)
		}
	}
	c.pools = make([]atomic.Pointer[pool], len(c.bases))
	for i := range c.pools {
		c.pools[i].Store(c.newPool(i, time.Time{}))
	}
	if strings.ContainsAny(cfg.Token, "\x00\r\n") {
		faults = append(faults, errors.New("the token has a line break or a zero byte: want one line of UTF-8"))
	}
	if cfg.Token != "" && cfg.TokenSource != nil {
		faults = append(faults, errors.New("both Token and TokenSource are set: choose one"))
	}
	if len(cfg.Addresses) == 0 {
		faults = append(faults, errors.New("no admin address is given"))
	}
	return c, errors.Join(faults...)
}

func parseBase(address string, secure bool) (*url.URL, error) {
	full := address
	if !strings.Contains(address, "://") {
		scheme := "http://"
		if secure {
			scheme = "https://"
		}
		full = scheme + address
	}
	u, err := url.Parse(full)
	switch {
	case err != nil:
		return nil, fmt.Errorf("address %q: %w", address, err)
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fmt.Errorf("address %q: scheme is %q, want http or https", address, u.Scheme)
	case u.Hostname() == "" || u.User != nil || u.RawQuery != "" || strings.Trim(u.Path, "/") != "":
		return nil, fmt.Errorf("address %q is not host:port or a URL of scheme, host and port", address)
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

// Addresses returns the URLs of the nodes that the client sends requests to.
func (c *Client) Addresses() []string {
	out := make([]string, len(c.bases))
	for i, base := range c.bases {
		out[i] = base.String()
	}
	return out
}

// Close drops idle connections.
func (c *Client) Close() {
	c.transport.CloseIdleConnections()
	for i := range c.pools {
		c.pools[i].Load().CloseIdleConnections()
	}
}

// call is a request that can be sent to any node. Its path is escaped.
type call struct {
	method string
	path   string
	query  url.Values
	header http.Header
	body   any
	write  bool
	upload io.ReaderAt // in place of body
	slow   bool        // only the context limits the time
	// wait is how long the node may hold the answer back, on top of the timeout.
	wait time.Duration
	// isPoll says that silence is normal, and that the caller repeats the request if it is ended.
	isPoll bool
	// repeatable lets a write with an unknown outcome go to the next node, because it does no harm twice.
	repeatable bool
	shared     shareable
}

func (n *nodes) do(ctx context.Context, r call, out any) error {
	var body []byte
	if r.body != nil {
		var err error
		if body, err = json.Marshal(r.body); err != nil {
			return &Error{Code: CodeInvalid, Message: fmt.Sprintf("encoding the request: %v", err), Cause: err}
		}
	}
	first := int(n.preferred.Load())
	var reported *Error
	for i := range n.bases {
		node := (first + i) % len(n.bases)
		failure := n.attempt(ctx, node, r, body, out)
		if failure == nil {
			n.settle(first, node)
			return nil
		}
		switch {
		case r.write && reported != nil && reported.Code == CodeUnknownOutcome && failure.Code != CodeLeaseEnded:
			reported = outcomeAfter(reported, failure) // the earlier attempt may take effect
		case reported != nil && reported.Code == CodeUnknownOutcome && failure.Code.isTemporary():
		case reported == nil || failure.Code != CodeUnreachable || ctx.Err() != nil: // an answer, such as that the quorum is lost, says more than a node that is down
			reported = failure
		}
		elsewhere := failure.Code.isTemporary() || !r.write && failure.Status >= http.StatusInternalServerError ||
			r.repeatable && failure.Code == CodeUnknownOutcome
		if !elsewhere || failure.isOverload() || ctx.Err() != nil {
			break
		}
	}
	return reported
}

// attempt sends a request to one node, and leaves that node if it can't serve.
func (n *nodes) attempt(caller context.Context, node int, r call, body []byte, out any) *Error {
	ctx := caller
	if !r.slow {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.wait+n.timeout)
		defer cancel()
		if r.wait > 0 {
			defer n.polls.add(waiter{node, r.isPoll}, cancel)()
		}
	}
	used := n.pools[node].Load()
	defer n.release(node, used)
	connected, failure := used.writes.exchange(ctx, r, body, out)
	if failure == nil || !failure.blamesNode() || isCancelled(ctx) || r.isPoll && caller.Err() != nil {
		return failure
	}
	if connected && failure.Status/100 != 4 { // a proxy refuses the same on any connection
		n.reconnect(node, used)
	}
	moved := n.leave(node)
	if moved && failure.Status == 0 { // one caller's short deadline must not make the outcome of another's call unknown
		n.polls.abandon(func(w waiter) bool { return w.node == node && (w.isPoll || caller.Err() == nil) })
	}
	return failure
}

// exchange sends a request and reads its answer.
func (n *nodes) exchange(ctx context.Context, through *pool, base *url.URL, r call, body []byte, out any) (connected bool, _ *Error) {
	// If the connection fails, nothing was sent. Later, the transport retries a write only if it has not sent a single byte,
	// or if the write has an Idempotency-Key.
	var connections atomic.Int32
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connections.Add(1) }})
	req, err := n.newRequest(ctx, base, r, body)
	if err != nil {
		return false, &Error{Code: CodeInvalid, Message: err.Error(), Cause: err}
	}
	res, err := through.Do(req)
	if err != nil {
		connected = connections.Load() > 0
		return connected, lost(r, connected, 0, err)
	}
	defer func() { _ = res.Body.Close() }() // read to its end or given up
	answer, err := readAnswer(res)
	if err != nil {
		return true, lost(r, true, res.StatusCode, fmt.Errorf("%s %s: reading the answer: %w", r.method, req.URL, err))
	}
	failure := r.classifyError(res, answer, out)
	if failure != nil && r.write && connections.Load() > 1 && r.header.Get("Idempotency-Key") != "" {
		return true, outcomeAfter(lost(r, true, res.StatusCode, errors.New("the connection broke")), failure)
	}
	return true, failure
}

func (n *nodes) newRequest(ctx context.Context, base *url.URL, r call, body []byte) (*http.Request, error) {
	target := base.Scheme + "://" + base.Host + r.path
	if len(r.query) > 0 {
		target += "?" + r.query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, r.method, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if r.upload != nil {
		req.Body, req.GetBody, req.ContentLength = io.NopCloser(io.NewSectionReader(r.upload, 0, math.MaxInt64)), nil, -1
		req.Header.Set("Content-Type", "application/octet-stream")
	}
	callctx.Send(ctx, req.Header)
	if n.headers != nil {
		n.headers(ctx, req.Header)
	}
	maps.Copy(req.Header, r.header)
	if r.body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	token, err := n.token(ctx)
	if err != nil {
		return nil, fmt.Errorf("get the token: %w", err)
	}
	if token == "" && base.Scheme == "http" {
		token = localSecretFor(req.URL)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req, nil
}

func readAnswer(res *http.Response) ([]byte, error) {
	if size := res.ContentLength; size > 0 && size <= maxAnswerBytes {
		answer := make([]byte, size) // a growing buffer would copy each page of a long read
		n, err := io.ReadFull(res.Body, answer)
		return answer[:n], err
	}
	answer, err := io.ReadAll(io.LimitReader(res.Body, maxAnswerBytes+1))
	if err == nil && len(answer) > maxAnswerBytes {
		err = fmt.Errorf("it has more than %d bytes", maxAnswerBytes)
	}
	return answer, err
}

func unmarshalStrict(b []byte, out any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(out)
}
