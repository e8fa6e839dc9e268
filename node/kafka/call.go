package kafka

import (
	"context"
	"encoding/binary"
	"math"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/access"
)

// A route serves one request of the protocol in a range of versions.
type route struct {
	name        string
	least, most int16
	// firstFlexible is the first version whose headers have tagged fields.
	firstFlexible int16
	// handle is nil for Produce, which is read batch by batch.
	handle func(*call, kmsg.Request, kmsg.Response)
}

// routes has the closed list of requests by their keys. It is filled while the program is initialized.
var routes = map[int16]route{}

// on adds a route. Its handler may block, and must check the principal's role itself.
//
//go:noinline
func on[In kmsg.Request, Out kmsg.Response](least, most int16, handle func(*call, In, Out)) {
	var request In
	addRoute(request.Key(), least, most, func(c *call, in kmsg.Request, out kmsg.Response) { handle(c, in.(In), out.(Out)) })
}

func addRoute(key, least, most int16, handle func(*call, kmsg.Request, kmsg.Response)) {
	r := route{name: kmsg.NameForKey(key), least: least, most: most, firstFlexible: math.MaxInt16, handle: handle}
	request := kmsg.RequestForKey(key)
	// The answer to ApiVersions keeps the old header, because the client doesn't know our versions yet.
	for version := most; version >= least && key != kmsg.ApiVersions.Int16(); version-- {
		request.SetVersion(version)
		if request.IsFlexible() {
			r.firstFlexible = version
		}
	}
	routes[key] = r
}

// call is one request, from its first byte until its answer is written.
type call struct {
	*server
	conn *conn
	header
	// principal is an admin if clients needn't sign in. It has no role if the client lacks a valid token.
	principal access.Principal
	// ctx ends when the client has gone. For Fetch, JoinGroup and SyncGroup it also ends when the node drains, or when others
	// need the request's memory. They should then answer at once, with something that makes the client ask again.
	ctx    context.Context
	cancel context.CancelFunc
	began  time.Duration
	// awake is for changes that go on when the client has gone. It ends if the process stands still, and checkFresh sets it.
	awake context.Context

	requestMemory, answerMemory claim
	// answerSize is what the handler expects the encoded answer to take, or 0.
	answerSize int
	// answerParts are recycled once the answer is encoded.
	answerParts [][]byte
	// previous is closed when the request before this one is answered, and done when this one is.
	previous, done chan struct{}
}

type header struct {
	key, version int16
	correlation  int32
	isFlexible   bool
	// clientID is users' text, so it must not reach the log or a metric.
	clientID string
}

// host returns the client's IP address.
func (c *call) host() string {
	host, _, _ := net.SplitHostPort(c.conn.remote)
	return host
}

// reserve waits until there is room for a large answer. A handler calls it before it builds the answer. It fails only if ctx ends.
func (c *call) reserve(bytes int) error {
	if bytes <= allowance {
		return nil
	}
	return c.answerMemory.await(c.ctx, bytes)
}

// inParallel calls a function with each number below count, on that many goroutines, and waits for them.
func (c *call) inParallel(count int, work func(i int)) {
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() {
			defer c.conn.survivePanic()
			work(i)
		})
	}
	all.Wait()
}

// readRequest reads the next request, and starts the goroutine that answers it.
func (c *conn) readRequest() error {
	if last := c.last; last != nil && last.key != kmsg.Produce.Int16() {
		<-last.done
	}
	f := newFrame(c)
	if f.err == nil && c.expectsBareToken {
		return c.readBareToken(f)
	}
	h := header{key: f.int16(), version: f.int16(), correlation: f.int32()}
	if f.err != nil {
		return f.err
	}
	if err := c.checkHeader(h, f.left); err != nil {
		return err
	}
	h.clientID = f.string() // its length is never a varint
	h.isFlexible = h.version >= routes[h.key].firstFlexible
	f.isFlexible = h.isFlexible
	f.skipTags()
	if f.err != nil {
		return f.err
	}
	c.server.meters.requests[h.key].Add(1)

	call := c.newCall(h)
	c.last = call
	var answer func() kmsg.Response
	defer func() { go call.run(answer) }() // even after a panic, because it gives the memory back
	answer, err := call.read(f)
	return err
}

func (c *conn) checkHeader(h header, size int) error {
	r, isKnown := routes[h.key]
	limit := maxRequestBytes
	switch {
	case c.server.Tokens != nil && c.token == "":
		limit = maxStrangerBytes
	case h.key == kmsg.Produce.Int16():
		limit = maxProduceBytes
	}
	switch {
	case !isKnown:
		return violate(unsupported, "the request %s (%d) isn't supported", kmsg.NameForKey(h.key), h.key)
	case h.version < r.least, h.version > r.most && h.key != kmsg.ApiVersions.Int16():
		return violate(unsupported, "%s has version %d, want %d to %d", r.name, h.version, r.least, r.most)
	case size > limit:
		return violate(tooLarge, "%s has %d bytes, want at most %d", r.name, size, limit)
	}
	return nil
}

