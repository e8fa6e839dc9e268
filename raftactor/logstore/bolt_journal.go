package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/journal"
)

// JournalFile is the name of the journal in the data directory. Records are appended to it, with one sync for each commit, and moved to the
// database later. After a crash the database is not usable without it.
const JournalFile = "raft.journal"

// pendingRecords are in the journal, and not in the database yet. Their sequence numbers are consecutive.
type pendingRecords struct {
	first   uint64 // sequence number of records[0]
	records []storedRecord
	size    pendingSize
}

// pendingSize is the space that records take.
type pendingSize struct {
	journal  int64
	database int64 // at most, once they are there
}

// storedRecord is a sealed record and the segment that it belongs to.
type storedRecord struct {
	segment uint64
	body    []byte
	frame   uint64 // of the journal
	undoes  bool   // one of its ops does
}

// find returns nil if the database has the record.
func (p *pendingRecords) find(at location) []byte {
	if i := at.seq - p.first; at.seq >= p.first && i < uint64(len(p.records)) {
		return p.records[i].body
	}
	return nil
}

// add appends a record that follows those before it.
func (p *pendingRecords) add(seq uint64, r storedRecord) {
	if len(p.records) == 0 {
		p.first = seq
	}
	p.records = append(p.records, r)
	p.size.journal += journal.FrameBytes(len(r.body))
	p.size.database += databaseBytes(len(r.body))
}

// remove removes the first records.
func (p *pendingRecords) remove(count int) {
	for _, r := range p.records[:count] {
		p.size.journal -= journal.FrameBytes(len(r.body))
		p.size.database -= databaseBytes(len(r.body))
	}
	p.first, p.records = p.first+uint64(count), append([]storedRecord(nil), p.records[count:]...)
}

// oldest returns the number of records in the oldest frames. These end when their records that are not obsolete have maxBytes, or when the other frames take no more
// than keepBytes in the journal.
func (p *pendingRecords) oldest(x *index, maxBytes, keepBytes int64) int {
	referred, left := x.refersTo(p.first, len(p.records)), p.size.journal
	for i, r := range p.records {
		if i > 0 && r.frame != p.records[i-1].frame && (maxBytes <= 0 || left <= keepBytes) {
			return i
		}
		if left -= journal.FrameBytes(len(r.body)); r.undoes || referred[i] {
			maxBytes -= int64(len(r.body))
		}
	}
	return len(p.records)
}

// apply notes what the index found out about an op.
func (p *pendingRecords) apply(o *op) {
	if o.undoes {
		p.records[o.at.seq-p.first].undoes = true
	}
}

// withoutObsolete returns the first records, with an empty one in place of each that nothing needs any longer. On a busy group a snapshot has replaced most entries before
// they are moved to the database.
func (p *pendingRecords) withoutObsolete(x *index, count int) []storedRecord {
	records := slices.Clone(p.records[:count])
	referred := x.refersTo(p.first, len(p.records))
	for i := range records {
		if r := &records[i]; !r.undoes && !referred[i] {
			r.body = beginRecord(nil)
			sealRecord(r.body, r.segment, p.first+uint64(i))
		}
	}
	return records
}

// databaseBytes returns an upper bound of the space that a record needs in the database.
func databaseBytes(record int) int64 {
	if record > smallRecord {
		return int64(record) + 3*boltfile.PageSize
	}
	return 2 * (int64(record) + 64)
}

func (f *recordBatch) databaseBytes() (size int64) {
	for _, r := range f.records {
		size += databaseBytes(len(r.body))
	}
	return size
}

// encodeFrame returns the parts of a journal frame: segment, first sequence number, number of records and their sizes as uvarints, then the
// records.
func (f *recordBatch) encodeFrame() [][]byte {
	head := binary.AppendUvarint(make([]byte, 0, 64), f.segment)
	head = binary.AppendUvarint(head, f.first)
	head = binary.AppendUvarint(head, uint64(len(f.records)))
	parts := make([][]byte, 1, 1+len(f.records))
	for _, r := range f.records {
		head = binary.AppendUvarint(head, uint64(len(r.body)))
		parts = append(parts, r.body)
	}
	parts[0] = head
	return parts
}

func decodeFrame(data []byte) (first uint64, records []storedRecord, err error) {
	r := recordReader{rest: data}
	segment, first, count := r.uint(), r.uint(), r.uint()
	if count > uint64(len(r.rest)) {
		return 0, nil, errMalformed
	}
	sizes := make([]uint64, count)
	for i := range sizes {
		sizes[i] = r.uint()
	}
	for _, size := range sizes {
		records = append(records, storedRecord{segment: segment, body: r.bytes(size)})
	}
	if len(r.rest) > 0 {
		r.fail()
	}
	return first, records, r.err
}

