package admin_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// next returns a function that returns one value of a stream at a time.
func next[T any](t *testing.T, stream func(func(T, error) bool)) func() T {
	t.Helper()
	values := make(chan T)
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	go func() {
		for value, err := range stream {
			if err != nil {
				t.Error(err)
				break
			}
			select {
			case values <- value:
			case <-done:
				return
			}
		}
		close(values)
	}()
	return func() T {
		t.Helper()
		value, ok := await.Next(t, values)
		if !ok {
			t.Fatal("the stream ended")
		}
		return value
	}
}

func TestEventsContinueAfterAnInterruption(t *testing.T) {
	w := newWorld(t)
	record := func(message string) {
		w.cfg.History.Record(client.Event{Type: client.EventNodeReady, Message: message})
	}
	record("old")
	record("1")
	c := w.client(t)
	event := next(t, c.Events(t.Context(), client.EventOptions{Tail: 1}))
	if e := event(); e.Type != client.EventReset {
		t.Fatalf("%+v", e)
	}
	last := event()
	record("2")
	for _, want := range []string{"1", "2"} {
		if last.Message != want {
			t.Fatalf("%+v, want %s", last, want)
		}
		if want == "1" {
			last = event()
		}
	}
	// All connections are cut, and an event happens before the client is back.
	w.http.CloseClientConnections()
	record("3")
	if e := event(); e.Message != "3" {
		t.Fatalf("%+v", e)
	}
	again := next(t, c.Events(t.Context(), client.EventOptions{After: last.ID, Recorded: true}))
	if e := again(); e.Message != "3" {
		t.Fatalf("%+v", e)
	}
}

func TestSlowReaderLearnsThatEventsAreLost(t *testing.T) {
	w := newWorld(t)
	w.cfg.History.Record(client.Event{Type: client.EventNodeReady, Message: "first"})
	first := w.cfg.History.Events.Read(0, 1).Values[0]
	for range 5000 {
		w.cfg.History.Record(client.Event{Type: client.EventNodeReady})
	}
	var got []client.EventType
	for e, err := range w.client(t).Events(t.Context(), client.EventOptions{After: first.ID, Recorded: true}) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, e.Type)
	}
	if len(got) != 4097 || got[0] != client.EventReset || got[1] != client.EventNodeReady {
		t.Errorf("%d events, %v first", len(got), got[:2])
	}
}

// write changes a key as the group of a running node does: it is applied, and then the node records it.
func (w *world) write(t *testing.T, key, value string) uint64 {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.setUp(t, &metadata.SetConfig{Key: key, Value: []byte(value)})
	w.cfg.History.Config.Append(w.index, []client.ConfigEvent{{Type: client.ConfigPut, Key: key, Value: []byte(value), Revision: w.index}}, 1)
	return w.index
}

func changeText(c client.ConfigEvent) string {
	return strings.TrimRight(fmt.Sprintf("%s %s %s", c.Type, c.Key, c.Value), " ")
}

func TestWatchBeginsWithThePresentValues(t *testing.T) {
	for _, tt := range []struct {
		key, prefix string
		after       int // changes before the last one; 0: no position
		want        string
	}{
		{prefix: "a/", want: "reset, put a/1 x, put a/2 y, current, put a/2 z"},
		{key: "a/2", want: "reset, put a/2 y, current, put a/2 z"},
		{key: "a/2", after: 1, want: "put a/2 z"},
		{after: 3, want: "put b x, put a/2 y, put other z, put a/2 z"},
		{prefix: "a", after: 9, want: "reset, put a/1 x, put a/2 y, current, put a/2 z"}, // before the log begins
		{key: "b", after: -99, want: "reset, put b x, current"},                          // of another cluster
		{key: "a", want: "reset, current"},
	} {
		w := newWorld(t)
		w.setUp(t, &metadata.SetConfig{Key: "a/1", Value: []byte("x")})
		w.cfg.History.Config.Reset(w.index)
		w.write(t, "c", "x")
		w.write(t, "b", "x")
		options := client.WatchOptions{Key: tt.key, Prefix: tt.prefix}
		if last := w.write(t, "a/2", "y"); tt.after != 0 {
			options.After = uint64(int(last) + 1 - tt.after)
		}
		change := next(t, w.client(t).WatchConfig(t.Context(), options))
		var got []string
		for i, text := range strings.Split(tt.want, ", ") {
			if strings.HasSuffix(text, " z") && !strings.HasSuffix(strings.Join(got, ""), "z") {
				w.write(t, "other", "z")
				w.write(t, "a/2", "z")
			}
			got = append(got, changeText(change()))
			if got[i] != text {
				t.Errorf("%+v: %q", tt, got)
				break
			}
		}
	}
}

