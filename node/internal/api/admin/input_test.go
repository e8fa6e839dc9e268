package admin_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
)

func TestInputIsHonouredOrRefused(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"a", "b", "c"} {
		w.setUp(t, newKind(name))
	}
	const lock, other = "/v1/config/lock", `{"value":"other"}`
	for _, c := range []struct {
		request request
		want    string
	}{
		{request{method: "PUT", path: lock + "?revision=0", body: `{"value":"\ud83d\ude00"}`}, `"key":"lock"`},
		{request{method: "PUT", path: lock + "?revision=0", body: other}, "revision_mismatch"},
		{request{method: "PUT", path: lock + "?cas=0", body: other}, "is unknown"},
		{request{method: "PUT", path: lock + "?ttl=5", body: other}, "is unknown"},
		{request{method: "PUT", path: lock, body: `{"value":"x","revision":0,"Revision":null}`}, "twice"},
		{request{method: "PUT", path: lock, body: `{"value":"\ud83d"}`}, "surrogate"},
		{request{method: "PUT", path: lock, body: other, header: map[string]string{"If-Match": ""}}, "empty"},
		{request{method: "DELETE", path: lock, body: `{"revision":99}`}, "no body"},
		{request{method: "DELETE", path: lock + "?revision="}, "empty"},
		{request{method: "DELETE", path: lock + "?revision=99;"}, "malformed"},
		{request{method: "DELETE", path: lock + "?revision=98&revision=99"}, "2 times"},
		{request{method: "DELETE", path: "/v1/kinds/b", header: map[string]string{"If-Match": `"9"`}}, "If-Match"},
		{request{method: "DELETE", path: "/v1/repair/set-aside?group=g&node=1"}, "is unknown"},
		{request{method: "GET", path: "/v1/watch?key=&follow=false"}, "empty"},
		{request{method: "GET", path: "/v1/kinds?prefix=b&limit=1"}, `"name":"b"`},
		{request{method: "PUT", path: "/v1/config/bom", body: "\ufeff" + other}, `"key":"bom"`},
		{request{method: "PUT", path: "/v1/log/level", body: "\ufeff" + `{"level":"warn"}`}, `{"level":"warn"}`},
		{request{method: "PUT", path: lock, body: "\xff\xfe{\x00}\x00"}, "UTF-16"},
		{request{method: "GET", path: lock, body: "\ufeff{}\r\n"}, "😀"},
		{request{method: "PUT", path: lock, body: other, header: map[string]string{"Origin": "http://ops.example"}}, "proxy_set_header Host $http_host"},
		{request{method: "GET", path: lock + "?_=1", body: "{}"}, "😀"},
	} {
		if _, body := c.request.do(t, w.url); !strings.Contains(body, c.want) {
			t.Errorf("%+v: %s, want %s", c.request, body, c.want)
		}
	}
}

func TestRevokedTokenEndsItsStream(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	written := os.WriteFile(file, []byte("read-only+states bob s3cret"), 0o600)
	tokens, err := access.OpenTokens(file, zap.NewNop())
	if err := errors.Join(written, err); err != nil {
		t.Fatal(err)
	}
	w := newWorld(t, func(c *admin.Config) { c.Tokens = tokens })
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, w.url+"/v1/watch", nil)
	r.Header.Set("Authorization", "Bearer s3cret")
	res, err := (&http.Client{Timeout: 20 * time.Second}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if err := os.WriteFile(file, []byte("admin alice x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, res.Body); os.IsTimeout(err) || res.StatusCode != http.StatusOK {
		t.Errorf("status %d, %v; want a stream that ends", res.StatusCode, err)
	}
}
