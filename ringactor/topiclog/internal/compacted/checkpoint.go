package compacted

import (
	"context"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Checkpoint is what one leader's cleaner leaves at the end of a log, so that the next needn't read the whole log again.
//
// A cleaner writes one only while the log's base is whole and no later base waits for its trim. Copies are prefixes of
// each other, so the same holds for any copy without gaps whose last hidden event is that checkpoint. The fields only
// decide when the log is scanned, and what operators are shown. No record is ever removed on their word.
type Checkpoint struct {
	// These are the fields of the base's [Summary].
	Records         uint64
	Bytes, ClosedMs int64

	// Policy is a hash of the settings under which the records below ScannedEnd were judged, at ScannedMs.
	Policy, ScannedEnd uint64
	ScannedMs          int64
	// The other fields are those of the cleaner's plan with the same names.
	CleanEnd                     uint64
	CleanBytes, ScannedBytes     int64
	RemovableMs, ExpiresMs       int64
	AllowedRecords, AllowedBytes int64
}

func (p *Checkpoint) fields(c *codec) {
	c.unsigned(&p.Records, &p.Policy, &p.ScannedEnd, &p.CleanEnd)
	for _, field := range []*int64{&p.Bytes, &p.ClosedMs, &p.ScannedMs, &p.CleanBytes, &p.ScannedBytes, &p.RemovableMs, &p.ExpiresMs, &p.AllowedRecords, &p.AllowedBytes} {
		c.signed(field)
	}
}

// Summary describes the base to which the checkpoint belongs.
func (p *Checkpoint) Summary(b *Base) Summary {
	return Summary{Horizon: b.Horizon, Records: p.Records, Bytes: p.Bytes, ClosedMs: p.ClosedMs, Extension: b.Extension, covered: b.Horizon}
}

// LastCheckpoint returns the log's last hidden event and its offset, if that is a checkpoint of the present base. Otherwise it
// returns nil. A log can only be read forwards, so it tries the last offset, then the 4 before that, then 16, and so on.
func (v *View) LastCheckpoint(ctx context.Context, b Bounds) (_ *Checkpoint, offset uint64, _ error) {
	for end, width := b.StoredEnd, uint64(1); end > b.Base.Horizon; width *= 4 {
		from := end - min(width, end-b.Base.Horizon)
		last, offset, err := v.lastHidden(ctx, from, end)
		switch {
		case isGap(err):
			return nil, 0, nil
		case err != nil:
			return nil, 0, err
		case last == nil:
			end = from
		case last.Horizon == b.Base.Horizon:
			return last.Checkpoint, offset, nil
		default:
			return nil, 0, nil
		}
	}
	return nil, 0, nil
}

// lastHidden returns nil if there are only records from one offset up to another.
func (v *View) lastHidden(ctx context.Context, from, to uint64) (last *Hidden, offset uint64, _ error) {
	for from < to {
		c, err := v.readHidden(ctx, from, storage.MaxBytes)
		if err != nil || len(c.Batches) == 0 {
			return nil, 0, err
		}
		for i, batch := range c.Batches {
			if c.hidden[i] != nil {
				last, offset = c.hidden[i], batch.Offset
			}
			from = batch.End().Offset
		}
	}
	return last, offset, nil
}
