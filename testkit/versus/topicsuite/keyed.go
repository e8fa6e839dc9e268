package topicsuite

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// steadyRate is in events a second.
const steadyRate = 2000

// With a retention, events expire after maxAge. A round lasts as long as the pause between two trims of a log, so that it
// contains one trim of each.
const maxAge, trimPause = 8 * time.Second, 5 * time.Second

// keyedAims compares our figures with those of JetStream.
var keyedAims = map[string]runner.Limit{
	"keyed/16": {AtLeast: 2.5}, "keyed/256": {AtLeast: 2}, "keyed/256/16k": {AtLeast: 2.3},
	"keyed/16/steady": {AtMost: 1}, "keyed/256/steady": {AtMost: 1.5},
}

func (t traffic) keyedName() string {
	name := fmt.Sprint("keyed/", t.Partitions)
	if t.Steady {
		name += "/steady"
	}
	if t.Deep {
		name += "/16k"
	}
	if t.CommitEvery == 0 {
		name += "/default"
	}
	if t.Remote {
		name += "/remote"
	}
	if t.Retention {
		name += "/retention"
	}
	return name
}

func (b *bench) keyedCases() (cases []runner.Case) {
	for _, steady := range []bool{false, true} {
		for _, partitions := range []int{16, 256} {
			for _, commitEvery := range []time.Duration{time.Second, 0} {
				t := traffic{Keyed: true, JSON: true, Callers: 1, Batch: 1, Partitions: partitions, Steady: steady, CommitEvery: commitEvery}
				cases = append(cases, b.keyedCase(t))
			}
		}
	}
	for _, t := range []traffic{
		{Partitions: 16, Deep: true}, {Partitions: 256, Deep: true},
		{Partitions: 16, Deep: true, Remote: true}, {Partitions: 256, Deep: true, Remote: true},
		{Partitions: 256, Deep: true, Retention: true}, {Partitions: 256, Steady: true, Retention: true},
	} {
		t.Keyed, t.JSON, t.Callers, t.Batch, t.CommitEvery = true, true, 1, 1, time.Second
		cases = append(cases, b.keyedCase(t))
	}
	return cases
}

func (b *bench) keyedCase(t traffic) runner.Case {
	measure := func(ctx context.Context, r runner.Round) (runner.Sample, error) { return b.measure(ctx, r, t) }
	c := runner.Case{Name: t.name(), Unit: "1/s", Measure: runner.Each(measure, rivven, natsSystem, natsBatched), Slow: true}
	if t.Steady {
		c.Unit = "ms"
	}
	if t.Retention {
		c.Measure = runner.Each(measure, rivven, expiring)
	}
	if t.Remote {
		c.Measure[throughKafka], c.LoopbackOnly = measure, true
	}
	if aim, ok := keyedAims[c.Name]; ok {
		for _, aim.Against = range []string{natsSystem, natsBatched} {
			c.Limits = append(c.Limits, aim)
		}
	}
	return c
}

// keyedRound warms the system up, and counts the syncs of our logs during the round that follows.
func (d *deployment) keyedRound(r runner.Round, t traffic) (result, error) {
	warmUp := r
	warmUp.For /= 2
	if t.Retention {
		r.For = trimPause
	}
	if r.System == expiring { // all its events have expired since its last round
		warmUp.For = maxAge
	}
	if _, err := d.round(warmUp, t); err != nil {
		return result{}, err
	}
	if r.System != rivven && r.System != expiring {
		return d.round(r, t)
	}
	before, err := d.syncs()
	if err != nil {
		return result{}, err
	}
	res, err := d.round(r, t)
	if err != nil {
		return res, err
	}
	after, err := d.syncs()
	res.Syncs = (after - before) / float64(res.Events) * 1000
	return res, err
}

func (d *deployment) syncs() (sum float64, _ error) {
	for _, p := range d.servers {
		answer, err := p.Ask(countSyncs)
		if err != nil {
			return 0, err
		}
		count, err := strconv.ParseFloat(answer, 64)
		if err != nil {
			return 0, err
		}
		sum += count
	}
	return sum, nil
}

// keyedLoad is one producer whose events go to random partitions, as the hashes of many keys would send them. A round
// ends only when the consumer has handled them all, so a system gains nothing by letting its consumer fall behind.
type keyedLoad struct {
	traffic
	client asyncClient
	corpus corpus
	random *rand.Rand
	// firstID is the id of the round's first event.
	firstID uint64
	// read is how many bytes of the file of arrivals have been read.
	arrivals string
	read     int64
}

// journey is the way of one event. Its times are in Unix nanoseconds, because two processes take them.
type journey struct {
	partition         int
	sentAt, handledAt int64
}