// Keys that change while the pages of the present values are read are sent once, with the last value last.
func TestWatchWithChangesBetweenPages(t *testing.T) {
	w := newWorld(t)
	for i := range 1500 {
		w.write(t, fmt.Sprintf("k%04d", i), "old")
	}
	pages := 0
	w.on(func(m any) any {
		if _, ok := m.(*consensus.Query); ok {
			if pages++; pages == 2 { // k0001 was sent, k1400 not yet
				for _, key := range []string{"k0001", "k1400"} {
					w.setUp(t, &metadata.SetConfig{Key: key, Value: []byte("new")})
					w.cfg.History.Config.Append(w.index, []client.ConfigEvent{{Type: client.ConfigPut, Key: key, Value: []byte("new"), Revision: w.index}}, 1)
				}
			}
		}
		return nil
	})
	got := map[string][]string{}
	for c, err := range w.client(t).WatchConfig(t.Context(), client.WatchOptions{Recorded: true}) {
		if err != nil {
			t.Fatal(err)
		}
		got[c.Key] = append(got[c.Key], string(c.Value))
	}
	if len(got) != 1501 || fmt.Sprint(got["k0001"], got["k1400"], got["k0002"]) != "[old new] [new] [old]" {
		t.Errorf("%d keys, %v %v %v", len(got), got["k0001"], got["k1400"], got["k0002"])
	}
}

func TestStreamsEndWhenTheServerDrains(t *testing.T) {
	w := newWorld(t)
	res, err := http.Get(w.url + "/v1/events") //nolint:noctx // the server ends it
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	w.cfg.History.Record(client.Event{Type: client.EventNodeUnready, Message: "last"})
	if err := w.server.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(res.Body); err != nil || !strings.Contains(string(body), "last") {
		t.Errorf("%v: %q", err, body)
	}
}

func TestNumberOfStreamsIsLimited(t *testing.T) {
	w := newWorld(t)
	for range 64 {
		next(t, w.client(t).Events(t.Context(), client.EventOptions{}))()
	}
	for _, err := range w.client(t).Events(t.Context(), client.EventOptions{}) {
		if !errors.Is(err, client.CodeBusy) {
			t.Errorf("stream 65: %v", err)
		}
	}
}

func TestProxiesAreToldNotToBufferStreams(t *testing.T) {
	w := newWorld(t)
	for _, path := range []string{"/v1/events", "/v1/watch"} {
		if res, _ := (request{method: "GET", path: path + "?follow=false"}).do(t, w.url); res.Header.Get("X-Accel-Buffering") != "no" {
			t.Errorf("%s has the headers %v", path, res.Header)
		}
	}
}

func TestWatchResetsAfterARestore(t *testing.T) {
	first := newWorld(t)
	restored := newWorld(t, func(c *admin.Config) { c.Self.ClusterID = func() string { return "c2" } })
	for _, w := range []*world{first, restored} {
		w.write(t, "k", "saved")
	}
	c, err := client.New(client.Config{Addresses: []string{first.url, restored.url}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	expect := func(change func() client.ConfigEvent, texts ...string) (last client.ConfigEvent) {
		t.Helper()
		for _, want := range texts {
			if last = change(); changeText(last) != want {
				t.Fatalf("got %q, want %q", changeText(last), want)
			}
		}
		return last
	}
	running := next(t, c.WatchConfig(t.Context(), client.WatchOptions{Key: "k"}))
	current := expect(running, "reset", "put k saved", "current")
	first.write(t, "k", "lost")
	stored := client.WatchOptions{Key: "k", After: expect(running, "put k lost").Revision, Cluster: current.Cluster}

	restored.write(t, "other", "takes the revision of the lost write")
	restored.write(t, "other", "passes it")
	_ = first.http.Listener.Close()
	first.http.CloseClientConnections()
	expect(running, "reset", "put k saved", "current")
	expect(next(t, c.WatchConfig(t.Context(), stored)), "reset", "put k saved", "current")

	stored.Cluster = "c2"
	restored.write(t, "k", "new")
	expect(next(t, c.WatchConfig(t.Context(), stored)), "put k new")
}

func TestPositionsNameTheirCluster(t *testing.T) {
	w := newWorld(t)
	want := fmt.Sprintf("id: %d@c1\n", w.write(t, "k", "v"))
	if _, body := (request{method: "GET", path: "/v1/watch?follow=false"}).do(t, w.url); !strings.Contains(body, want) {
		t.Errorf("got %q, want %q", body, want)
	}
}
