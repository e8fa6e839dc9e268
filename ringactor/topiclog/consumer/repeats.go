package consumer

import (
	"context"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// In the test kit, events come again in pages with other boundaries, as they do after a crash. That doesn't go for a consumer
// with ExactlyOnce, to which only the events of an aborted call come again.

func (w *worker) who() boundary.Actor { return boundary.Actor{Kind: w.name, Key: w.key} }

// takePage removes the next page from the buffer. In the test kit, it sometimes begins with the last event of the page before.
func (w *worker) takePage(maxEvents int) topiclog.Page {
	test := boundary.TestOf(w.system)
	if test == nil || w.isExactlyOnce {
		return w.buffer.take(maxEvents, w.pageBytes)
	}
	last, next := w.lastEvent, w.buffer.rest.Events[0]
	fits := last != nil && w.maxEvents == 0 && max(sizeOf(last), 1)+max(sizeOf(&next), 1) <= w.pageBytes
	if fits && test.Faults.Draw(boundary.Occasion{Actor: w.who(), What: "the start of a page"}, boundary.RepeatedEvent).Sort != "" {
		test.Tell(boundary.Line{Actor: w.who(), IsFault: true}, "offset %d comes again, in a page with later events", last.Offset)
		w.buffer.rest.Events = slices.Insert(w.buffer.rest.Events, 0, *last)
		maxEvents = max(maxEvents, 2)
	}
	page := w.buffer.take(maxEvents, w.pageBytes)
	w.lastEvent = new(page.Events[len(page.Events)-1])
	return page
}

// deliver calls the app's function. In the test kit, the events sometimes come again in two halves.
func (w *worker) deliver(ctx context.Context, test *boundary.Test, page topiclog.Page) error {
	if test == nil {
		return w.handle(ctx, w.agent, page)
	}
	again := buffer{rest: page}
	again.rest.Events = slices.Clone(page.Events)
	err := w.handle(ctx, w.agent, page)
	if err != nil || test.Faults.Draw(boundary.Occasion{Actor: w.who(), What: "a page"}, boundary.LostResult).Sort == "" {
		return err
	}
	test.Tell(boundary.Line{Actor: w.who(), IsFault: true}, "the page before offset %d comes again", page.Next.Offset)
	for err == nil && !again.isEmpty() {
		err = w.handle(ctx, w.agent, again.take((len(page.Events)+1)/2, w.pageBytes))
	}
	return err
}
