package topicsuite

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// trickled is the number of batches whose way to the handler is timed in each round.
const trickled = 200

// handler is the function of both systems' consumers. They may run in the servers, so it talks to the callers through two files.
type handler struct {
	pattern []byte
	// hold stops the handler while it exists, and receipts gets a line for each page.
	hold, receipts string
}

// receipt says which batches a page has completed.
type receipt struct {
	At  time.Time
	IDs []uint64
}

func newHandler(j job) handler {
	return handler{j.Traffic.pattern(), filepath.Join(j.Dir, "hold"), filepath.Join(j.Dir, "receipts")}
}

// handle checks every byte of a page, whose first event has the given offset.
func (h handler) handle(offset uint64, events [][]byte) error {
	for _, err := os.Stat(h.hold); err == nil; _, err = os.Stat(h.hold) {
		time.Sleep(2 * time.Millisecond)
	}
	r := receipt{At: time.Now()}
	for i, event := range events {
		want := h.pattern[(int(offset)+i)*eventBytes%len(h.pattern):]
		if !bytes.Equal(event[idBytes:], want[idBytes:eventBytes]) {
			return errors.New("an event was not appended there")
		}
		if len(want) == eventBytes {
			r.IDs = append(r.IDs, binary.BigEndian.Uint64(event))
		}
	}
	f, err := os.OpenFile(h.receipts, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(r), f.Close())
}

// await returns when each batch first reached the handler, by its id, once that many have.
func (h handler) await(ctx context.Context, batches uint64) (handled map[uint64]time.Time, _ error) {
	handled = map[uint64]time.Time{}
	read := 0
	return handled, runner.Until(ctx, func() error {
		lines, err := os.ReadFile(h.receipts)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(lines[read:]) {
			var r receipt
			if err := json.Unmarshal(line, &r); err != nil {
				return err
			}
			read += len(line)
			for _, id := range r.IDs {
				if handled[id].IsZero() {
					handled[id] = r.At
				}
			}
		}
		if uint64(len(handled)) < batches {
			return fmt.Errorf("%d of %d batches were handled", len(handled), batches)
		}
		return nil
	})
}

// consume measures how fast the consumers work off a backlog, and then how long single batches take from their append to the handler.
func (cs *callers) consume(ctx context.Context, w runner.Window) (sample runner.Sample, _ error) {
	h, backlog := cs.handler, readable/cs.batchBytes()
	if _, err := h.await(ctx, cs.ids.Load()); err != nil {
		return sample, err
	}
	if err := errors.Join(os.WriteFile(h.hold, nil, 0o600), cs.fill(ctx, backlog)); err != nil {
		return sample, err
	}
	before := runner.CPU(w.Processes)
	sample.From = time.Now()
	if err := os.Remove(h.hold); err != nil {
		return sample, err
	}
	handled, err := h.await(ctx, cs.ids.Load())
	if err != nil {
		return sample, err
	}
	sample.CPU = (runner.CPU(w.Processes) - before) / time.Duration(backlog)
	sample.To = slices.MaxFunc(slices.Collect(maps.Values(handled)), time.Time.Compare)
	sample.Value = float64(backlog) / sample.To.Sub(sample.From).Seconds()
	delays, err := cs.trickle(ctx)
	sample.P50, sample.P99 = runner.Quantile(delays, 0.5), runner.Quantile(delays, 0.99)
	return sample, err
}

func (cs *callers) trickle(ctx context.Context) (delays []time.Duration, _ error) {
	sent := map[uint64]time.Time{}
	for range trickled {
		time.Sleep(5 * time.Millisecond)
		sent[cs.ids.Load()+1] = time.Now()
		if err := cs.append(ctx, 0); err != nil {
			return nil, err
		}
	}
	handled, err := cs.handler.await(ctx, cs.ids.Load())
	for id, at := range sent {
		delays = append(delays, handled[id].Sub(at))
	}
	return delays, err
}

func (h handler) kind() ringactor.Kind {
	return consumer.New("check", "events0", func(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
		events := make([][]byte, len(page.Events))
		for i, event := range page.Events {
			events[i] = event.Data
		}
		return h.handle(page.Next.Offset-uint64(len(events)), events)
	})
}
