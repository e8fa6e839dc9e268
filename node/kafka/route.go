package kafka

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A route serves one request of the protocol in a range of versions.
type route struct {
	key                    kmsg.Key
	minVersion, maxVersion int16
	handler                handler
	// changesNothing means that the request is served even if it may have waited through a pause of the process (pauses.go).
	changesNothing bool
	// mayWait means that the handler waits for something that may never happen, such as new records. The server ends
	// the call's context when the node drains, or when others need the request's memory.
	mayWait bool

	// firstFlexible is the first version whose headers have tagged fields.
	firstFlexible int16
	requests      actors.Counter
}

// A handler answers one sort of request. It may block, and must check the client's role itself.
type handler struct {
	// Exactly one of these is set.
	handle    func(*call, kmsg.Request, kmsg.Response)
	newReader func() streamReader
}

// decoded returns a handler that gets the whole request, and fills in the response. No other request of its connection runs meanwhile.
//
//go:noinline
func decoded[In kmsg.Request, Out kmsg.Response](handle func(*call, In, Out)) handler {
	return handler{handle: func(c *call, in kmsg.Request, out kmsg.Response) { handle(c, in.(In), out.(Out)) }}
}

// A streamReader reads the body of a request from the connection itself. It returns the function that waits for the
// response, which runs while the next request is read. That function returns nil if the client wants no response.
type streamReader func(*call, *frame) (answer func() kmsg.Response, _ error)

// streamed returns the handler for Produce, which is the only request that is pipelined. Each connection gets a reader of its own.
func streamed(newReader func() streamReader) handler { return handler{newReader: newReader} }

// indexRoutes completes the routes, and returns them by their keys.
func indexRoutes(routes []route, metrics actors.Metrics) map[int16]*route {
	byKey := map[int16]*route{}
	for _, r := range routes {
		r.requests = metrics.Counter("rivven_kafka_requests_total", "Requests of Kafka's clients.", "request", r.key.Name())
		r.firstFlexible = math.MaxInt16
		request := r.key.Request()
		// The answer to ApiVersions keeps the old header, because the client doesn't know our versions yet.
		for version := r.maxVersion; version >= r.minVersion && r.key != kmsg.ApiVersions; version-- {
			request.SetVersion(version)
			if request.IsFlexible() {
				r.firstFlexible = version
			}
		}
		byKey[r.key.Int16()] = &r
	}
	return byKey
}
