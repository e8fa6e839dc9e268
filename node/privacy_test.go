//go:build long

package node_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// marker is part of every key, state and error of the kinds below.
const marker = "s3cret"

// brokenMachine quotes its data when it fails.
type brokenMachine struct{ consensus.Machine }

func (brokenMachine) Apply(consensus.Entry) (proto.Message, error) { panic(marker + "-halt") }

// unsavedMachine does the same when it takes a snapshot.
type unsavedMachine struct{ consensus.Machine }

func (unsavedMachine) Apply(consensus.Entry) (proto.Message, error) {
	return wrapperspb.Bool(true), nil
}
func (unsavedMachine) Snapshot() (io.WriterTo, error) { return nil, errors.New(marker + "-snapshot") }

// leakyKinds fail in every way. A durable key does what its message says.
func leakyKinds(release <-chan struct{}) map[string]ringactor.Kind {
	handle := func(turn *ringactor.Turn, state *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
		state.Value = marker + "-state"
		switch text, _ := message.(*wrapperspb.StringValue); text.GetValue() {
		case "begin":
			turn.After(0, wrapperspb.String(marker+"-reminder"))
			turn.Send("order", marker+"-receiver", wrapperspb.String(marker+"-message"))
			turn.Send("order", marker+"-receiver2", wrapperspb.String("refuse"))
			turn.Run(wrapperspb.Bytes([]byte(marker)))
			turn.Publish(state)
			return state, nil
		case "refuse":
			return nil, ringactor.Refuse(marker+"_reason", marker+"-refusal")
		case "panic":
			panic(marker + "-panic")
		case "block":
			<-release
		}
		return nil, errors.New(marker + "-error")
	}
	activity := ringactor.Activity(func(context.Context, string, *wrapperspb.BytesValue) (*wrapperspb.StringValue, error) {
		return nil, errors.New(marker + "-activity")
	})
	room := actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			panic(marker + "-actor")
		}
	})
	kinds := map[string]ringactor.Kind{}
	for _, k := range []ringactor.Kind{
		ringactor.Durable("order", handle, activity, ringactor.ExposeEvent[*wrapperspb.StringValue]()),
		ringactor.Durable("stuck", handle),
		ringactor.Actors("room", room),
		ringactor.Machine("broken", func() consensus.Machine { return brokenMachine{metadata.New()} }),
		ringactor.Machine("unsaved", func() consensus.Machine { return unsavedMachine{metadata.New()} }),
	} {
		kinds[k.Name] = k.With(ringactor.Partitions(1), ringactor.Replicas(1))
	}
	return kinds
}

// routesToRead returns a path for every GET route of the API with every name in it, so that a new route is covered, too.
func routesToRead(t *testing.T, kinds, groups []string) (paths []string) {
	t.Helper()
	var api struct {
		Paths map[string]struct{ Get *struct{} }
	}
	text, err := os.ReadFile("internal/api/admin/openapi.yaml")
	if err = errors.Join(err, yaml.Unmarshal(text, &api)); err != nil {
		t.Fatal(err)
	}
	queries := map[string]string{
		"/readyz":                 "?verbose",
		"/v1/events":              "?follow=false&tail=4096",
		"/v1/watch":               "?follow=false",
		"/v1/read":                "?keys=k",
		"/v1/changes":             "?after=1",
		"/v1/topics/{name}/watch": "?follow=false",
	}
	for path, methods := range api.Paths {
		names := kinds
		if strings.Contains(path, "{group}") {
			names = groups
		}
		for _, name := range names {
			fill := strings.NewReplacer("{name}", name, "{group}", name, "{node}", "1", "{id}", "1", "{key}", "k", "{collection}", "c")
			if methods.Get != nil {
				paths = append(paths, fill.Replace(path)+queries[path])
			}
		}
	}
	slices.Sort(paths)
	return append(slices.Compact(paths), "/", "/debug/pprof/goroutine?debug=2")
}

