package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// batchOverhead is the least that Kafka's format adds to the key, the value and the headers of a record that is alone in its batch.
const batchOverhead = 68

// Write appends records. It checks all of them first, so a bad record keeps the others from being stored.
func (s *Service) Write(ctx context.Context, t Topic, in []client.NewRecord) (*client.RecordsWritten, error) {
	records, err := convertAll(t, in)
	if err != nil {
		return nil, err
	}
	targets, err := s.choosePartitions(ctx, t, in, records)
	if err != nil {
		return nil, err
	}
	out := &client.RecordsWritten{Records: make([]client.RecordPlace, len(records))}
	batches := map[uint32][]topiclog.Record{}
	for i, r := range records {
		if !t.HasRecords {
			r.Key = nil
		}
		for nth, number := range targets[i] {
			place := client.RecordPlace{Partition: number, Offset: uint64(len(batches[number]))}
			batches[number] = append(batches[number], r)
			if nth == 0 {
				out.Records[i] = place
			} else {
				out.Copies = append(out.Copies, place)
			}
		}
	}
	if err := t.claimDisks(batches); err != nil {
		return nil, err
	}
	firsts, err := s.appendAll(ctx, t, batches)
	if err != nil {
		return nil, err
	}
	for _, places := range [][]client.RecordPlace{out.Records, out.Copies} {
		for i := range places {
			places[i].Offset += firsts[places[i].Partition]
		}
	}
	return out, nil
}

// claimDisks lets tombstones pass, because they are how a compacted log shrinks.
func (t Topic) claimDisks(batches map[uint32][]topiclog.Record) error {
	if t.Disks == nil {
		return nil
	}
	bytes := 0
	for number, batch := range batches {
		hasValue := slices.ContainsFunc(batch, func(r topiclog.Record) bool { return r.Data != nil })
		if err := t.Disks.Check(number); err != nil && (hasValue || !t.NeedsKeys) {
			return err
		}
		for _, r := range batch {
			bytes += sizeOf(&topiclog.Event{Key: r.Key, Headers: r.Headers, Data: r.Data})
		}
	}
	t.Disks.Count(bytes)
	return nil
}

// choosePartitions returns the partitions for each record. Only a key of a compacted topic can have several (keys.go).
func (s *Service) choosePartitions(ctx context.Context, t Topic, in []client.NewRecord, records []topiclog.Record) ([][]uint32, error) {
	homeOf, err := s.logs.Partitioner(ctx, t.Name)
	if err != nil {
		return nil, err
	}
	var index *keyIndex
	if t.NeedsKeys && t.Partitions > 1 && slices.ContainsFunc(in, func(r client.NewRecord) bool { return r.Partition == nil }) {
		if index, err = s.locateKeys(ctx, t, homeOf); err != nil {
			return nil, err
		}
		defer index.release()
	}
	keyless := []uint32{0}
	if len(t.Led) > 0 {
		keyless[0] = t.Led[rand.N(len(t.Led))]
	}
	targets := make([][]uint32, len(records))
	for i, r := range records {
		switch {
		case in[i].Partition != nil:
			targets[i] = []uint32{*in[i].Partition}
		case r.Key == nil:
			targets[i] = keyless
		case index != nil:
			targets[i] = index.partitionsOf(r.Key, homeOf(r.Key))
		default:
			targets[i] = []uint32{homeOf(r.Key)}
		}
	}
	return targets, nil
}

// PartialWriteError is the Cause of a write that has failed in some of its partitions. Its text doesn't say why, so it
// can be shown to any caller.
type PartialWriteError struct {
	// Stored lists the partitions that have taken their records.
	Stored []uint32
}

func (e *PartialWriteError) Error() string {
	return fmt.Sprintf("the records for the partitions %v are stored, but those for the others may not be", e.Stored)
}

// appendAll returns the offset of the first record in each partition.
func (s *Service) appendAll(ctx context.Context, t Topic, batches map[uint32][]topiclog.Record) (map[uint32]uint64, error) {
	var (
		mu        sync.Mutex
		appending sync.WaitGroup
		faults    []error
	)
	firsts := map[uint32]uint64{}
	for number, batch := range batches {
		appending.Go(func() {
			at, err := s.logs.AppendRecords(ctx, t.Name, number, nil, batch...)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				faults = append(faults, err)
			} else {
				firsts[number] = at.Offset
			}
		})
	}
	appending.Wait()
	if len(faults) > 0 && len(firsts) > 0 { // any other code would invite the caller to send them all again
		partial := &PartialWriteError{Stored: slices.Sorted(maps.Keys(firsts))}
		message := fmt.Sprintf("%v: %v", partial, faults[0])
		return nil, &client.Error{Code: client.CodeUnknownOutcome, Message: message, Cause: partial}
	}
	return firsts, errors.Join(faults...)
}

func convertAll(t Topic, in []client.NewRecord) ([]topiclog.Record, error) {
	if len(in) == 0 || len(in) > client.MaxRecords {
		return nil, invalid("there are %d records, want 1 to %d", len(in), client.MaxRecords)
	}
	records := make([]topiclog.Record, len(in))
	for i := range in {
		if err := t.checkPartition(in[i].Partition); err != nil {
			return nil, err
		}
		var err error
		if records[i], err = convert(t, &in[i]); err != nil {
			return nil, invalid("record %d %v: nothing was stored", i+1, err)
		}
		r := &records[i]
		size := batchOverhead + sizeOf(&topiclog.Event{Key: r.Key, Headers: r.Headers, Data: r.Data})
		if t.MaxBatchBytes != nil && size > *t.MaxBatchBytes {
			return nil, fail(client.CodeTooLarge, "record %d takes %d bytes, and the topic's max.message.bytes is %d: nothing was stored",
				i+1, size, *t.MaxBatchBytes)
		}
	}
	if parts, err := (topiclog.Raw{}).Split(records); err != nil || len(parts) > 1 {
		return nil, fail(client.CodeTooLarge, "the records have more than 1 MiB: nothing was stored")
	}
	return records, nil
}

// convert returns errors that continue the words "record 1".
func convert(t Topic, in *client.NewRecord) (topiclog.Record, error) {
	r := topiclog.Record{Key: in.KeyBytes(), Data: in.ValueBytes()}
	err := checkForms(in.KeyValue)
	for _, h := range in.Headers {
		err = cmp.Or(err, checkForms(h))
		if h.KeyBytes() == nil {
			return r, errors.New("has a header without a key")
		}
		r.Headers = append(r.Headers, topiclog.Header{Key: string(h.KeyBytes()), Value: h.ValueBytes()})
	}
	switch {
	case err != nil:
		return r, err
	case in.Tombstone == (r.Data != nil):
		return r, errors.New("needs either a value or tombstone")
	case t.NeedsKeys && r.Key == nil:
		return r, fmt.Errorf("has no key, but topic %q is compacted", t.Name)
	case !t.HasRecords && (in.Tombstone || len(r.Headers) > 0):
		return r, fmt.Errorf("has headers or is a tombstone, but topic %q was created without log.records=true", t.Name)
	}
	return r, nil
}

func checkForms(kv client.KeyValue) error {
	if kv.Key != nil && kv.KeyBase64 != nil || kv.Value != nil && kv.ValueBase64 != nil {
		return errors.New("has a key or a value both as text and as base64")
	}
	return nil
}
