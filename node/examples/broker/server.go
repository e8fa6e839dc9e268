package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

var newline = []byte("\n")

// routes serves all partitions through any node. Each line of a body is an event.
func routes(n *cli.Node) http.Handler {
	s, mux := server{n}, http.NewServeMux()
	mux.Handle("PUT /topics/{topic}", route(s.create))
	mux.Handle("GET /topics/{topic}", route(s.count))
	mux.Handle("POST /topics/{topic}/{partition}", route(s.produce))
	mux.Handle("GET /topics/{topic}/{partition}/{offset}", route(s.consume))
	return http.NewCrossOriginProtection().Handler(mux)
}

type server struct{ *cli.Node }

// create gives a missing topic one partition, and answers as count does.
func (s server) create(r *http.Request) ([]byte, error) {
	if answer, err := s.count(r); !errors.Is(err, partition.ErrNotFound) {
		return answer, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second) // Ensure would wait for missing nodes for ever
	defer cancel()
	if err := s.Topics().Ensure(ctx, r.PathValue("topic"), topic.Config{Partitions: 1}); err != nil {
		return nil, err
	}
	return s.count(r)
}

// count answers with the number of partitions.
func (s server) count(r *http.Request) ([]byte, error) {
	keys, err := eventlog.Partitions(r.Context(), s.Node.Node, r.PathValue("topic"))
	return fmt.Append(nil, len(keys)), err
}

func (s server) key(r *http.Request) (topic.Key, error) {
	keys, err := eventlog.Partitions(r.Context(), s.Node.Node, r.PathValue("topic"))
	if err != nil {
		return topic.Key{}, err
	}
	i, err := strconv.Atoi(r.PathValue("partition"))
	if err != nil || i < 0 || i >= len(keys) {
		return topic.Key{}, fmt.Errorf("%w: the partition is %.20q, want 0 to %d", partition.ErrNotFound, r.PathValue("partition"), len(keys)-1)
	}
	return keys[i], nil
}

// originOf returns the optional parameters writer and sequence, with which a batch can be repeated.
func originOf(r *http.Request) (*eventlog.Origin, error) {
	query := r.URL.Query()
	if !query.Has("writer") && !query.Has("sequence") {
		return nil, nil
	}
	writer, badWriter := strconv.ParseUint(query.Get("writer"), 10, 64)
	sequence, badSequence := strconv.ParseUint(query.Get("sequence"), 10, 64)
	if badWriter != nil || badSequence != nil {
		return nil, fmt.Errorf("%w: writer is %.20q and sequence %.20q, want two numbers", partition.ErrInvalid, query.Get("writer"), query.Get("sequence"))
	}
	return &eventlog.Origin{Writer: writer, Sequence: sequence}, nil
}

// produce answers with the offset of the first line.
func (s server) produce(r *http.Request) ([]byte, error) {
	key, err := s.key(r)
	if err != nil {
		return nil, err
	}
	origin, err := originOf(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, eventlog.MaxAppend+1)) // enough for Produce to refuse it
	if err != nil {
		return nil, err
	}
	var events [][]byte
	for line := range bytes.Lines(body) {
		events = append(events, bytes.TrimSuffix(line, newline))
	}
	offset, err := eventlog.ProduceOnce(r.Context(), s.Node.Node, key, origin, events...)
	return fmt.Append(nil, offset), err
}

// consume answers with the high watermark, and then with the next lines from an offset on.
func (s server) consume(r *http.Request) ([]byte, error) {
	key, err := s.key(r)
	if err != nil {
		return nil, err
	}
	offset, err := strconv.ParseUint(r.PathValue("offset"), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("%w: the offset is %.20q, want a number from 0", partition.ErrInvalid, r.PathValue("offset"))
	}
	events, high, err := eventlog.Consume(r.Context(), s.Node.Node, key, offset)
	return append(fmt.Appendln(nil, high), bytes.Join(append(events, nil), newline)...), err
}

type route func(*http.Request) ([]byte, error)

func (serve route) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch answer, err := serve(r); {
	case err == nil:
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		_, _ = w.Write(answer) // the client reports it
	case errors.Is(err, partition.ErrUnknownOutcome):
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	case errors.Is(err, partition.ErrNotFound):
		http.Error(w, err.Error(), http.StatusNotFound)
	case errors.Is(err, partition.ErrInvalid), errors.Is(err, partition.ErrTooLarge):
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}