func TestUsersDataReachesOnlyThoseWhoMayReadStates(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	release := make(chan struct{})
	defer close(release)
	kinds, f := leakyKinds(release), newFleet(t, 1)
	cfg := f.config(0)
	cfg.Admin.HealthBind, cfg.Admin.TokenFile = "127.0.0.1:0", filepath.Join(t.TempDir(), "tokens")
	const tokens = "admin a admin-token\nread-only b viewer-token\nread-only+states c support-token\ncaller:order,stuck,broken d caller-token\n" +
		"caller+states:room e other-kind-token\nkeys:jobs/ f worker-token\n"
	if err := os.WriteFile(cfg.Admin.TokenFile, []byte(tokens), 0o600); err != nil {
		t.Fatal(err)
	}
	spans, logged, level := tracetest.NewInMemoryExporter(), &lockedBuffer{}, zap.NewAtomicLevelAt(zap.DebugLevel)
	traces := sdktrace.NewTracerProvider(sdktrace.WithSyncer(spans))
	log := zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), zapcore.AddSync(logged), level))
	n, err := f.tryStart(cfg, node.WithKinds(slices.Collect(maps.Values(kinds))...), node.WithTracerProvider(traces),
		node.WithLogger(log), node.WithLogControl(level))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	api, health := "http://"+n.AdminAddress(), "http://"+n.HealthAddress()
	ask := func(method, url, token string) string { return answerText(ctx, t, method, url, token) }

	traced, span := traces.Tracer("test").Start(ctx, "plant")
	plant := func(kind, step string) {
		_, _ = ringactor.Request[proto.Message](traced, n, kinds[kind], marker+"-key", wrapperspb.String(step)) // most fail
	}
	for _, step := range []string{"begin", "panic", "refuse"} {
		plant("order", step)
	}
	go plant("stuck", "block")
	go plant("room", "panic")
	go func() {
		_, _ = ringactor.Apply[proto.Message](traced, n, kinds["broken"], marker, wrapperspb.String(marker))
	}()
	if _, err := ringactor.Apply[proto.Message](traced, n, kinds["unsaved"], marker, wrapperspb.String(marker)); err != nil {
		t.Fatal(err)
	}
	span.End()
	groups := n.Store().Reader.Groups()
	ask("POST", api+"/v1/raft/"+groups[slices.IndexFunc(groups, func(g string) bool { return strings.Contains(g, "unsaved") })]+"/snapshot", "admin-token")
	plantKeysAndLocks(ctx, t, n.Coordination())
	for _, path := range []string{"/v1/config", "/v1/locks", "/v1/leases", "/v1/events?follow=false&tail=4096"} {
		if text := ask("GET", api+path, "support-token"); !strings.Contains(text, marker) {
			t.Errorf("a token that may read states gets %.300q at %s", text, path)
		}
	}
	until(t, "those who may read states see the details", time.Minute, func() error {
		status, log := ask("GET", api+"/v1/status", "support-token"), logged.String()
		for text, parts := range map[string][]string{status: {"-key", "-error", "-halt", "-snapshot"}, log: {"-panic", "-actor", "-activity", "-receiver"}} {
			for _, part := range parts {
				if !strings.Contains(text, marker+part) {
					return fmt.Errorf("%s is missing in %.3000s", part, text)
				}
			}
		}
		if !strings.Contains(status, "handler_blocked") {
			return errors.New(status)
		}
		return nil
	})

	expectClean := func(outlet, text string, wanted ...string) {
		t.Helper()
		if i := strings.Index(text, marker); i >= 0 {
			t.Errorf("%s has users' data: %q", outlet, text[max(i-120, 0):min(i+40, len(text))])
		}
		for _, want := range wanted {
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %q", outlet, want)
			}
		}
	}
	causes := []string{"handler_blocked", "reminders_failing", "replica_halted", "snapshot_failing"}
	expectClean("the health address", ask("GET", health+"/readyz?verbose", "admin-token"), causes...)
	expectClean("the status", ask("GET", api+"/v1/status", "viewer-token"), causes...)
	expectClean("the bundle", ask("GET", api+"/debug/bundle", "admin-token"), append(causes, "the handler panicked", "replica halted")...)
	expectClean("the traces", fmt.Sprintf("%+v", spans.GetSpans()), "ring request")
	for _, path := range routesToRead(t, slices.Collect(maps.Keys(kinds)), n.Store().Reader.Groups()) {
		expectClean("the health address at "+path, ask("GET", health+path, ""))
		for _, token := range []string{"", "viewer-token", "caller-token", "other-kind-token", "worker-token"} {
			if token == "caller-token" && strings.HasPrefix(path, "/v1/kinds/order/") && strings.HasSuffix(path, "/events") {
				continue // the kind exposes them to this token
			}
			if token == "other-kind-token" && path == "/v1/kinds/room/actors/keys" {
				continue // the token may read the states of this kind
			}
			text := ask("GET", api+path, token)
			expectClean(path+" with "+token, text)
			if strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(marker))) {
				t.Errorf("%s with %s has an encoded value: %.300q", path, token, text)
			}
		}
	}
}

// plantKeysAndLocks puts the marker into names, and into the values of the names that routesToRead asks for.
func plantKeysAndLocks(ctx context.Context, t *testing.T, c *coord.Client) {
	t.Helper()
	for _, key := range []string{"k", marker + "-setting"} {
		if _, err := c.Put(ctx, key, []byte(marker)); err != nil {
			t.Fatal(err)
		}
	}
	lease, err := c.Lease(ctx, time.Minute, marker+"-lease")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"order", marker + "-election"} {
		if _, err := lease.Campaign(ctx, name, []byte(marker)); err != nil {
			t.Fatal(err)
		}
	}
}

// answerText returns the headers and the unpacked body of an answer.
func answerText(ctx context.Context, t *testing.T, method, url, token string) string {
	t.Helper()
	var body io.Reader
	if method == http.MethodPut {
		body = strings.NewReader(`{"value":""}`)
	}
	r, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if unpacked, notPacked := gzip.NewReader(bytes.NewReader(b)); err == nil && notPacked == nil {
		b, err = io.ReadAll(unpacked)
	}
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(res.Header, string(b))
}
