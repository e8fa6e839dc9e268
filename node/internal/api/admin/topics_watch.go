package admin

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/streams"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// watchedTopics is one value of topic.Client.WatchDeltas.
type watchedTopics struct {
	deltas []topic.Delta
	err    error
}

// watchTopics streams the assignments of topics. The watch stands still until the client has taken its last changes,
// so nothing queues up for a slow client.
func (s topicHandlers) watchTopics(w http.ResponseWriter, r *http.Request) error {
	if err := s.server().checkCurrent(); err != nil {
		return err
	}
	return eventHandlers(s).serveStream(w, r, func(out *streams.Stream) error {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		feed := topicFeed{next: make(chan watchedTopics, 1), changed: make(chan struct{}, 1), sent: make(chan struct{}, 1)}
		go feed.fill(ctx, s.topics().WatchDeltas(ctx, r.PathValue("name")))
		select {
		case <-feed.changed:
			return feed.stream(out, <-feed.next)
		case <-time.After(s.cfg.RequestTimeout):
			return &client.Error{Code: client.CodeUnavailable, Message: "this node has not loaded the metadata: ask another node"}
		}
	})
}

// topicFeed hands the values of a watch to a stream, one at a time.
type topicFeed struct {
	next    chan watchedTopics
	changed chan struct{} // next may have a value
	sent    chan struct{} // the stream has written the last value
}

func (f topicFeed) fill(ctx context.Context, watch iter.Seq2[[]topic.Delta, error]) {
	for deltas, err := range watch {
		f.next <- watchedTopics{deltas, err}
		select {
		case f.changed <- struct{}{}:
		default:
		}
		select {
		case <-f.sent:
		case <-ctx.Done():
			return
		}
	}
}

func (f topicFeed) stream(out *streams.Stream, now watchedTopics) error {
	events := slices.Concat([]client.TopicEvent{{Type: client.TopicsReset}}, topicEvents(now.deltas), []client.TopicEvent{{Type: client.TopicsCurrent}})
	for taken := true; now.err == nil; {
		for _, event := range events {
			if err := out.Send("", event); err != nil {
				return err
			}
		}
		if taken {
			f.sent <- struct{}{}
		}
		if !out.Wait(f.changed, "") {
			return nil
		}
		select {
		case now = <-f.next:
			events, taken = topicEvents(now.deltas), true
		default:
			events, taken = nil, false
		}
	}
	return now.err
}

func topicEvents(deltas []topic.Delta) []client.TopicEvent {
	events := make([]client.TopicEvent, len(deltas))
	for i, d := range deltas {
		d.Topic.Partitions = d.Partitions
		events[i] = client.TopicEvent{Type: client.TopicChanged, Topic: new(topicOf(d.Topic))}
		if d.Deleted {
			events[i].Type = client.TopicDeleted
		}
	}
	return events
}
