package otlp

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

// exporter sends spans with OTLP 1: https://opentelemetry.io/docs/specs/otlp/#otlphttp.
type exporter struct {
	url       *url.URL
	protobuf  bool // instead of JSON
	gzip      bool
	headers   http.Header
	http      *http.Client
	log       *zap.Logger
	logged    time.Time // when a failure was last logged
	notBefore time.Time // of the next request, also one with other spans
}

const logInterval = time.Minute // between two log lines about spans that could not be sent

// Limits of repeated requests. The SDK also gives up a batch after 30 s.
const (
	maxAttempts = 5
	maxPause    = time.Hour
)

// ExportSpans sends a batch. It logs failures itself: the SDK would write them to the standard error in its own format.
// The SDK calls it once at a time.
func (e *exporter) ExportSpans(ctx context.Context, spans []trace.ReadOnlySpan) error {
	if len(spans) == 0 {
		return nil
	}
	if err := e.send(ctx, spans); err != nil && time.Since(e.logged) >= logInterval {
		e.logged = time.Now()
		e.log.Warn("traces not sent", zap.Error(err))
	}
	return nil
}

var retries = backoff.Policy{Min: 250 * time.Millisecond, Max: 4 * time.Second}

// send repeats a request while the collector is unreachable or overloaded.
func (e *exporter) send(ctx context.Context, spans []trace.ReadOnlySpan) error {
	body, header, err := e.marshal(encode(spans))
	if err != nil {
		return fmt.Errorf("encode %d spans: %w", len(spans), err)
	}
	for attempt := range maxAttempts {
		if !realtime.Sleep(ctx, time.Until(e.notBefore)) {
			return fmt.Errorf("send %d spans: %w", len(spans), cmp.Or(err, errors.New("the collector has asked for a pause")))
		}
		var again bool
		if again, err = e.post(ctx, body, header); err == nil {
			return nil
		}
		if !again {
			break
		}
		if pause := retries.At(attempt) + rand.N(retries.Min); time.Until(e.notBefore) < pause { //nolint:gosec // jitter
			e.notBefore = time.Now().Add(pause)
		}
	}
	return fmt.Errorf("send %d spans: %w", len(spans), err)
}

func (e *exporter) marshal(r request) (body []byte, header http.Header, err error) {
	header = e.headers.Clone()
	if e.protobuf {
		header.Set("Content-Type", "application/x-protobuf")
		body = r.protobuf()
	} else {
		header.Set("Content-Type", "application/json")
		body, err = json.Marshal(r)
	}
	if err != nil || !e.gzip {
		return body, header, err
	}
	header.Set("Content-Encoding", "gzip")
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(body)
	err = errors.Join(err, w.Close())
	return packed.Bytes(), header, err
}

// post sends one request, and reports whether it may be repeated.
func (e *exporter) post(ctx context.Context, body []byte, header http.Header) (again bool, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url.String(), bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	r.Header = header
	answer, err := e.http.Do(r)
	if err != nil {
		return true, err
	}
	defer func() { _ = answer.Body.Close() }()
	reason, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<20)) // all, so that the connection is used again
	if answer.StatusCode/100 == 2 {
		return false, nil
	}
	switch answer.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		again = true
		e.notBefore = time.Now().Add(min(retryAfter(answer.Header.Get("Retry-After")), maxPause))
	}
	return again, fmt.Errorf("%s answered %s: %.256q", e.url.Redacted(), answer.Status, reason)
}

// retryAfter reads seconds or a date. Anything else is no pause.
func retryAfter(text string) time.Duration {
	if at, err := http.ParseTime(text); err == nil {
		return time.Until(at)
	}
	seconds, _ := strconv.ParseInt(text, 10, 32)
	return time.Duration(seconds) * time.Second
}

// Shutdown implements trace.SpanExporter.
func (e *exporter) Shutdown(context.Context) error {
	e.http.CloseIdleConnections()
	return nil
}
