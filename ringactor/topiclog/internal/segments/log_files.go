package segments

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// logFiles is the access to the files of one log, and knows their names. Bytes that it can't read come back as zeros,
// so the other parts treat them like any damage.
type logFiles struct {
	blockGuard
	headName string
	// unreadable is the last error for which a read has returned zeros. A caller that mustn't take those for damage
	// clears it before it reads.
	unreadable error
}

func newLogFiles(v volume, claimed files, prefix string) logFiles {
	head := segmentName(prefix, 0)
	return logFiles{blockGuard: blockGuard{files: claimed, volume: v, prefix: head[:len(prefix)]}, headName: head}
}

// readFile fills a buffer, with zeros for blocks that can't be read and after the end of the file. It returns the
// number of bytes before that end.
func (lf *logFiles) readFile(ctx context.Context, name string, offset int64, buffer []byte) (int, error) {
	n, unread, err := lf.read(ctx, name, offset, buffer)
	if unread {
		lf.unreadable = &fs.PathError{Op: "read", Path: lf.volume.describe(name), Err: syscall.EIO}
	}
	return n, err
}

func (lf *logFiles) writeDurably(ctx context.Context, name string, offset int64, data []byte) error {
	if err := lf.Write(ctx, name, offset, data); err != nil {
		return err
	}
	return lf.Sync(ctx, name)
}

func (lf *logFiles) sizeOrZero(ctx context.Context, name string) (int64, error) {
	size, err := lf.size(ctx, name)
	if err != nil {
		return 0, unlessMissing(err)
	}
	return size, nil
}

func (lf *logFiles) stateName() string { return lf.prefix + stateSuffix }

func (lf *logFiles) timesName() string { return lf.prefix + timesSuffix }

func (lf *logFiles) undecidedName() string { return lf.prefix + undecidedSuffix }

func (lf *logFiles) snapshotName(number uint64) string {
	return fmt.Sprintf("%s%d%s", lf.prefix, number%2, writersSuffix)
}

// readBack checks that the disk has what was written.
func (lf *logFiles) readBack(ctx context.Context, name string, offset int64, want []byte) error {
	lf.uncache(ctx, name, offset, int64(len(want)))
	got := make([]byte, len(want))
	if _, err := lf.readFile(ctx, name, offset, got); err != nil || bytes.Equal(got, want) {
		return err
	}
	return leftAlone{errFlickers}
}

func (lf *logFiles) refuseBroker(ctx context.Context, key topic.Key) error {
	name := brokerName(key)
	if _, err := lf.readAt(ctx, name, 0, make([]byte, 1)); err != nil {
		return unlessMissing(err)
	}
	return brokersFile(lf.volume.describe(name))
}
