package s3

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/s3test"
)

const alphabet = "abcdefghijklmnopqrstuvwxyz"

// filled returns a directory in which each of the objects contains the alphabet.
func filled(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		if err := bucket.Directory(dir).Put(t.Context(), name, []byte(alphabet)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func connect(t *testing.T, dir string, network s3test.Network) node.Bucket {
	t.Helper()
	b, err := Open(s3test.Start(t, dir, network))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Readers of archives fetch ahead in bursts, and each new connection costs round trips and a handshake.
func TestBurstsOfDownloadsReuseConnections(t *testing.T) {
	const atOnce, bursts = 48, 3
	var clients sync.Map
	var requests, connections atomic.Int64
	var arrived [bursts]sync.WaitGroup
	for i := range arrived {
		arrived[i].Add(atOnce)
	}
	b := connect(t, filled(t, "a"), func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder) {
		if _, isKnown := clients.LoadOrStore(r.RemoteAddr, true); !isKnown {
			connections.Add(1)
		}
		burst := &arrived[(requests.Add(1)-1)/atOnce]
		burst.Done()
		burst.Wait()
		s3test.Deliver(w, r, answer)
	})
	for range bursts {
		var downloads sync.WaitGroup
		for range atOnce {
			downloads.Go(func() {
				if _, err := b.Get(t.Context(), "a", 0, 5); err != nil {
					t.Error(err)
				}
			})
		}
		downloads.Wait()
	}
	if got := connections.Load(); got != atOnce {
		t.Errorf("%d bursts of %d downloads have opened %d connections", bursts, atOnce, got)
	}
}

func TestDownloadGoesOnWhereItBrokeOff(t *testing.T) {
	for name, network := range map[string]s3test.Network{
		"the connection breaks": func(w http.ResponseWriter, _ *http.Request, answer *httptest.ResponseRecorder) {
			s3test.Send(w, answer, 2)
		},
		"a proxy ends the body as if it were whole": func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder) {
			answer.Body.Truncate(min(answer.Body.Len(), 2))
			s3test.Deliver(w, r, answer)
		},
		"a proxy ignores the range": func(w http.ResponseWriter, _ *http.Request, answer *httptest.ResponseRecorder) {
			w.Header().Set("Last-Modified", answer.Header().Get("Last-Modified"))
			_, _ = io.WriteString(w, alphabet)
		},
		"the body has no length": func(w http.ResponseWriter, _ *http.Request, answer *httptest.ResponseRecorder) {
			maps.Copy(w.Header(), answer.Header())
			w.Header().Del("Content-Length")
			w.WriteHeader(answer.Code)
			_ = http.NewResponseController(w).Flush()
			_, _ = w.Write(answer.Body.Bytes())
		},
	} {
		b := connect(t, filled(t, "a"), network)
		for length, want := range map[int64]string{15: alphabet[3:18], 100: alphabet[3:]} {
			if got, err := b.Get(t.Context(), "a", 3, length); err != nil || string(got) != want {
				t.Errorf("%s: got %q and %v, want %q", name, got, err, want)
			}
		}
	}
}

func TestDownloadDoesNotMixTwoObjects(t *testing.T) {
	for _, next := range []string{strings.ToUpper(alphabet), "AB", ""} {
		dir := bucket.Directory(filled(t, "a"))
		var requests atomic.Int32
		b := connect(t, string(dir), func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder) {
			if requests.Add(1) > 1 {
				s3test.Deliver(w, r, answer)
				return
			}
			err := dir.Delete(r.Context(), []string{"a"})
			if next != "" {
				err = dir.Put(r.Context(), "a", []byte(next))
			}
			if err != nil {
				t.Error(err)
			}
			s3test.Send(w, answer, 5)
		})
		got, err := b.Get(t.Context(), "a", 0, 26)
		if deleted := next == ""; string(got) != next || (err != nil) != deleted || errors.Is(err, fs.ErrNotExist) != deleted {
			t.Errorf("got %q and %v, want %q", got, err, next)
		}
	}
}

func TestListingGoesOnWhereItBrokeOff(t *testing.T) {
	var requests atomic.Int32
	dir := filled(t, "f/0", "f/1/x", "f/2", "f/3", "f/4/x", "f/5", "f/6", "f/7", "f/8", "f/9")
	b := connect(t, dir, func(w http.ResponseWriter, _ *http.Request, answer *httptest.ResponseRecorder) {
		s3test.Send(w, answer, answer.Body.Len()-30*int(requests.Add(1)%2))
	})
	objects, err := b.List(t.Context(), "f/", "0")
	var names []string
	for _, o := range objects {
		names = append(names, o.Name)
	}
	if got := strings.Join(names, " "); err != nil || got != "1/ 2 3 4/ 5 6 7 8 9" {
		t.Errorf("got %q and %v", got, err)
	}
}

// A store with a retention rule refuses to replace an object. That also hits a write that is repeated
// because its answer was lost.
func TestLockedObjects(t *testing.T) {
	b := connect(t, t.TempDir(), func(w http.ResponseWriter, r *http.Request, _ *httptest.ResponseRecorder) {
		switch {
		case r.Method == http.MethodGet:
			w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
			_, _ = io.WriteString(w, alphabet)
		case r.Header.Get("Content-Md5") == "" || r.Header.Get("X-Amz-Bypass-Governance-Retention") != "":
			t.Errorf("%s lacks the checksum that object lock requires, or bypasses the lock", r.Method)
		case r.Method == http.MethodPut:
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
		default:
			_, _ = io.WriteString(w, "<DeleteResult><Error><Key>a</Key><Code>AccessDenied</Code></Error></DeleteResult>")
		}
	})
	if err := b.Put(t.Context(), "a", []byte(alphabet)); err != nil {
		t.Errorf("the same data again: %v", err)
	}
	if err := b.Put(t.Context(), "a", []byte(alphabet[:25])); err == nil {
		t.Error("other data passes for written")
	}
	if err := b.Delete(t.Context(), []string{"a"}); err == nil || !strings.Contains(err.Error(), "retention") {
		t.Errorf("a refused delete: %v", err)
	}
}
