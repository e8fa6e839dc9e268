package wire

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/layout"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

// readRequest reads the next request, and starts the goroutine that answers it.
func (c *Conn) readRequest() error {
	if last := c.last; last != nil && last.key != kmsg.Produce.Int16() {
		<-last.done
	}
	f := newFrame(c)
	if f.Err == nil && c.expectsBareToken {
		return c.readBareToken(f)
	}
	h := header{key: f.Int16(), Version: f.Int16(), correlation: f.Int32()}
	if f.Err != nil {
		return f.Err
	}
	if err := c.checkHeader(h, f.Left); err != nil {
		return err
	}
	h.ClientID = f.String() // its length is never a varint
	h.isFlexible = h.Version >= c.server.byKey[h.key].firstFlexible
	f.isFlexible = h.isFlexible
	f.SkipTags()
	if f.Err != nil {
		return f.Err
	}
	c.server.byKey[h.key].requests.Add(1)

	c.awaitThrottle(h.key)
	call := c.newCall(h)
	if flow, isLimited := call.flow(); isLimited && !flow.Consumes {
		c.charge(flow, f.Left)
	}
	c.last = call
	var answer func() kmsg.Response
	defer func() { go call.run(answer) }() // even after a panic, because it gives the memory back
	answer, err := call.read(f)
	return err
}

func (c *Conn) checkHeader(h header, size int) error {
	r, isKnown := c.server.byKey[h.key]
	limit := MaxRequestBytes
	switch {
	case h.key == kmsg.SASLAuthenticate.Int16():
		limit = MaxSignInBytes
	case c.server.Tokens.AreRequired() && c.identity.Load() == nil, c.userRefusal != nil:
		limit = MaxUnauthenticatedBytes
	case h.key == kmsg.Produce.Int16():
		limit = maxProduceBytes
	}
	switch {
	case !isKnown:
		return Violate(meters.Unsupported, "the request %s (%d) isn't supported, or the client speaks TLS or HTTP where this port doesn't",
			kmsg.NameForKey(h.key), h.key)
	case h.Version < r.MinVersion, h.Version > r.MaxVersion && h.key != kmsg.ApiVersions.Int16():
		return Violate(meters.Unsupported, "%s has version %d, want %d to %d", r.Key.Name(), h.Version, r.MinVersion, r.MaxVersion)
	case c.needsNoCredential && c.server.Tokens.AreRequired():
		return Violate(meters.NotSignedIn, "the cluster has got users, so the client has to authenticate")
	case !isSASL(h.key) && c.hasExpired():
		return Violate(meters.Expired, "the client's token or certificate has expired")
	case size > limit:
		return Violate(meters.TooLarge, "%s has %d bytes, want at most %d", r.Key.Name(), size, limit)
	}
	return nil
}

func (c *Conn) newCall(h header) *Call {
	c.open <- struct{}{}
	call := &Call{server: c.server, route: c.server.byKey[h.key], conn: c, header: h, Principal: c.authenticate(), Began: c.server.Now(), done: make(chan struct{})}
	call.Ctx, call.cancel = context.WithCancel(c.userCtx)
	call.arrivedAt = c.arrivedAt
	call.RequestMemory.Account = &c.requests
	call.AnswerMemory.Account = &c.answers
	if c.last != nil {
		call.previous = c.last.done
	}
	return call
}

func (c *Call) awaitTurn() {
	if c.previous != nil {
		<-c.previous
	}
}

// read reads the rest of the request, and returns the function that makes its answer. That is nil after an error.
func (c *Call) read(f *Frame) (answer func() kmsg.Response, _ error) {
	if newReader := c.route.Handler.newReader; newReader != nil {
		if c.conn.readProduce == nil {
			c.conn.readProduce = newReader()
		}
		return c.conn.readProduce(c, f)
	}
	c.awaitTurn()
	request := kmsg.RequestForKey(c.key)
	request.SetVersion(c.Version)
	if c.key == kmsg.ApiVersions.Int16() { // its body only names the client's software
		f.Skip(f.Left)
	} else {
		c.decode(f, request)
	}
	c.noteOpening()
	if c.route.mayChange(request) {
		f.Fail(c.CheckFresh(false))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	c.Reauthenticate()
	c.limitFetch(request)
	if c.route.MayWait {
		c.conn.waiting.Store(c)
	}
	return func() kmsg.Response {
		defer c.conn.waiting.Store(nil)
		if c.Awake != nil {
			stop := context.AfterFunc(c.Awake, c.cancel)
			defer stop()
		}
		response := request.ResponseKind()
		c.route.Handler.handle(c, request, response)
		return response
	}, nil
}

// decode bounds what kmsg allocates, which can be a hundred times the size of a request. The memory for the elements is
// claimed with the bytes, for as many as could fit, because a request may wait for a pool only once.
func (c *Call) decode(f *Frame, request kmsg.Request) {
	size, fields := f.Left, layout.Of(c.key, c.Version)
	// A sign-in claims nothing, so unknown clients can't fill the pool, and a full pool doesn't keep users out.
	isFree := c.key == kmsg.SASLAuthenticate.Int16()
	if size > budget.Allowance/2 && !isFree {
		f.Fail(c.ClaimRequest(2*size + min(size/fields.SmallestElement(), MaxElements)*ElementCost))
	}
	body := f.Bytes(size)
	if f.Err != nil {
		return
	}
	body, elements, ok := fields.Strip(body)
	cost := 2*size + elements*ElementCost // kmsg copies the strings
	switch {
	case !ok:
		f.Fail(Violate(meters.Malformed, "%s is malformed", c.route.Key.Name()))
	case elements > MaxElements:
		f.Fail(Violate(meters.TooLarge, "%s has %d elements, want at most %d", c.route.Key.Name(), elements, MaxElements))
	case isFree:
	case size > budget.Allowance/2:
		c.RequestMemory.Set(cost)
	default: // the allowance has covered the bytes so far
		f.Fail(c.ClaimRequest(cost))
	}
	if f.Err != nil {
		return
	}
	if err := request.ReadFrom(body); err != nil {
		f.Fail(Violate(meters.Malformed, "%s is malformed: %v", c.route.Key.Name(), err))
	}
}

// run makes the answer, and writes it in its turn. answer is nil or returns nil if the client gets none.
func (c *Call) run(answer func() kmsg.Response) {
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
	c.throttle(response)
	m := c.encode(response)
	pieces, inUse := m.pieces(), buffers.Set{m.encoded}
	defer inUse.Release()
	binary.BigEndian.PutUint32(m.encoded, uint32(pieces.Size()-4))
	if len(m.splices) > 0 {
		inUse.Add(c.AnswerParts...)
	} else {
		buffers.Put(c.AnswerParts...)
	}
	c.AnswerParts, c.Records = nil, nil
	// From here on only these buffers are in use, however long the client takes to read them.
	c.RequestMemory.Set(0)
	if bytes := Pieces(inUse).Capacity(); bytes > budget.Allowance {
		c.AnswerMemory.Set(bytes)
	} else {
		c.AnswerMemory.Set(0)
	}
	if c.conn.write(pieces...) != nil {
		c.conn.close()
	}
}

func (c *Call) finish() {
	c.cancel()
	c.RequestMemory.Set(0)
	c.AnswerMemory.Set(0)
	c.awaitTurn()
	c.conn.setToNow(&c.conn.activeAt)
	<-c.conn.open
	close(c.done)
}
