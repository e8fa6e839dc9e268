package segments

import (
	"context"
	"errors"
	"math"
	"syscall"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// A block counts as bad if it gives EIO so many times in a row.
const blockSize, blockTries = 4 << 10, 3

// blockGuard keeps one bad block from failing a whole log. A read of such a block can take a disk seconds, so the guard
// remembers it. A write to a part of it has to read it first and fails too, so the guard then renews the file (renew.go).
type blockGuard struct {
	files
	volume volume
	prefix string
	room   *room.Disk
	// bad has the blocks that have failed, by file.
	bad map[string]spans
	// renewals counts the files that were renewed, and setAside describes the last one that was kept, until it is reported.
	renewals int
	setAside error
	syncs    uint64 // that are yet to be reported
}

// leftAlone is the reason why a file wasn't written. The log's files are still in order.
type leftAlone struct{ error }

func (e leftAlone) Unwrap() error { return e.error }

func isLeftAlone(err error) bool { return errors.As(err, new(leftAlone)) }

func unlessLeftAlone(err error) error {
	if isLeftAlone(err) {
		return nil
	}
	return err
}

// wholeBlocks widens a range of bytes to the blocks that it touches.
func wholeBlocks(offset, length int64) (from, to int64) {
	return offset &^ (blockSize - 1), (offset + length + blockSize - 1) &^ (blockSize - 1)
}

func (g *blockGuard) isBad(name string, offset, length int64) bool {
	return g.bad[name].overlaps(offset, offset+length)
}

func (g *blockGuard) forget(name string, from, to int64) {
	if left := g.bad[name].without(from, to); len(left) > 0 {
		g.bad[name] = left
	} else {
		delete(g.bad, name)
	}
}

// forgetAll makes the next reads try each bad block again.
func (g *blockGuard) forgetAll() { g.bad = nil }

// read fills a buffer, with zeros for bad blocks and after the end of the file. It returns the number of bytes before
// that end, and whether it has met a bad block.
func (g *blockGuard) read(ctx context.Context, name string, offset int64, buffer []byte) (n int, unread bool, err error) {
	defer func() { clear(buffer[n:]) }()
	if !g.isBad(name, offset, int64(len(buffer))) {
		if n, err = g.readAt(ctx, name, offset, buffer); !errors.Is(err, syscall.EIO) {
			return n, unread, err
		}
	}
	for n = 0; n < len(buffer); {
		at := offset + int64(n)
		block := buffer[n:min(len(buffer), n+int(blockSize-at%blockSize))]
		got, err := g.readBlock(ctx, name, at, block)
		if errors.Is(err, syscall.EIO) {
			clear(block)
			unread = true
			got, err = len(block), nil
		}
		n += got
		if err != nil || got < len(block) {
			return n, unread, err
		}
	}
	return n, unread, nil
}

func (g *blockGuard) readBlock(ctx context.Context, name string, at int64, block []byte) (int, error) {
	if g.isBad(name, at, 1) {
		return 0, syscall.EIO
	}
	for range blockTries {
		if n, err := g.readAt(ctx, name, at, block); !errors.Is(err, syscall.EIO) {
			return n, err
		}
	}
	if g.bad == nil {
		g.bad = map[string]spans{}
	}
	g.bad[name] = g.bad[name].with(wholeBlocks(at, 1))
	return 0, syscall.EIO
}

// isUnreadable reports whether the block with a byte is bad.
func (g *blockGuard) isUnreadable(ctx context.Context, name string, at int64) bool {
	from, _ := wholeBlocks(at, 1)
	_, err := g.readBlock(ctx, name, from, make([]byte, blockSize))
	return errors.Is(err, syscall.EIO)
}

// Write implements files. If a bad block is in the way and the file can't be renewed, the error is a leftAlone.
func (g *blockGuard) Write(ctx context.Context, name string, offset int64, data []byte) error {
	return g.write(ctx, name, offset, data, g.files.Write)
}

func (g *blockGuard) note(ctx context.Context, name string, offset int64, data []byte) error {
	return g.write(ctx, name, offset, data, g.files.note)
}

func (g *blockGuard) write(ctx context.Context, name string, offset int64, data []byte, inPlace func(context.Context, string, int64, []byte) error) error {
	var refusal error
	length := int64(len(data))
	if g.isBad(name, offset, length) {
		refusal = g.renew(ctx, name, offset, data)
		if !isLeftAlone(refusal) {
			return refusal
		}
	}
	err := inPlace(ctx, name, offset, data)
	switch {
	case err == nil: // some disks replace a bad block when it is written
		from, to := wholeBlocks(offset, length)
		g.forget(name, from, to)
	case !errors.Is(err, syscall.EIO):
	case refusal != nil:
		return refusal
	case g.isUnreadable(ctx, name, offset) || g.isUnreadable(ctx, name, offset+length-1):
		return g.renew(ctx, name, offset, data)
	}
	return err
}

// Truncate implements files.
func (g *blockGuard) Truncate(ctx context.Context, name string, size int64) error {
	err := g.files.Truncate(ctx, name, size)
	if errors.Is(err, syscall.EIO) && g.isUnreadable(ctx, name, size) {
		if err = g.renew(ctx, name, 0, nil); err == nil {
			err = g.files.Truncate(ctx, name, size)
		}
	}
	if err == nil {
		from, _ := wholeBlocks(size, 0)
		g.forget(name, from, math.MaxInt64)
	}
	return err
}

// Remove implements files.
func (g *blockGuard) Remove(ctx context.Context, name string) error {
	delete(g.bad, name)
	return g.files.Remove(ctx, name)
}

// Sync implements files.
func (g *blockGuard) Sync(ctx context.Context, name string) error {
	g.syncs++
	return g.files.Sync(ctx, name)
}

// takeSyncs returns the number of syncs since its last call.
func (g *blockGuard) takeSyncs() uint64 {
	syncs := g.syncs
	g.syncs = 0
	return syncs
}

// takeSetAside describes the last file that was set aside since its last call, or returns nil.
func (g *blockGuard) takeSetAside() error {
	err := g.setAside
	g.setAside = nil
	return err
}
