package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"syscall"
)

// A file with a bad block is renewed: all that can be read is copied to a draft, which then takes the file's name in one
// step. The block may become readable again, so the old file is set aside unless the block's content has been replaced.

const (
	// maxAsides limits the old files of one log. A disk that needs more has to be replaced.
	maxAsides = 8
	copyBytes = 256 << 10
)

// replacer is a file system on which files can be renewed. A simulated disk needn't be one.
type replacer interface {
	// ReplaceFile durably renames draft to name. Unless aside is empty, the old file first gets that as a second name.
	ReplaceFile(ctx context.Context, name, draft, aside string) error
}

type otherCopyKey struct{}

// WithOtherCopy tells Open that another replica has all acknowledged events. A log whose end can't be read then sets that
// file aside, and next opens under a new id. Otherwise it waits for its disk to recover.
func WithOtherCopy(ctx context.Context) context.Context {
	return context.WithValue(ctx, otherCopyKey{}, true)
}

func hasOtherCopy(ctx context.Context) bool { return ctx.Value(otherCopyKey{}) != nil }

func (g *blockGuard) draftName() string { return g.prefix + draftSuffix }

func (g *blockGuard) asideName(number int) string {
	return fmt.Sprint(g.prefix, number, asideSuffix)
}

// renewAll renews each file that has a bad block.
func (g *blockGuard) renewAll(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(g.bad)) {
		if err := g.renew(ctx, name, 0, nil); err != nil {
			return err
		}
	}
	return nil
}

// renew replaces a file with a copy that has data at an offset, and zeros for any other bytes that can't be read.
func (g *blockGuard) renew(ctx context.Context, name string, offset int64, data []byte) error {
	refuse := func(why string) error {
		return leftAlone{fmt.Errorf("%s has a bad block (%w), and can't be renewed: %s", g.volume.describe(name), syscall.EIO, why)}
	}
	if g.replacer() == nil {
		return refuse("this disk can't rename files")
	}
	if err := g.Sync(ctx, name); err != nil { // only the old file can tell that an earlier write has failed
		return err
	}
	size, err := g.size(ctx, name)
	if err != nil {
		return err
	}
	aside, err := g.freeAside(ctx)
	hasFrames := strings.HasSuffix(name, segmentSuffix) || strings.HasSuffix(name, headSuffix) && size > headSize
	switch {
	case err != nil:
		return err
	case hasFrames && aside == "":
		return refuse("too many files of its log are set aside already")
	case hasFrames && !hasOtherCopy(ctx) && g.isUnreadable(ctx, name, max(size-1, 0)):
		return refuse("its end can't be read")
	case !g.reserve(size):
		return refuse("the disk has no room for a copy")
	}
	defer g.room.Done(int(size))
	isComplete, err := g.writeDraft(ctx, name, size, offset, data)
	if err != nil {
		return cmp.Or(g.Remove(ctx, g.draftName()), refuse(err.Error()))
	}
	if isComplete || !hasFrames {
		aside = ""
	}
	if err := g.replacer().ReplaceFile(ctx, name, g.draftName(), aside); err != nil {
		return cmp.Or(g.Remove(ctx, g.draftName()), err)
	}
	delete(g.bad, name)
	g.renewals++
	if aside != "" {
		g.setAside = fmt.Errorf("%s had a bad block, and the old file is now %s", g.volume.describe(name), g.volume.describe(aside))
	}
	return nil
}

// reserve doesn't ask for more than appends could get unless they are refused anyway, because asking would stop them.
func (g *blockGuard) reserve(bytes int64) bool {
	if g.room != nil && bytes > copyBytes {
		if s := g.room.State(); s.Size > 0 && !s.Full && bytes > s.Room {
			return false
		}
	}
	return g.room.Spare(int(bytes))
}

// writeDraft reports whether data makes up for all bytes that it couldn't read.
func (g *blockGuard) writeDraft(ctx context.Context, name string, size, offset int64, data []byte) (isComplete bool, _ error) {
	draft := g.draftName()
	if err := g.removeIfPresent(ctx, draft); err != nil {
		return false, err
	}
	if err := g.Create(ctx, draft); err != nil {
		return false, err
	}
	delete(g.bad, name) // each block gets a last chance
	buffer := make([]byte, copyBytes)
	isComplete = true
	for _, kept := range (spans{{0, size}}).without(offset, offset+int64(len(data))) {
		for at := kept.from; at < kept.to; at += copyBytes {
			part := buffer[:min(copyBytes, kept.to-at)]
			_, unread, err := g.read(ctx, name, at, part)
			if err == nil && slices.Max(part) > 0 { // a hole stays one
				err = g.files.Write(ctx, draft, at, part)
			}
			if err != nil {
				return false, err
			}
			isComplete = isComplete && !unread
		}
	}
	if err := g.files.Truncate(ctx, draft, size); err != nil {
		return false, err
	}
	if err := g.files.Write(ctx, draft, offset, data); err != nil {
		return false, err
	}
	if err := g.Sync(ctx, draft); err != nil {
		return false, err
	}
	g.uncache(ctx, draft, 0, 0)
	_, err := g.readAt(ctx, draft, 0, buffer[:1]) // on a disk that fails all reads, the draft is no better
	return isComplete, err
}

func (g *blockGuard) exists(ctx context.Context, name string) (bool, error) {
	_, err := g.size(ctx, name)
	return !errors.Is(err, fs.ErrNotExist), unlessMissing(err)
}

// freeAside returns "" if all names are taken.
func (g *blockGuard) freeAside(ctx context.Context) (string, error) {
	for number := range maxAsides {
		if isTaken, err := g.exists(ctx, g.asideName(number)); err != nil || !isTaken {
			return g.asideName(number), err
		}
	}
	return "", nil
}

// removeIfPresent looks first, because a deletion syncs the folder.
func (g *blockGuard) removeIfPresent(ctx context.Context, name string) error {
	if found, err := g.exists(ctx, name); err != nil || !found {
		return err
	}
	return g.Remove(ctx, name)
}

// removeLeftovers deletes the files that were set aside, and a draft that a crash has left.
func (g *blockGuard) removeLeftovers(ctx context.Context) error {
	if g.replacer() == nil {
		return nil
	}
	for number := range maxAsides {
		if err := g.removeIfPresent(ctx, g.asideName(number)); err != nil {
			return err
		}
	}
	return g.removeIfPresent(ctx, g.draftName())
}
