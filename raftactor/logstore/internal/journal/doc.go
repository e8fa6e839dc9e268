// Package journal is a redo journal: a preallocated file to which frames are appended, each of them
// durable after one sync.
//
//	file, err := journal.CreateFile(path, 16<<20) // once
//	j, err := journal.Open(file)
//	frames, err := j.Recover(generation, 0) // what the database doesn't have yet
//	err = j.Begin(directory, generation, next)
//	err = j.Append(data)                    // returns when data is durable
//	j.Release(j.Last())                     // the database has everything
//
// The owner applies frames to its database later, many at a time, and then releases them. After a crash it applies those that the database
// doesn't contain. The database stores its generation and the number of the last frame that it contains.
//
// # Format
//
// The file has a header of 4 KiB and two regions of the same size. Frames fill one region and then the other one. A region is written again
// only when all its frames are released. Nothing changes the size of the file, so a sync writes data and no file system metadata.
//
//	header  CRC-32C (4) · magic (8) · version (4) · directory (16) · generation (8) · previous generation (8)
//	        extension: CRC-32C (4) · version (4) · size of the file (8)
//	sector  CRC-32C (4) · bytes of the frame from here on (4) · generation (8) · frame number (8) · data (488)
//
// Numbers are little endian. A frame begins in a new sector. A disk writes a sector of 512 bytes as a whole, so each one is either as it was
// written, or has its older content, or is damaged. That tells a torn write from damage:
//
//   - A frame is written after the one before it was synced. Only the last frame can be torn. Some of its sectors have older content, and no
//     sector of a later frame exists. The frame was not acknowledged and is ignored.
//   - Everything else is damage, and the journal is refused with an error that wraps [ErrDamaged].
//
// With the extension, a sector that never had a frame, or was wiped, is blank: it has a valid checksum and the
// generation 2⁶⁴−1. So a file that was cut, or whose last frames were replaced by zeros, is refused.
// Without it, such sectors may contain zeros, until Begin replaces them. Versions that don't know
// the extension read the same frames, and remove it when they write the header.
//
// The pair of generation and frame number is never used twice. The header is replaced before the database begins a generation, and names the one
// before it. So a journal or a database that was replaced by an older copy is noticed.
package journal
