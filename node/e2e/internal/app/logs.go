package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// APP_LOG names a topic that is a replicated log. A request's key is the number of a partition. Each partition has one
// writer, whose batches have two events, so an event's offset says what it must contain.
//
// This file is also built with release 8e39378, so it uses only the API of that release.
func init() {
	topic := os.Getenv("APP_LOG")
	if topic == "" {
		return
	}
	kinds = append(kinds, topiclog.Topics(topic, topiclog.Files("logs")))
	var once sync.Once
	var logs *topiclog.Client
	for name, serve := range map[string]func(logPartition, context.Context, request) (uint64, error){
		"log-append": logPartition.append, "log-read": logPartition.read, "log-trim": logPartition.trim,
		"log-start": logPartition.start, "log-end": logPartition.end,
	} {
		routes[name] = func(ctx context.Context, n *node.Node, r request) (number, error) {
			once.Do(func() { logs = topiclog.NewClient(n) })
			partition, err := strconv.ParseUint(r.Key, 10, 32)
			if err != nil {
				return nil, err
			}
			offset, err := serve(logPartition{logs, topic, uint32(partition)}, ctx, r)
			return wrapperspb.Int64(int64(offset)), err
		}
	}
}

type logPartition struct {
	logs   *topiclog.Client
	topic  string
	number uint32
}

// eventAt returns between 5 bytes and 64 KiB. Released data contains these events, so never change them.
func (p logPartition) eventAt(offset uint64) []byte {
	return append(fmt.Appendf(nil, "%d/%d ", p.number, offset), bytes.Repeat([]byte{'.'}, 1<<(offset%17))...)
}

// append stores the batch that belongs at the offset r.Amount, and returns where it is. It is safe to repeat.
func (p logPartition) append(ctx context.Context, r request) (uint64, error) {
	offset := uint64(r.Amount)
	at, err := p.logs.AppendStamped(ctx, p.topic, p.number, topiclog.Stamp{Writer: 7, Sequence: offset + 1}, p.eventAt(offset), p.eventAt(offset+1))
	return at.Offset, err
}

// read waits for the events from the offset r.ID up to r.Amount. It returns r.Amount, or the offset of a wrong event.
func (p logPartition) read(ctx context.Context, r request) (uint64, error) {
	from, err := topiclog.ParseCursor(fmt.Sprint(r.ID))
	if err != nil {
		return 0, err
	}
	next := from.Offset
	for event, err := range p.logs.Read(ctx, p.topic, p.number, from) {
		if err != nil || event.Offset != next || !bytes.Equal(event.Data, p.eventAt(next)) {
			return next, err
		}
		if next++; next == uint64(r.Amount) {
			break
		}
	}
	return next, ctx.Err()
}

// trim removes the events before the offset r.Amount, and returns the new start.
func (p logPartition) trim(ctx context.Context, r request) (uint64, error) {
	start, _, err := p.logs.Bounds(ctx, p.topic, p.number)
	if err == nil {
		start, err = p.logs.Trim(ctx, p.topic, p.number, topiclog.Cursor{TopicID: start.TopicID, Offset: uint64(r.Amount)})
	}
	return start.Offset, err
}

func (p logPartition) start(ctx context.Context, _ request) (uint64, error) {
	start, _, err := p.logs.Bounds(ctx, p.topic, p.number)
	return start.Offset, err
}

func (p logPartition) end(ctx context.Context, _ request) (uint64, error) {
	_, end, err := p.logs.Bounds(ctx, p.topic, p.number)
	return end.Offset, err
}
