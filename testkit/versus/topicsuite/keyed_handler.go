package topicsuite

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/testkit/versus/payload"
)

// arrivalBytes is the size of a record in the file of arrivals: an event's id, and when it was handled in Unix nanoseconds.
const arrivalBytes = idBytes + 8

func (j job) arrivalsFile() string { return filepath.Join(j.Dir, "arrivals") }

// corpus contains so many different events that a batch never has one twice, which would flatter its compression.
type corpus []byte

func newCorpus() corpus { return payload.Orders(2 * deepPending) }

// body returns what follows an id in its event.
func (c corpus) body(id uint64) []byte { return c[id*eventBytes%uint64(len(c)):][idBytes:eventBytes] }

// keyedHandler is the function of both systems' consumers of keyed events. It tells the callers of their arrivals through a
// file, which it writes at intervals, because a write for each page would count against the system with the smaller pages.
type keyedHandler struct {
	corpus corpus
	file   string

	mu        sync.Mutex // guards unwritten
	unwritten []byte
}

func newKeyedHandler(j job) *keyedHandler {
	return &keyedHandler{corpus: newCorpus(), file: j.arrivalsFile()}
}

// handle checks every byte of an event.
func (h *keyedHandler) handle(event []byte) error {
	if len(event) != eventBytes || !bytes.Equal(event[idBytes:], h.corpus.body(binary.BigEndian.Uint64(event))) {
		return errors.New("an event was never sent")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.unwritten) == 0 {
		time.AfterFunc(50*time.Millisecond, h.write)
	}
	h.unwritten = append(h.unwritten, event[:idBytes]...)
	h.unwritten = binary.BigEndian.AppendUint64(h.unwritten, uint64(time.Now().UnixNano()))
	return nil
}

func (h *keyedHandler) write() {
	h.mu.Lock()
	records := h.unwritten
	h.unwritten = nil
	h.mu.Unlock()
	f, err := os.OpenFile(h.file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = f.Write(records)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "a consumer:", err) // the callers will miss these events
	}
}

func (h *keyedHandler) kind(commitEvery time.Duration) ringactor.Kind {
	return consumer.New("check", "events0", func(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
		for i := range page.Events {
			if err := h.handle(page.Events[i].Data); err != nil {
				return err
			}
		}
		return nil
	}, consumer.CommitEvery(commitEvery))
}
