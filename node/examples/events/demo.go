package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	demoTopic = "orders"
	// demoLeader leads whenever it can, so that the README can say which node to kill.
	demoLeader = 2
)

// demo lets every node write and read. Under "dev" they share a terminal, so the first that has an event prints it.
type demo struct {
	mu   sync.Mutex
	next uint64
}

func (d *demo) run(ctx context.Context, s server, node uint64) {
	pause := func(seconds uint64) bool { return live.Sleep(ctx, nil, time.Duration(seconds)*time.Second) == nil }
	end, err := prepareDemo(ctx, s, node)
	for err != nil && pause(1) { // the other nodes may still be starting
		end, err = prepareDemo(ctx, s, node)
	}
	go func() {
		for ctx.Err() == nil {
			end = d.show(ctx, s, end)
			pause(1)
		}
	}()
	producer := s.logs.Producer(demoTopic)
	report := func(_ topiclog.Cursor, err error) {
		if err != nil && ctx.Err() == nil {
			fmt.Printf("node %d can't append: %v\n", node, err)
			producer.Resume(0)
		}
	}
	for number, delay := 1, node; pause(delay); number, delay = number+1, 3 {
		if err := producer.Send(0, fmt.Appendf(nil, "order %d from node %d", number, node), report); err != nil {
			report(topiclog.Cursor{}, err)
		}
	}
}

func prepareDemo(ctx context.Context, s server, node uint64) (end topiclog.Cursor, _ error) {
	opened, err := s.open(ctx, request{topic: demoTopic})
	if err == nil && node == demoLeader {
		err = s.topics.Elect(ctx, demoTopic, 0, topic.Election{Node: node})
	}
	return opened.end, err
}

// show prints events until a read fails, and returns where to go on.
func (d *demo) show(ctx context.Context, s server, at topiclog.Cursor) topiclog.Cursor {
	for event, err := range s.logs.Read(ctx, demoTopic, 0, at) {
		if lost, ok := errors.AsType[*topiclog.LostError](err); ok {
			fmt.Println(lost)
			d.mu.Lock()
			d.next = 0
			d.mu.Unlock()
			return lost.Next
		}
		if err != nil {
			break
		}
		p, _ := s.topics.Locate(ctx, topic.Key{Topic: demoTopic}) // only to show it
		d.mu.Lock()
		if event.Offset >= d.next {
			fmt.Printf("offset %-3d leader %d  in sync %-7v  %s\n", event.Offset, p.Leader, fmt.Sprint(slices.Sorted(slices.Values(p.InSync))), printable(string(event.Data)))
			d.next = event.Offset + 1
		}
		d.mu.Unlock()
		at = event.Next
	}
	return at
}
