package streams_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/streams"
)

func TestStreamEndsWhenItsNodeStaysStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stale, ended atomic.Bool
		open := streams.New(actors.NoMetrics, &streams.Currency{Patience: 10 * time.Second, Check: func() error {
			if stale.Load() {
				return errors.New("no leader\nis known")
			}
			return nil
		}})
		w := httptest.NewRecorder()
		go func() {
			defer ended.Store(true)
			_ = open.Serve(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), true, func(out *streams.Stream) error {
				for out.Wait(nil, "7") {
				}
				return nil
			})
		}()
		after := func(d time.Duration, isStale, wantEnded bool) {
			t.Helper()
			stale.Store(isStale)
			<-time.After(d)
			synctest.Wait()
			if ended.Load() != wantEnded {
				t.Fatalf("after %v the stream has ended: %v", d, !wantEnded)
			}
		}
		after(time.Minute, false, false)
		after(10*time.Second, true, false)
		after(time.Second, false, false)
		after(10*time.Second, true, false)
		after(time.Second, true, true)
		if got := w.Body.String(); !strings.HasSuffix(got, "id: 7\n\nevent: end\n: no leader is known\n\n") {
			t.Errorf("%q", got)
		}
	})
}
