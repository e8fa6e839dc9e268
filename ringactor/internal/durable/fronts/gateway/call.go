package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/footprint"
)

const (
	maxBodyBytes = 2 << 20
	maxDepth     = 100 // levels of nested messages
	maxIDBytes   = 64
	bodyTimeout  = 15 * time.Second
	maxWait      = 30 * time.Minute // the longest that any request may wait
)

// serveCall sends the message in the body to a key.
func (h *handler) serveCall(w http.ResponseWriter, r *http.Request, k Kind, to target) *failure {
	m, f := k.messageOfSort(to.last, settings.MessageSort(r.URL.Query().Get(sortParameter)))
	if f != nil {
		return f
	}
	return h.servePost(w, r, func(id string, body []byte) ([]byte, *failure) {
		// The memory stays reserved until the answer comes, because the partition's leader decodes the message again.
		reserved, f := h.reserve(m.footprint(body))
		if f != nil {
			return nil, f
		}
		if reserved > 0 {
			defer h.limits.decodedBytes.release(reserved)
		}
		request, f := decodeAs(m.request, body)
		if f != nil {
			return nil, f
		}
		ctx, cancel := waitingContext(w, r)
		defer cancel()
		answer, err := k.Request(ctx, to.key, id, request)
		if !isAnswered(err) {
			return nil, failureOf(err)
		}
		encoded, f := m.encodeAnswer(k.Name, answer)
		if f != nil {
			return nil, f
		}
		return outcomeOf(encoded, err)
	}, sortParameter)
}

func (k Kind) message(name string) (message, *failure) {
	m, ok := k.Exposed.message(name)
	if !ok {
		return m, failf(codeNotFound, "kind %s exposes no message %.100q; its messages: %s", k.Name, name, listOf(k.Exposed.messageNames()))
	}
	return m, nil
}

// footprint returns about how much memory a body takes once it is decoded.
func (m message) footprint(body []byte) int {
	if plain, ok := m.request.(plainType); ok {
		return plain.Footprint(body)
	}
	return footprint.OfJSON(m.request.Descriptor(), body, maxDepth)
}

func (m message) checkAnswer(kind, got string) *failure {
	if got != fullName(m.answer) {
		return failf(codeInternal, "the request was handled, but its answer is %s, and kind %s exposes it as %s", got, kind, fullName(m.answer))
	}
	return nil
}

func (m message) encodeAnswer(kind string, answer proto.Message) ([]byte, *failure) {
	if f := m.checkAnswer(kind, fullName(answer.ProtoReflect().Type())); f != nil {
		return nil, f
	}
	body, err := encodeAs(m.answer, answer)
	if err != nil {
		return nil, failf(codeInternal, "the request was handled, but its answer can't be written as JSON: %s", causeOf(err))
	}
	return body, nil
}

// servePost reads the body and the request id of a POST within the node's limits, passes them to handle, and writes the
// JSON that handle returns. parameters names the query parameters that are allowed.
func (h *handler) servePost(w http.ResponseWriter, r *http.Request, handle func(id string, body []byte) ([]byte, *failure), parameters ...string) *failure {
	if _, f := accept(w, r, http.MethodPost, parameters...); f != nil {
		return f
	}
	if f := checkHeaders(r.Header); f != nil {
		return f
	}
	id, f := requestID(r.Header)
	if f != nil {
		return f
	}
	if !h.limits.calls.take(1) {
		return failf(codeBusy, "this node serves %d calls already, this one had no effect: try again", h.limits.calls.most)
	}
	defer h.limits.calls.release(1)
	counted := &countedBody{ReadCloser: r.Body, limit: h.limits.callBytes}
	defer func() { h.limits.callBytes.release(counted.taken) }()
	body, f := readBody(w, r, counted)
	if f != nil {
		return f
	}
	if body, f = handle(id, body); f != nil {
		return f
	}
	if server := serverOf(r); server != nil && server.WriteTimeout == 0 { // else a client that never reads blocks the call
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(bodyTimeout))
	}
	writeJSON(w, http.StatusOK, body)
	return nil
}

// checkHeaders refuses headers that the call would otherwise silently ignore. It also requires the JSON content type,
// which a browser sends for a page of another site only if the server agrees.
func checkHeaders(header http.Header) *failure {
	if f := checkContentType(header.Get("Content-Type")); f != nil {
		return f
	}
	if encoding := header.Get("Content-Encoding"); encoding != "" && !strings.EqualFold(encoding, "identity") {
		return failf(codeMediaType, "content encoding is %.50q: send the body uncompressed", encoding)
	}
	for _, name := range [...]string{"If-Match", "If-None-Match", "If-Unmodified-Since"} {
		if len(header[name]) > 0 {
			return failf(codeInvalid, "this request does not support the header %s", name)
		}
	}
	return nil
}

func checkContentType(given string) *failure {
	if given == "application/json" {
		return nil
	}
	mediaType, parameters, err := mime.ParseMediaType(given)
	if err != nil || mediaType != "application/json" {
		return failf(codeMediaType, "content type is %.100q, want application/json", given)
	}
	if charset := strings.ToLower(parameters["charset"]); charset != "" && charset != "utf-8" && charset != "utf8" {
		return failf(codeMediaType, "charset is %.50q, want utf-8", charset)
	}
	return nil
}