func (c *conn) newCall(h header) *call {
	c.open <- struct{}{}
	call := &call{server: c.server, conn: c, header: h, principal: c.authenticate(), began: c.server.now(), done: make(chan struct{})}
	call.ctx, call.cancel = context.WithCancel(c.ctx)
	call.requestMemory.account = &c.requests
	call.answerMemory.account = &c.answers
	if c.last != nil {
		call.previous = c.last.done
	}
	return call
}

func (c *call) awaitTurn() {
	if c.previous != nil {
		<-c.previous
	}
}

// claimRequest waits for the memory of the request, unless the connection's allowance covers it.
func (c *call) claimRequest(bytes int) error {
	if bytes <= allowance && len(c.conn.open) == 1 {
		return nil
	}
	return c.requestMemory.await(c.ctx, bytes)
}

// read reads the rest of the request, and returns the function that makes its answer. That is nil after an error.
func (c *call) read(f *frame) (answer func() kmsg.Response, _ error) {
	if c.key == kmsg.Produce.Int16() {
		return c.readProduce(f)
	}
	c.awaitTurn()
	request := kmsg.RequestForKey(c.key)
	request.SetVersion(c.version)
	if c.key == kmsg.ApiVersions.Int16() { // its body only names the client's software
		f.skip(f.left)
	} else {
		c.decode(f, request)
	}
	c.noteOpening()
	if !isHarmlessWhenLate(kmsg.Key(c.key)) {
		f.fail(c.checkFresh(false))
	}
	if f.err != nil {
		return nil, f.err
	}
	c.reauthenticate()
	switch kmsg.Key(c.key) {
	case kmsg.Fetch, kmsg.JoinGroup, kmsg.SyncGroup:
		c.conn.waiting.Store(c)
	}
	return func() kmsg.Response {
		defer c.conn.waiting.Store(nil)
		if c.awake != nil {
			stop := context.AfterFunc(c.awake, c.cancel)
			defer stop()
		}
		response := request.ResponseKind()
		routes[c.key].handle(c, request, response)
		return response
	}, nil
}

// decode bounds what kmsg allocates, which can be a hundred times the size of a request. The memory for the elements is
// claimed with the bytes, for as many as could fit, because nobody may wait for a pool twice.
func (c *call) decode(f *frame, request kmsg.Request) {
	size, layout := f.left, layoutOf(c.key, c.version)
	if size > allowance/2 {
		f.fail(c.claimRequest(2*size + min(size/layout.smallestElement(), maxElements)*elementCost))
	}
	body := f.bytes(size)
	if f.err != nil {
		return
	}
	body, elements, ok := layout.strip(body)
	cost := 2*size + elements*elementCost // kmsg copies the strings
	switch {
	case !ok:
		f.fail(violate(malformed, "%s is malformed", routes[c.key].name))
	case elements > maxElements:
		f.fail(violate(tooLarge, "%s has %d elements, want at most %d", routes[c.key].name, elements, maxElements))
	case size > allowance/2:
		c.requestMemory.set(cost)
	default: // the allowance has covered the bytes so far
		f.fail(c.claimRequest(cost))
	}
	if f.err != nil {
		return
	}
	if err := request.ReadFrom(body); err != nil {
		f.fail(violate(malformed, "%s is malformed: %v", routes[c.key].name, err))
	}
}

// run makes the answer, and writes it in its turn. answer is nil or returns nil if the client gets none.
func (c *call) run(answer func() kmsg.Response) {
	defer c.finish()
	defer c.conn.survivePanic()
	if answer == nil {
		return
	}
	response := answer()
	if response == nil {
		return
	}
	c.awaitTurn()
	message := kbin.AppendInt32(newBuffer(max(c.answerSize, 256))[:4], c.correlation)
	if c.isFlexible {
		message = append(message, 0) // no tagged fields
	}
	message = response.AppendTo(message)
	binary.BigEndian.PutUint32(message, uint32(len(message)-4))
	defer recycle(message)
	recycle(c.answerParts...)
	c.answerParts = nil
	// From here on only the message is in use, however long the client takes to read it.
	c.requestMemory.set(0)
	if cap(message) > allowance {
		c.answerMemory.set(cap(message))
	} else {
		c.answerMemory.set(0)
	}
	if c.conn.write(message) != nil {
		c.conn.close()
	}
}

func (c *call) finish() {
	c.cancel()
	c.requestMemory.set(0)
	c.answerMemory.set(0)
	c.awaitTurn()
	c.conn.mark(&c.conn.activeAt)
	<-c.conn.open
	close(c.done)
}
