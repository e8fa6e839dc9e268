package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

var errBrokeOff = errors.New("its answer broke off")

// watchedTransport ends a request when the body of its response stalls, for which net/http has no limit.
// All errors of a body wrap errBrokeOff.
type watchedTransport struct {
	next    http.RoundTripper
	silence time.Duration
}

func (t watchedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	response, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel(nil)
		return nil, err
	}
	timer := time.AfterFunc(t.silence, func() { cancel(fmt.Errorf("nothing arrived for %v", t.silence)) })
	response.Body = &watchedBody{body: response.Body, silence: t.silence, timer: timer, cancel: cancel}
	return response, nil
}

type watchedBody struct {
	body    io.ReadCloser
	silence time.Duration
	timer   *time.Timer
	cancel  context.CancelCauseFunc
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.timer.Reset(b.silence)
	n, err := b.body.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", errBrokeOff, err)
	}
	return n, err
}

func (b *watchedBody) Close() error {
	defer b.cancel(nil)
	b.timer.Stop()
	return b.body.Close()
}
