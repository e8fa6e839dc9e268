package s3

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/s3test"
)

// connectAs returns a store whose connections all go to the server on loopback, whatever their host name.
func connectAs(t *testing.T, destination string, silence time.Duration, network s3test.Network) *store {
	t.Helper()
	_, address, _ := strings.Cut(s3test.Start(t, filled(t, "a"), network), "http://")
	d, err := bucket.Parse(destination)
	if err != nil {
		t.Fatal(err)
	}
	s, err := newStore(d, watchedTransport{&http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}}, silence})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

const someStore = "s3://backups?region=test&endpoint=http://store.test"

func TestAddressing(t *testing.T) {
	for option, want := range map[string]string{"": "store.test/backups/", "&addressing=path": "store.test/backups/", "&addressing=host": "backups.store.test/"} {
		s := connectAs(t, someStore+option, maxSilence, func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder) {
			if got := strings.TrimSuffix(r.Host+r.URL.Path, "check/x"); got != want {
				t.Errorf("with %q, a request goes to %s, want %s", option, got, want)
			}
			s3test.Deliver(w, r, answer)
		})
		if err := bucket.Check(t.Context(), s, "x"); err != nil {
			t.Error(err)
		}
	}
}

func TestStalledAnswersAreAskedForAgain(t *testing.T) {
	await.Medium(t)
	var stall atomic.Bool
	s := connectAs(t, someStore, time.Second/2, func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder) {
		stalls := stall.Swap(false)
		if !stalls {
			s3test.Deliver(w, r, answer)
			return
		}
		s3test.Send(w, answer, 5)
		<-r.Context().Done()
	})
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout/10)
	defer cancel()
	stall.Store(true)
	if got, err := s.Get(ctx, "a", 0, 26); err != nil || string(got) != alphabet {
		t.Errorf("get: %q, %v", got, err)
	}
	stall.Store(true)
	if got, err := s.List(ctx, "", ""); err != nil || len(got) != 1 {
		t.Errorf("list: %v, %v", got, err)
	}
}

func TestDownloadWithoutProgressEnds(t *testing.T) {
	var requests atomic.Int32
	b := connect(t, filled(t, "a"), func(w http.ResponseWriter, _ *http.Request, answer *httptest.ResponseRecorder) {
		requests.Add(1)
		s3test.Send(w, answer, 0)
	})
	if _, err := b.Get(t.Context(), "a", 0, 26); !bucket.IsOutage(err) || requests.Load() != attempts {
		t.Errorf("after %d requests: %v", requests.Load(), err)
	}
}
