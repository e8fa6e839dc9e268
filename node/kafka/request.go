package kafka

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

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
	h.isFlexible = h.version >= c.server.byKey[h.key].firstFlexible
	f.isFlexible = h.isFlexible
	f.skipTags()
	if f.err != nil {
		return f.err
	}
	c.server.byKey[h.key].requests.Add(1)

	call := c.newCall(h)
	c.last = call
	var answer func() kmsg.Response
	defer func() { go call.run(answer) }() // even after a panic, because it gives the memory back
	answer, err := call.read(f)
	return err
}

func (c *conn) checkHeader(h header, size int) error {
	r, isKnown := c.server.byKey[h.key]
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
	case h.version < r.minVersion, h.version > r.maxVersion && h.key != kmsg.ApiVersions.Int16():
		return violate(unsupported, "%s has version %d, want %d to %d", r.key.Name(), h.version, r.minVersion, r.maxVersion)
	case size > limit:
		return violate(tooLarge, "%s has %d bytes, want at most %d", r.key.Name(), size, limit)
	}
	return nil
}

func (c *conn) newCall(h header) *call {
	c.open <- struct{}{}
	call := &call{server: c.server, route: c.server.byKey[h.key], conn: c, header: h, principal: c.authenticate(), began: c.server.now(), done: make(chan struct{})}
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

// read reads the rest of the request, and returns the function that makes its answer. That is nil after an error.
func (c *call) read(f *frame) (answer func() kmsg.Response, _ error) {
	if newReader := c.route.handler.newReader; newReader != nil {
		if c.conn.readProduce == nil {
			c.conn.readProduce = newReader()
		}
		return c.conn.readProduce(c, f)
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
	if !c.route.changesNothing {
		f.fail(c.checkFresh(false))
	}
	if f.err != nil {
		return nil, f.err
	}
	c.reauthenticate()
	if c.route.mayWait {
		c.conn.waiting.Store(c)
	}
	return func() kmsg.Response {
		defer c.conn.waiting.Store(nil)
		if c.awake != nil {
			stop := context.AfterFunc(c.awake, c.cancel)
			defer stop()
		}
		response := request.ResponseKind()
		c.route.handler.handle(c, request, response)
		return response
	}, nil
}

// decode bounds what kmsg allocates, which can be a hundred times the size of a request. The memory for the elements is
// claimed with the bytes, for as many as could fit, because nobody may wait for a pool twice.
func (c *call) decode(f *frame, request kmsg.Request) {
	size, fields := f.left, layoutOf(c.key, c.version)
	if size > allowance/2 {
		f.fail(c.claimRequest(2*size + min(size/fields.smallestElement(), maxElements)*elementCost))
	}
	body := f.bytes(size)
	if f.err != nil {
		return
	}
	body, elements, ok := fields.strip(body)
	cost := 2*size + elements*elementCost // kmsg copies the strings
	switch {
	case !ok:
		f.fail(violate(malformed, "%s is malformed", c.route.key.Name()))
	case elements > maxElements:
		f.fail(violate(tooLarge, "%s has %d elements, want at most %d", c.route.key.Name(), elements, maxElements))
	case size > allowance/2:
		c.requestMemory.set(cost)
	default: // the allowance has covered the bytes so far
		f.fail(c.claimRequest(cost))
	}
	if f.err != nil {
		return
	}
	if err := request.ReadFrom(body); err != nil {
		f.fail(violate(malformed, "%s is malformed: %v", c.route.key.Name(), err))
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
