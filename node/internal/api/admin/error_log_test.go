package admin

import (
	"testing"

	"go.uber.org/zap"
	observed "go.uber.org/zap/zaptest/observer"
)

// Clients that cause many different errors don't fill the log.
func TestErrorsOfTheServersAreLimited(t *testing.T) {
	core, logged := observed.New(zap.WarnLevel)
	l := errorLog(zap.New(core))
	const errors = 100_000
	for port := range errors {
		l.Printf("http: TLS handshake error from 127.0.0.1:%d: EOF", port)
	}
	if n := logged.Len(); n < errorsPerSecond || n > errors/10 {
		t.Errorf("%d of %d errors were logged", n, errors)
	}
	if got, want := logged.All()[0].Message, "http: TLS handshake error from 127.0.0.1:0: EOF"; got != want {
		t.Errorf("logged %q, want %q", got, want)
	}
}
