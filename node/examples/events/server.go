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
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// A read waits for new events for most of its time.
	requestTimeout, readWait = 5 * time.Second, 4500 * time.Millisecond
	// maxBody is that of an append, in which each event takes one more byte, just as its line break does.
	maxBody = storage.MaxBytes
)

// server answers for all partitions, whichever nodes lead them.
type server struct {
	topics *topic.Client
	logs   *topiclog.Client
}

func newServer(n *node.Node) server { return server{n.Topics(), topiclog.NewClient(n)} }

// request is what a command asks of a node. All but the lines travel in the URL's query.
type request struct {
	topic            string
	partition        uint32
	writer, sequence uint64
	cursor           topiclog.Cursor
	since            time.Time // where a read without a cursor begins
	wait             bool
	lines            []byte
}

// answer has lines that were read, the cursor after them, and the end of the log. All but the lines travel in headers.
type answer struct {
	lines     []byte
	next, end topiclog.Cursor
	// partitions is the size of the topic. Only the answer to a read without a cursor has it.
	partitions int
}

// open returns the end of a log. It creates a missing topic with one partition.
func (s server) open(ctx context.Context, r request) (a answer, err error) {
	_, a.end, err = s.logs.Bounds(ctx, r.topic, r.partition)
	if errors.Is(err, partition.ErrNotFound) && r.partition == 0 {
		if err = s.create(ctx, r.topic); err == nil {
			_, a.end, err = s.logs.Bounds(ctx, r.topic, r.partition)
		}
	}
	return a, err
}

func (s server) create(ctx context.Context, name string) error {
	return s.topics.Ensure(ctx, name, topic.Config{Partitions: 1, Settings: &topic.Settings{"log.compression": "s2"}})
}

// append stores each line as an event, unless the log already has this writer's batch with this sequence.
func (s server) append(ctx context.Context, r request) (answer, error) {
	events := bytes.Split(bytes.TrimSuffix(r.lines, []byte("\n")), []byte("\n"))
	stamp := topiclog.Stamp{Writer: r.writer, Sequence: r.sequence, After: r.cursor}
	_, err := s.logs.AppendStamped(ctx, r.topic, r.partition, stamp, events...)
	return answer{}, err
}

// read returns the next events after a cursor, until it has about a megabyte.
func (s server) read(ctx context.Context, r request) (a answer, err error) {
	if r.cursor == (topiclog.Cursor{}) {
		described, _ := s.topics.Stale().Describe(ctx, r.topic) // only for a hint; the read reports what is wrong
		a.partitions = len(described.Partitions)
	}
	if r.cursor == (topiclog.Cursor{}) && !r.since.IsZero() {
		if r.cursor, err = s.logs.Seek(ctx, r.topic, r.partition, r.since); err != nil {
			return a, err
		}
	}
	var wait time.Duration
	if r.wait {
		wait = readWait
	}
	page, err := s.logs.Fetch(ctx, r.topic, r.partition, r.cursor, storage.MaxBytes, wait)
	a.next, a.end = page.Next, page.End
	for _, event := range page.Events {
		a.lines = append(append(a.lines, event.Data...), '\n')
		a.end.Offset = event.Next.Offset + event.Behind // without a leader, that lies beyond the safe events
	}
	return a, err
}

func (s server) routes(*cli.Node) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("PUT /events", operation(s.open))
	mux.Handle("POST /events", operation(s.append))
	mux.Handle("GET /events", operation(s.read))
	return http.NewCrossOriginProtection().Handler(mux)
}

type operation func(context.Context, request) (answer, error)

// ServeHTTP answers 400 if another attempt is useless, 503 if this one had no effect, and 504 if it may have had one.
func (op operation) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	parsed, err := parseRequest(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	a, err := op(ctx, parsed)
	if err != nil {
		http.Error(w, err.Error(), statusOf(err))
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Next", a.next.String())
	w.Header().Set("End", a.end.String())
	w.Header().Set("Partitions", strconv.Itoa(a.partitions))
	_, _ = w.Write(a.lines) // the client notices a failure
}

func statusOf(err error) int {
	if errors.Is(err, partition.ErrUnknownOutcome) {
		return http.StatusGatewayTimeout
	}
	for _, final := range []error{partition.ErrInvalid, partition.ErrTooLarge, partition.ErrNotFound} {
		if errors.Is(err, final) {
			return http.StatusBadRequest
		}
	}
	return http.StatusServiceUnavailable
}

func parseRequest(r *http.Request) (request, error) {
	var faults []error
	query := r.URL.Query()
	number := func(name string, bits int) uint64 {
		value, err := strconv.ParseUint(query.Get(name), 10, bits)
		if err != nil {
			faults = append(faults, fmt.Errorf("the %s is %.30q, want a number of %d bits", name, query.Get(name), bits))
		}
		return value
	}
	parsed := request{topic: query.Get("topic"), partition: uint32(number("partition", 32)), wait: query.Get("wait") == "true"}
	if r.Method == http.MethodPost {
		parsed.writer, parsed.sequence = number("writer", 64), number("sequence", 64)
	}
	var badSince, badCursor, badBody error
	if since := query.Get("since"); since != "" {
		parsed.since, badSince = time.Parse(time.RFC3339, since)
	}
	parsed.cursor, badCursor = topiclog.ParseCursor(query.Get("cursor"))
	parsed.lines, badBody = io.ReadAll(http.MaxBytesReader(nil, r.Body, maxBody))
	return parsed, errors.Join(append(faults, badSince, badCursor, badBody)...)
}
