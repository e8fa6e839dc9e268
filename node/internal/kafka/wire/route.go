package wire

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A Route serves one request of the protocol in a range of versions.
type Route struct {
	Key                    kmsg.Key
	MinVersion, MaxVersion int16
	Handler                Handler
	// ChangesNothing means that the request is served even if it may have waited through a pause of the process (pauses.go).
	ChangesNothing bool
	// IsHarmless is optional, and says the same of single requests.
	IsHarmless func(kmsg.Request) bool
	// MayWait means that the handler waits for something that may never happen, such as new records. The server ends
	// the call's context when the node drains, or when others need the request's memory.
	MayWait bool
	// Level is the feature level from which the request is offered, or 0.
	Level uint32

	// firstFlexible is the first version whose headers have tagged fields.
	firstFlexible int16
	requests      actors.Counter
}

// mayChange reports whether a request must be dropped after a pause.
func (r *Route) mayChange(request kmsg.Request) bool {
	return !r.ChangesNothing && (r.IsHarmless == nil || !r.IsHarmless(request))
}

// A Handler answers one sort of request. It may block, and must check the client's role itself.
type Handler struct {
	// Exactly one of these is set.
	handle    func(*Call, kmsg.Request, kmsg.Response)
	newReader func() StreamReader
}

// Decoded returns a handler that gets the whole request, and fills in the response. No other request of its connection runs meanwhile.
//
//go:noinline
func Decoded[In kmsg.Request, Out kmsg.Response](handle func(*Call, In, Out)) Handler {
	return Handler{handle: func(c *Call, in kmsg.Request, out kmsg.Response) { handle(c, in.(In), out.(Out)) }}
}

// A StreamReader reads the body of a request from the connection itself. It returns the function that waits for the
// response, which runs while the next request is read. That function returns nil if the client wants no response.
type StreamReader func(*Call, *Frame) (answer func() kmsg.Response, _ error)

// Streamed returns the handler for Produce, which is the only request that is pipelined. Each connection gets a reader of its own.
func Streamed(newReader func() StreamReader) Handler { return Handler{newReader: newReader} }

// indexRoutes completes the routes, and returns them by their keys.
func indexRoutes(routes []Route, metrics actors.Metrics) map[int16]*Route {
	byKey := map[int16]*Route{}
	for _, r := range routes {
		r.requests = metrics.Counter("rivven_kafka_requests_total", "Requests of Kafka's clients.", "request", r.Key.Name())
		r.firstFlexible = math.MaxInt16
		request := r.Key.Request()
		// The answer to ApiVersions keeps the old header, because the client doesn't know our versions yet.
		for version := r.MaxVersion; version >= r.MinVersion && r.Key != kmsg.ApiVersions; version-- {
			request.SetVersion(version)
			if request.IsFlexible() {
				r.firstFlexible = version
			}
		}
		byKey[r.Key.Int16()] = &r
	}
	return byKey
}