// requestID returns the Idempotency-Key, which some clients put in double quotes.
func requestID(header http.Header) (string, *failure) {
	values := header.Values("Idempotency-Key")
	if len(values) == 0 {
		return "", nil
	}
	id := values[0]
	if len(id) >= 2 && id[0] == '"' && id[len(id)-1] == '"' {
		id = id[1 : len(id)-1]
	}
	if len(values) > 1 || id == "" || len(id) > maxIDBytes {
		return "", failf(codeInvalid, "header Idempotency-Key is repeated or has %d bytes, want one value of 1 to %d", len(id), maxIDBytes)
	}
	return id, nil
}

// waitingContext returns the context in which a call waits for its answer. A client that expects a deferred reply sets
// the timeout in seconds with "Prefer: wait=60" (RFC 7240). Such a call is cancelled when the server stops.
func waitingContext(w http.ResponseWriter, r *http.Request) (context.Context, context.CancelFunc) {
	wait := preferredWait(r.Header)
	if wait == 0 {
		return r.Context(), func() {}
	}
	return waitUpTo(w, r, wait)
}

func waitUpTo(w http.ResponseWriter, r *http.Request, wait time.Duration) (context.Context, context.CancelFunc) {
	if server := serverOf(r); server != nil && server.WriteTimeout > 0 {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(wait + server.WriteTimeout))
	}
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	if request := incoming.StopOf(ctx); request != nil {
		unwatch := context.AfterFunc(request.Server, cancel)
		return ctx, func() {
			unwatch()
			cancel()
		}
	}
	return ctx, cancel
}

// preferredWait returns the time in the header "Prefer: wait", or 0 if there is none. It ignores malformed preferences,
// as RFC 7240 requires.
func preferredWait(header http.Header) time.Duration {
	for preference := range strings.SplitSeq(strings.Join(header["Prefer"], ","), ",") {
		name, value, _ := strings.Cut(preference, "=")
		seconds, err := strconv.ParseUint(strings.Trim(value, ` "`), 10, 32)
		if err == nil && strings.EqualFold(strings.TrimSpace(name), "wait") {
			return min(time.Duration(seconds)*time.Second, maxWait)
		}
	}
	return 0
}

var errNoRoom = errors.New("no room for the body")

// countedBody charges a request's body to the node's limit as its bytes arrive, so that merely announcing a long body
// takes nothing from other requests.
type countedBody struct {
	io.ReadCloser
	limit *limit
	taken int
}

func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if !b.limit.take(n) {
		return 0, errNoRoom
	}
	b.taken += n
	return n, err
}

func readBody(w http.ResponseWriter, r *http.Request, from io.ReadCloser) ([]byte, *failure) {
	if r.ContentLength > maxBodyBytes {
		return nil, failf(codeTooLarge, "the body has %d bytes, at most %d are allowed", r.ContentLength, maxBodyBytes)
	}
	if server := serverOf(r); server != nil && server.ReadTimeout == 0 {
		// net/http clears this read deadline once the whole body has been read.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout))
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, from, maxBodyBytes))
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, failf(codeTooLarge, "the body has more than %d bytes", tooLarge.Limit)
	}
	switch {
	case errors.Is(err, errNoRoom):
		return nil, failf(codeBusy, "the calls at this node have too many bytes, this one had no effect: try again")
	case err != nil:
		return nil, failf(codeInvalid, "reading the body: %v", err)
	}
	return textfile.TrimMark(body), nil
}

// reserve charges size, the estimated memory of a decoded body, to the node's limit. It returns the bytes that the
// caller must release, which are 0 for a small body.
func (h *handler) reserve(size int) (int, *failure) {
	switch {
	case size <= footprint.Small:
		return 0, nil
	case size > footprint.Max:
		return 0, failf(codeTooLarge, "decoding the body would take more than %d MiB: send fewer values at once, or fewer levels of Any", footprint.Max>>20)
	case !h.limits.decodedBytes.take(size):
		return 0, failf(codeBusy, "the calls at this node decode to too many bytes, this one had no effect: try again")
	default:
		return size, nil
	}
}

func checkText(body []byte) *failure {
	switch {
	case len(bytes.TrimSpace(body)) == 0:
		return failf(codeInvalid, "the body is empty: send {} for a message without fields")
	case !utf8.Valid(body) || bytes.IndexByte(body, 0) >= 0:
		return failf(codeInvalid, "the body is not UTF-8 text: convert it, and give bytes as base64")
	}
	return nil
}

func decode(body []byte, into proto.Message) *failure {
	if f := checkText(body); f != nil {
		return f
	}
	if err := (protojson.UnmarshalOptions{RecursionLimit: maxDepth}).Unmarshal(body, into); err != nil {
		return failf(codeInvalid, "the body is no JSON of %s: %.300s", into.ProtoReflect().Descriptor().FullName(), causeOf(err))
	}
	return nil
}

// encode returns a message as one line of JSON. It includes fields with zero values, but not optional
// fields that are unset.
func encode(m proto.Message) ([]byte, error) {
	b, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = json.Compact(&out, b) // protojson adds spaces that differ between programs
	return out.Bytes(), err
}

// causeOf returns the text of a protobuf error without the prefix "proto:".
func causeOf(err error) string { return strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:")) }
