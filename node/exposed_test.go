package node_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// newNotes returns a kind that counts the strings of a key and publishes them. It also publishes
// the count, which it doesn't expose.
func newNotes(name string, options ...ringactor.KindOption) ringactor.Kind {
	return ringactor.Durable(name, func(turn *ringactor.Turn, count *wrapperspb.Int32Value, message proto.Message) (proto.Message, error) {
		count.Value++
		turn.Publish(count)
		turn.Publish(message)
		return count, nil
	}, ringactor.Replicas(1), ringactor.Expose[*wrapperspb.StringValue, *wrapperspb.Int32Value](), ringactor.ExposeEvent[*wrapperspb.StringValue]()).With(options...)
}

// kindsClient uses the routes of kinds at one server.
type kindsClient struct {
	t    *testing.T
	ctx  context.Context
	base string
}

func (c kindsClient) send(method, path, body, header, value string) *http.Response {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.ctx, method, c.base+"/v1/kinds/"+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer s3cret")
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(header, value)
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = res.Body.Close() })
	return res
}

// post sends a text, which is also the request id, until the outcome is known.
func (c kindsClient) post(kind, key, text string) string {
	c.t.Helper()
	for {
		segment := strings.ReplaceAll(url.PathEscape(key), ".", "%2E")
		res := c.send("POST", kind+"/keys/"+segment+"/StringValue", `"`+text+`"`, "Idempotency-Key", text)
		if body, _ := io.ReadAll(res.Body); res.StatusCode != 503 && res.StatusCode != 504 {
			return strings.TrimSpace(string(body))
		}
	}
}

// eventFrame has an event, or the error that ends the stream.
type eventFrame struct{ ID, Key, Message, Code string }

// open returns a function that reads the next frame with data, or else the answer's error.
func (c kindsClient) open(path, lastID string) func() eventFrame {
	c.t.Helper()
	res := c.send("GET", path, "", "Last-Event-ID", lastID)
	lines := bufio.NewScanner(res.Body)
	return func() (f eventFrame) {
		c.t.Helper()
		for lines.Scan() {
			if id, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
				f.ID = id
			}
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok || res.StatusCode != 200 {
				if err := json.Unmarshal([]byte(data), &f); err != nil {
					c.t.Fatal(err)
				}
				return f
			}
		}
		return eventFrame{Code: "closed"}
	}
}

func TestHTTPEvents(t *testing.T) {
	t.Parallel()
	notes := newNotes("note", ringactor.Partitions(2))
	brief := newNotes("brief", ringactor.Partitions(1), ringactor.EventRetention(time.Hour, 1<<20))
	f, tokens := newFleet(t, 1), filepath.Join(t.TempDir(), "tokens")
	setTokens := func(text string) {
		if err := os.WriteFile(tokens, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const granted = "caller:note,brief shop s3cret"
	setTokens(granted)
	cfg := f.config(0)
	cfg.Admin.TokenFile = tokens
	n, err := f.tryStart(cfg, node.WithKinds(notes, brief))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	mux := http.NewServeMux()
	mux.Handle("/api/", http.StripPrefix("/api", ringactor.Handler(n, notes, brief)))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	app, admin := kindsClient{t, ctx, server.URL + "/api"}, kindsClient{t, ctx, "http://" + n.AdminAddress()}
	expect := func(next func() eventFrame, key, message string) eventFrame {
		t.Helper()
		got := next()
		if got.Key != key || got.Message != message {
			t.Fatalf("got %+v, want %q of key %q", got, message, key)
		}
		return got
	}
	expectEnd := func(next func() eventFrame, codes ...string) {
		t.Helper()
		if got := next(); !slices.Contains(codes, got.Code) {
			t.Errorf("got %+v, want the codes %q", got, codes)
		}
	}

	app.post("note", "first", "old")
	all := admin.open("note/events?after=now", "")
	var last eventFrame
	for _, key := range []string{"/", "a//b/", ".", "..", "100%", "%2F", "ключ", "events"} {
		if got := app.post("note", key, "a") + admin.post("note", key, "a") + admin.post("note", key, "b"); got != "112" {
			t.Errorf("key %q: the answers are %s, want 1, 1 and 2", key, got)
		}
		last = expect(all, key, "a")
		expect(all, key, "b")
	}
	expect(app.open("note/events", last.ID), "events", "b")
	first := expect(admin.open("note/keys/%2F/events", ""), "/", "a")
	ofKey := app.open("note/keys/%2F/events?after="+first.ID, "")
	expect(ofKey, "/", "b")
	expectEnd(app.open("note/keys/other/events", first.ID), "invalid")
	expectEnd(admin.open("note/events", "nonsense"), "invalid")

	app.post("brief", "k", "early")
	early := expect(app.open("brief/events", ""), "k", "early")
	for i := range 8 {
		if _, err := ringactor.Request[proto.Message](ctx, n, brief, "k", wrapperspb.Bytes(make([]byte, 200<<10))); err != nil {
			t.Fatal(i, err)
		}
	}
	app.post("brief", "k", "late")
	for lost := false; !lost && ctx.Err() == nil; { // the partition may drop events later
		for _, err := range ringactor.WatchKind(ctx, n, brief, ringactor.Since(ringactor.Cursor(early.ID))) {
			lost = errors.Is(err, ringactor.ErrCursorLost)
			break
		}
	}
	expectEnd(admin.open("brief/events", early.ID), "cursor_lost")

	// On a slow machine a connection may close without the last frame.
	setTokens("caller:brief shop s3cret")
	expectEnd(all, "shutting_down", "closed")
	setTokens(granted)
	all = admin.open("note/events?after=now", "")
	if err := n.Shutdown(ctx); err != nil {
		t.Error(err)
	}
	expectEnd(all, "shutting_down", "closed")
	expectEnd(ofKey, "unavailable")
	if ctx.Err() != nil {
		t.Error("a stream ended only with the test")
	}
}
