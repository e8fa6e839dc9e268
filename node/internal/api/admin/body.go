package admin

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const (
	// maxBodyBytes limits the bodies of all running requests together, without the reserve for smaller users.
	maxBodyBytes = 64 << 20
	// freeBodyBytes of each body don't count, so that large requests can't keep out ordinary ones,
	// and no lease ends because of them.
	freeBodyBytes = 32 << 10
)

// bodyWeight says whether a route takes a body, and how often its bytes count.
type bodyWeight int

const (
	noBody       bodyWeight = 0
	jsonBody     bodyWeight = 1
	linesBody    bodyWeight = 4  // the lines of an import become many small records
	streamedBody bodyWeight = -1 // it passes through piece by piece, or ringactor.Handler counts it
)

var errNoRoom = &client.Error{
	Code:    client.CodeBusy,
	Message: fmt.Sprintf("the requests at this node have bodies of %d MiB, this one had no effect: try again, or ask another node", maxBodyBytes>>20),
}

// bodies counts what the running requests have read. What that decodes to is a small multiple.
type bodies struct {
	gauge actors.Gauge
	bytes fairshare.Counter
}

// add reports whether n more bytes fit into a user's share. A negative n releases them.
func (b *bodies) add(user string, n int) bool {
	if n < 0 {
		b.bytes.Add(user, n)
	} else if !b.bytes.TryAdd(maxBodyBytes, user, n) {
		return false
	}
	b.gauge.Set(float64(b.bytes.Total()))
	return true
}

// countedBody counts bytes as they arrive, so that announcing a long body takes nothing from others.
type countedBody struct {
	io.ReadCloser
	all         *bodies
	user        string
	weight      int
	read, taken int
}

func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read += n
	if more := b.weight*(b.read-freeBodyBytes) - b.taken; more > 0 {
		if !b.all.add(b.user, more) {
			b.release()
			return 0, errNoRoom
		}
		b.taken += more
	}
	return n, err
}

func (b *countedBody) release() {
	if b.taken > 0 {
		b.all.add(b.user, -b.taken)
		b.taken = 0
	}
}

// checked returns a route's handler behind the checks that all routes of the API have.
func (s *Server) checked(of route) handler {
	serve := s.trackRequest(of.only(of.serve))
	if of.body == noBody || of.body == streamedBody {
		return serve
	}
	return func(w http.ResponseWriter, r *http.Request) error {
		body := &countedBody{ReadCloser: r.Body, all: &s.bodies, user: teamOf(r).Name, weight: int(of.body)}
		defer body.release()
		r.Body = body // r is this route's own copy
		err := serve(w, r)
		if errors.Is(err, errNoRoom) {
			s.countRefusal(client.CodeBusy)
			w.Header().Set("Retry-After", "1")
			// A client that is cut off while it sends wouldn't learn that the request had no effect.
			_, _ = io.CopyN(io.Discard, body.ReadCloser, maxImportBody)
		}
		return err
	}
}

// readBody returns a body of at most so many bytes. The advice ends the error for a longer one.
func readBody(w http.ResponseWriter, r *http.Request, most int64, advice string) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, most))
	switch _, tooLarge := errors.AsType[*http.MaxBytesError](err); {
	case tooLarge:
		return nil, &client.Error{Code: client.CodeTooLarge, Message: fmt.Sprintf("body has more than %d bytes%s", most, advice)}
	case err != nil && !errors.Is(err, errNoRoom):
		return nil, invalid("reading the body: %v", err)
	}
	return body, err
}