func journalDamage(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, journal.ErrNewer):
		return fmt.Errorf("%w: %w", ErrNewerFormat, err)
	}
	return &DamageError{Detail: "journal file: " + err.Error()}
}

// openJournal opens the journal and adds the records that the database doesn't have to the index. A database that is complete may have none.
func (s *bolt) openJournal(found *fileScan) error {
	needed := found.found[string(journalKey)]
	err := s.openJournalFile()
	if errors.Is(err, os.ErrNotExist) {
		if needed {
			return journalDamage(fmt.Errorf("%s is missing, and acknowledged writes with it: restore the file", JournalFile))
		}
		return nil
	}
	var frames []journal.Frame
	if err == nil {
		frames, err = s.journal.Recover(found.identity.DirectoryID, found.identity.Generation, found.journaled)
	}
	if !needed && !errors.Is(err, journal.ErrOlderDatabase) {
		if err != nil && s.journal != nil {
			_ = s.journal.Close()
			s.journal = nil // another one is created
		}
		return nil
	}
	if err != nil {
		return journalDamage(err)
	}
	for _, f := range frames {
		if err := s.pending.replay(f, s.index); err != nil {
			return journalDamage(fmt.Errorf("frame %d: %w", f.Number, err))
		}
	}
	return nil
}

func (s *bolt) openJournalFile() error {
	path := filepath.Join(s.dir, JournalFile)
	file, err := s.opts.openJournalFile(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err == nil {
		s.journal, err = journal.Open(file, info.Size())
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	return nil
}

// replay adds the records of a journal frame to the index.
func (p *pendingRecords) replay(f journal.Frame, x *index) error {
	first, records, err := decodeFrame(f.Data)
	if err != nil {
		return err
	}
	if first != x.lastSeq+1 {
		return fmt.Errorf("record %d follows record %d", first, x.lastSeq)
	}
	for i, r := range records {
		switch last := x.lastSegment(); {
		case r.segment == last+1:
			x.segments = append(x.segments, &segment{id: r.segment})
		case r.segment != last:
			return fmt.Errorf("segment %d follows segment %d", r.segment, last)
		}
		p.add(first+uint64(i), r)
		if err := decodeRecord(r.body, r.segment, first+uint64(i), func(o *op) { x.replay(o); p.apply(o) }); err != nil {
			return err
		}
		x.segment(r.segment).bytes += uint64(len(r.body))
		x.lastSeq++
	}
	return nil
}

// createJournal creates the journal of a new directory, or of one that an older version wrote. Without space for it the store writes to the database
// only, until the next start.
func (s *bolt) createJournal() error {
	path := filepath.Join(s.dir, JournalFile)
	if free, known := s.w.space.FreeBytes(); known && free < 4*s.opts.JournalBytes+s.snapshotRoom() {
		return nil
	}
	if err := journal.CreateFile(path+".tmp", s.opts.JournalBytes); filesystem.IsNoSpace(err) {
		return nil
	} else if err != nil {
		return err
	}
	if err := errors.Join(os.Rename(path+".tmp", path), filesystem.SyncDir(s.dir)); err != nil {
		return err
	}
	return s.openJournalFile()
}

// appendToJournal makes records durable. It returns false if they must be written to the database directly: there is no journal, they are too large for
// it, or the database may have no space for them later.
func (s *bolt) appendToJournal(batch *recordBatch, shrinks bool) (bool, error) {
	if s.journal == nil || len(batch.records) == 0 {
		return false, nil
	}
	parts, size := batch.encodeFrame(), 0
	for _, p := range parts {
		size += len(p)
	}
	if ok, err := s.makeRoom(size, batch.databaseBytes(), shrinks); !ok || err != nil {
		return false, err
	}
	if err := s.journal.Append(parts...); err != nil {
		return false, err
	}
	return true, nil
}

// makeRoom waits until the journal and the database have room. It returns false if that can't be expected.
func (s *bolt) makeRoom(size int, database int64, shrinks bool) (bool, error) {
	if !s.journal.CanHold(size) {
		return false, nil
	}
	if !shrinks {
		database += boltfile.ReservedPages * boltfile.PageSize
	}
	for !s.journal.HasRoom(size) || s.pending.size.database+database > s.w.room {
		if len(s.pending.records) == 0 {
			return false, nil
		}
		s.startWriteBack(len(s.pending.records))
		if err := s.finishWriteBack(); err != nil {
			return false, err
		}
	}
	return true, nil
}
