package events

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/configkeys"
)

const maxEvents = 4096

// History is what one process of a node has seen happen. It is safe for concurrent use.
type History struct {
	// Events has the positions 1, 2, 3 and so on.
	Events *Log[client.Event]
	// Config has the changes of the configuration by log index, which is their revision. One command may change several keys.
	Config *Log[[]client.ConfigEvent]

	env     actors.Env
	metrics actors.Metrics
	id      string // of this history: another process of the node has another one
	// seen is the last index of the metadata that the recorder has handled. It outlives a restart of the
	// recorder, which alone uses it. Config may be further, because the coordinator fills it too.
	seen uint64
}

// NewHistory returns an empty history.
func NewHistory(env actors.Env, metrics actors.Metrics) *History {
	id := env.NewID()
	return &History{
		Events: NewLog[client.Event](maxEvents), Config: NewLog[[]client.ConfigEvent](configkeys.MaxBytes),
		env: env, metrics: metrics, id: hex.EncodeToString(id[:4]),
	}
}

// Record adds an event, with the present time and the next position.
func (h *History) Record(e client.Event) {
	h.metrics.Counter("rivven_node_events_total", "Events that the node recorded, by type.", "type", string(e.Type)).Add(1)
	e.Time = h.env.Now().UTC()
	h.Events.mu.Lock()
	defer h.Events.mu.Unlock()
	position := h.Events.last + 1
	e.ID = h.eventID(position, e.Time)
	h.Events.append(position, e, 1)
}

// eventID names a position. The time is for readers who continue with the history of another node.
func (h *History) eventID(position uint64, at time.Time) string {
	return fmt.Sprintf("%d-%s-%d", position, h.id, at.UnixMilli())
}

// Position returns the id of a position at the present time, from which a reader can continue.
func (h *History) Position(position uint64) string { return h.eventID(position, h.env.Now()) }

// Resume returns the position of an event id in this history. If the id is of another node or process, it returns the position from
// which on events are later than that event, and false, because some may be missing.
func (h *History) Resume(id string) (position uint64, complete bool, err error) {
	parts := strings.Split(id, "-")
	if len(parts) != 3 {
		return 0, false, fmt.Errorf("%.100q is not the id of an event", id)
	}
	position, err = strconv.ParseUint(parts[0], 10, 64)
	if err != nil {
		return 0, false, fmt.Errorf("%.100q is not the id of an event", id)
	}
	at, err := strconv.ParseInt(parts[2], 10, 64)
	if err != nil {
		return 0, false, fmt.Errorf("%.100q is not the id of an event", id)
	}
	h.Events.mu.Lock()
	defer h.Events.mu.Unlock()
	if parts[1] == h.id && position <= h.Events.last {
		return max(position, h.Events.start), position >= h.Events.start, nil
	}
	position = h.Events.start
	for _, r := range h.Events.records {
		if r.value.Time.UnixMilli() <= at {
			position = r.position
		}
	}
	return position, false, nil
}

// Tail returns the position before the last events.
func (h *History) Tail(events uint64) uint64 {
	h.Events.mu.Lock()
	defer h.Events.mu.Unlock()
	return max(h.Events.last-min(events, h.Events.last), h.Events.start)
}
