package topicsuite

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/payload"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	// An event begins with the id of its batch. The rest is random or JSON, and the same in each batch.
	eventBytes, idBytes = payload.EventBytes, payload.IDBytes
	// readable is how much is appended before the reads are measured.
	readable = 128 << 20
)

// client is the callers' connection to a system. It is safe for concurrent use.
type client interface {
	// append stores a batch, whose events lie one after the other, and doesn't keep its memory.
	append(ctx context.Context, partition int, batch []byte) (place, error)
	// read yields a partition's events from a batch on. The caller stops before the end of the partition.
	read(ctx context.Context, partition int, from place) iter.Seq2[[]byte, error]
	close()
}

// place is where a system says that it has stored a batch. A log counts its batches from 0, and may hold several partitions.
type place struct {
	log   int
	index uint64
}

// stored is a batch that was acknowledged.
type stored struct {
	place
	partition int
	id        uint64
}

// callers append and read, and compare each answer with what was acknowledged before.
type callers struct {
	traffic
	client  client
	handler handler
	pattern []byte
	buffers [][]byte // one for each producer
	ids     atomic.Uint64

	mu sync.Mutex
	// unchecked has the batches since the last check, and checked the earlier ones of each partition, in its order.
	unchecked []stored
	checked   [][]stored
	lengths   map[int]uint64 // of the logs at the last check
}

func newCallers(t traffic, c client) *callers {
	cs := &callers{traffic: t, client: c, pattern: t.pattern(), checked: make([][]stored, t.Partitions), lengths: map[int]uint64{}}
	for range producers {
		cs.buffers = append(cs.buffers, slices.Clone(cs.pattern))
	}
	return cs
}

func connect(ctx context.Context, j job) (client, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if j.isNATS() {
		return connectNATS(ctx, j)
	}
	if j.System == throughKafka {
		return connectKafka(ctx, j)
	}
	return connectRivven(ctx, j)
}

// call is the callers' process.
func call(ctx context.Context, j job) error {
	c, err := connect(ctx, j)
	if err != nil {
		return err
	}
	defer c.close()
	if j.Traffic.Keyed {
		load := newKeyedLoad(j, c.(asyncClient))
		return answerRounds(j, func(w runner.Window) (result, error) { return load.measure(ctx, w) })
	}
	cs, batches := newCallers(*j.Traffic, c), j.Partitions
	cs.handler = newHandler(j)
	if cs.Reads {
		batches = max(batches, readable/cs.batchBytes())
	}
	if err := cs.fill(ctx, batches); err != nil {
		return err
	}
	return answerRounds(j, func(w runner.Window) (result, error) {
		sample, err := cs.measure(ctx, w)
		return result{Sample: sample}, err
	})
}

// answerRounds gets the length of each round as a line, and prints its result.
func answerRounds(j job, measure func(runner.Window) (result, error)) error {
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		length, err := time.ParseDuration(in.Text())
		if err != nil {
			return err
		}
		res, err := measure(runner.Window{Length: length, Processes: append(slices.Clone(j.Servers), os.Getpid())})
		if err != nil {
			return err
		}
		res.Case = j.Traffic.name()
		if err := json.NewEncoder(os.Stdout).Encode(res); err != nil {
			return err
		}
	}
	return nil
}

func (cs *callers) fill(ctx context.Context, batches int) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if err := runner.Share(producers, batches, func(caller, _ int) error { return cs.append(ctx, caller) }); err != nil {
		return err
	}
	return cs.check(ctx)
}

// measure returns the rate in MiB a second, and the processor time for a MiB.
func (cs *callers) measure(ctx context.Context, w runner.Window) (runner.Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*w.Length+roundTimeout)
	defer cancel()
	one := func(caller int) error { return cs.append(ctx, caller) }
	if cs.Reads {
		readers := make([]func() error, cs.Callers)
		for i := range readers {
			next, stop := iter.Pull(cs.tour(ctx, i))
			defer stop()
			readers[i] = func() error {
				err, _ := next() // a tour doesn't end
				return err
			}
		}
		one = func(caller int) error { return readers[caller]() }
	}
	var sample runner.Sample
	var err error
	switch {
	case cs.Produces:
		sample, err = cs.produce(ctx, w)
	case cs.Consumes:
		sample, err = cs.consume(ctx, w)
	default:
		sample, err = w.Run(cs.Callers, one)
	}
	if err != nil {
		return sample, err
	}
	mib := float64(cs.batchBytes()) / (1 << 20)
	sample.Value, sample.CPU = sample.Value*mib, time.Duration(float64(sample.CPU)/mib)
	return sample, cs.check(ctx)
}

// append gives the partitions their batches in turn.
func (cs *callers) append(ctx context.Context, caller int) error {
	id, batch := cs.ids.Add(1), cs.buffers[caller]
	for event := range slices.Chunk(batch, eventBytes) {
		binary.BigEndian.PutUint64(event, id)
	}
	partition := int(id % uint64(cs.Partitions))
	at, err := cs.client.append(ctx, partition, batch)
	if err != nil {
		return err
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.unchecked = append(cs.unchecked, stored{at, partition, id})
	return nil
}

// check fails unless the acknowledged batches fill the logs without a gap or an overlap. It also reads some of them
// back, spread over the round. No caller may be running.
func (cs *callers) check(ctx context.Context) error {
	batches := cs.unchecked
	cs.unchecked = nil
	slices.SortFunc(batches, func(a, b stored) int { return cmp.Compare(a.index, b.index) })
	for _, b := range batches {
		if want := cs.lengths[b.log]; b.index != want {
			return fmt.Errorf("a batch was acknowledged as number %d of log %d, want %d", b.index, b.log, want)
		}
		cs.lengths[b.log]++
		cs.checked[b.partition] = append(cs.checked[b.partition], b)
	}
	const samples = 16
	for i, step := len(batches)-1, len(batches)/samples+1; i >= 0; i -= step {
		for err := range cs.compare(ctx, batches[i:i+1]) {
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// tour reads a caller's share of the partitions again and again, each from its start, and yields after each batch.
func (cs *callers) tour(ctx context.Context, caller int) iter.Seq[error] {
	return func(yield func(error) bool) {
		for turn := caller; ; turn += cs.Callers {
			for err := range cs.compare(ctx, cs.checked[turn%cs.Partitions]) {
				if !yield(err) {
					return
				}
			}
		}
	}
}

// compare reads consecutive batches of one partition, and checks every byte. It yields after each batch.
func (cs *callers) compare(ctx context.Context, batches []stored) iter.Seq[error] {
	return func(yield func(error) bool) {
		rest, want := batches, cs.pattern
		for event, err := range cs.client.read(ctx, batches[0].partition, batches[0].place) {
			b := rest[0]
			if err == nil && (len(event) != eventBytes || binary.BigEndian.Uint64(event) != b.id || !bytes.Equal(event[idBytes:], want[idBytes:eventBytes])) {
				err = fmt.Errorf("batch %d of log %d has an event that was not appended there", b.index, b.log)
			}
			if err != nil {
				yield(err)
				return
			}
			if want = want[eventBytes:]; len(want) > 0 {
				continue
			}
			if rest, want = rest[1:], cs.pattern; !yield(nil) || len(rest) == 0 {
				return
			}
		}
		yield(fmt.Errorf("log %d ends before its batch %d", rest[0].log, rest[0].index))
	}
}
