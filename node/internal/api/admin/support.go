package admin

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"runtime/pprof"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// bundleAPI has the answers of the API that a debug bundle contains, by file name. None of them has values of configuration keys.
var bundleAPI = []struct{ file, path string }{
	{"status.json", "/v1/status"}, {"ready.json", "/readyz?verbose"}, {"members.json", "/v1/members"}, {"peers.json", "/v1/peers"}, {"raft.json", "/v1/raft"},
	{"raft-meta.json", "/v1/raft/meta"}, {"plan.json", "/v1/plan"}, {"metrics.txt", "/metrics"}, {"events.txt", "/v1/events?follow=false&tail=1000"},
}

// getBundle answers with a tar.gz of this node's state. What can't be read is described in its place, so that the bundle of a node in trouble is as
// complete as possible. Bundles are passed on, so they have no secrets and no users' data, even for an admin.
func (s supportHandlers) getBundle(w http.ResponseWriter, r *http.Request) error {
	var b bytes.Buffer
	packed := gzip.NewWriter(&b)
	archive := tar.NewWriter(packed)
	now := time.Now()
	for _, f := range s.bundleFiles(r.Context()) {
		err := archive.WriteHeader(&tar.Header{Name: f.name, Mode: 0o600, Size: int64(len(f.content)), ModTime: now})
		if err == nil {
			_, err = archive.Write(f.content)
		}
		if err != nil {
			return fmt.Errorf("pack %s: %w", f.name, err)
		}
	}
	if err := errors.Join(archive.Close(), packed.Close()); err != nil {
		return fmt.Errorf("pack the bundle: %w", err)
	}
	w.Header().Set("Content-Type", "application/gzip")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	_, _ = w.Write(b.Bytes()) // the client may have closed the connection
	return nil
}

type bundleFile struct {
	name    string
	content []byte
}

func (s supportHandlers) bundleFiles(ctx context.Context) []bundleFile {
	files := []bundleFile{{"build.txt", buildInfo()}}
	if s.cfg.Program.Settings != nil {
		files = append(files, bundleFile{"config.yaml", []byte(s.cfg.Program.Settings())})
	}
	if s.cfg.Program.RecentLog != nil {
		files = append(files, bundleFile{"log.txt", s.cfg.Program.RecentLog()})
	}
	for _, p := range []struct {
		file, profile string
		format        int
	}{{"goroutines.txt", "goroutine", 1}, {"heap.pprof", "heap", 0}} {
		var b bytes.Buffer
		if err := pprof.Lookup(p.profile).WriteTo(&b, p.format); err != nil {
			fmt.Fprintf(&b, "error: %v\n", err)
		}
		files = append(files, bundleFile{p.file, b.Bytes()})
	}
	api := s.server().dispatch(s.router, s.server().noSuchPath)
	for _, f := range bundleAPI {
		answer := &capture{header: http.Header{}}
		request, err := http.NewRequestWithContext(forThePublic(ctx), http.MethodGet, f.path, http.NoBody)
		if err != nil {
			answer.body.WriteString("error: " + err.Error())
		} else {
			api.ServeHTTP(answer, request)
		}
		files = append(files, bundleFile{f.file, answer.body.Bytes()})
	}
	return files
}

func buildInfo() []byte {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return []byte("unknown\n")
	}
	return []byte(info.String())
}

// capture is an http.ResponseWriter that keeps the answer.
type capture struct {
	header http.Header
	body   bytes.Buffer
}

func (c *capture) Header() http.Header         { return c.header }
func (c *capture) Write(b []byte) (int, error) { return c.body.Write(b) }
func (c *capture) WriteHeader(int)             {}
func (c *capture) Flush()                      {}

func (s supportHandlers) logLevel() (*zap.AtomicLevel, error) {
	if s.cfg.Program.LogLevel == nil {
		return nil, &client.Error{Code: client.CodeNotFound, Message: "the program that runs this node doesn't let it change the log level: it has to pass node.WithLogControl"}
	}
	return s.cfg.Program.LogLevel, nil
}

func (s supportHandlers) getLogLevel(_ http.ResponseWriter, _ *http.Request) (*client.LogLevel, error) {
	level, err := s.logLevel()
	if err != nil {
		return nil, err
	}
	return &client.LogLevel{Level: level.Level().String()}, nil
}

// putLogLevel changes the level until the node restarts or reloads its configuration.
func (s supportHandlers) putLogLevel(w http.ResponseWriter, r *http.Request, decode func(*client.LogLevel) error) (*client.LogLevel, error) {
	level, err := s.logLevel()
	if err != nil {
		return nil, err
	}
	var in client.LogLevel
	if err := decode(&in); err != nil {
		return nil, err
	}
	next, err := zapcore.ParseLevel(in.Level)
	if err != nil || next > zapcore.ErrorLevel {
		return nil, invalid("level is %.50q, want debug, info, warn or error", in.Level)
	}
	s.log.Info("log level changed", zap.Stringer("from", level.Level()), zap.Stringer("to", next), zap.String("client", r.RemoteAddr))
	level.SetLevel(next)
	return s.getLogLevel(w, r)
}