func newKeyedLoad(j job, c asyncClient) *keyedLoad {
	return &keyedLoad{traffic: *j.Traffic, client: c, corpus: newCorpus(), random: rand.New(rand.NewPCG(3, 4)), arrivals: j.arrivalsFile()}
}

func (k *keyedLoad) measure(ctx context.Context, w runner.Window) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, w.Length+roundTimeout)
	defer cancel()
	before := runner.CPU(w.Processes)
	journeys, err := k.produce(ctx, w.Length)
	if err != nil {
		return result{}, err
	}
	if err := k.awaitArrivals(ctx, journeys); err != nil {
		return result{}, err
	}
	used := runner.CPU(w.Processes) - before
	k.firstID += uint64(len(journeys))
	sample, err := k.summarize(journeys)
	sample.CPU = used / time.Duration(len(journeys))
	return result{Sample: sample, Events: len(journeys)}, err
}

// produce sends events for a time, and waits until they are acknowledged. A steady event counts as sent when it is due,
// even if the system holds up the producer.
func (k *keyedLoad) produce(ctx context.Context, length time.Duration) (journeys []journey, _ error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	pending := make(chan struct{}, k.pending())
	takeSlot := func() error {
		select {
		case pending <- struct{}{}:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	// The producer must outlive a failure, because it may be sending just then.
	producing, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	send, err := k.client.producer(producing, func(_ place, err error) {
		if err != nil {
			fail(err)
			return
		}
		<-pending
	})
	if err != nil {
		return nil, err
	}
	event, began := make([]byte, eventBytes), time.Now()
	for isLast := false; !isLast; {
		due := time.Now()
		if k.Steady {
			due = began.Add(time.Duration(len(journeys)) * time.Second / steadyRate)
			time.Sleep(time.Until(due))
		}
		isLast = due.Sub(began) >= length
		id, partition := k.firstID+uint64(len(journeys)), k.random.IntN(k.Partitions)
		binary.BigEndian.PutUint64(event, id)
		copy(event[idBytes:], k.corpus.body(id))
		journeys = append(journeys, journey{partition: partition, sentAt: due.UnixNano()})
		if err := takeSlot(); err != nil {
			return nil, err
		}
		if err := send(partition, event, isLast); err != nil {
			return nil, err
		}
	}
	for range k.pending() {
		if err := takeSlot(); err != nil {
			return nil, err
		}
	}
	return journeys, nil
}

// awaitArrivals notes when each event first reached the handler. Both systems may deliver an event again.
func (k *keyedLoad) awaitArrivals(ctx context.Context, journeys []journey) error {
	missing := len(journeys)
	return runner.Until(ctx, func() error {
		records, err := k.newArrivals()
		for record := range slices.Chunk(records, arrivalBytes) {
			id := binary.BigEndian.Uint64(record)
			if id >= k.firstID && journeys[id-k.firstID].handledAt == 0 {
				journeys[id-k.firstID].handledAt = int64(binary.BigEndian.Uint64(record[idBytes:]))
				missing--
			}
		}
		if err == nil && missing > 0 {
			return fmt.Errorf("%d of %d events were not handled", missing, len(journeys))
		}
		return err
	})
}

func (k *keyedLoad) newArrivals() ([]byte, error) {
	f, err := os.Open(k.arrivals)
	if err != nil {
		return nil, err
	}
	records, err := io.ReadAll(io.NewSectionReader(f, k.read, 1<<30))
	records = records[:len(records)/arrivalBytes*arrivalBytes]
	k.read += int64(len(records))
	return records, errors.Join(err, f.Close())
}

// summarize checks the order in each partition. The value is the median delay of steady events, and the rate of others.
func (t traffic) summarize(journeys []journey) (sample runner.Sample, _ error) {
	latest := make([]int64, t.Partitions)
	delays := make([]time.Duration, len(journeys))
	for i, j := range journeys {
		if j.handledAt < latest[j.partition] {
			return sample, fmt.Errorf("event %d was handled before an earlier one of partition %d", i, j.partition)
		}
		latest[j.partition] = j.handledAt
		delays[i] = time.Duration(j.handledAt - j.sentAt)
	}
	sample.From, sample.To = time.Unix(0, journeys[0].sentAt), time.Unix(0, slices.Max(latest))
	sample.Value = float64(len(journeys)) / sample.To.Sub(sample.From).Seconds()
	if t.Steady {
		sample.P50, sample.P99 = runner.Quantile(delays, 0.5), runner.Quantile(delays, 0.99)
		sample.Value = sample.P50.Seconds() * 1000
	}
	return sample, nil
}
