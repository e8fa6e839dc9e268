package boltfile

import (
	"bytes"
	"errors"
	"io"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// ZeroUnused durably overwrites the unused pages among count pages from first on, unless they contain only
// zeros. These are the free pages, and the pages above the high water mark, which a commit may have written
// before a crash. The range may go beyond the end of the file.
//
// No write transaction may run meanwhile, and no read transaction that began before the last commit.
func (p *Preallocation) ZeroUnused(db *bbolt.DB, first, count int) error {
	data := make([]byte, count*PageSize)
	n, err := filesystem.ReadAt(p.file, data, int64(first)*PageSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	written := false
	err = db.View(func(tx *bbolt.Tx) error {
		for at := 0; at < n; at += PageSize {
			id, zeros := first+at/PageSize, p.zeros[:min(PageSize, n-at)]
			if bytes.HasPrefix(data[at:], zeros) {
				continue
			}
			page, err := tx.Page(id)
			if err == nil && (page == nil || page.Type == "free") {
				written = true
				_, err = p.Write(p.file, zeros, int64(id)*PageSize)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if written {
		err = errors.Join(err, p.Sync(p.file))
	}
	return err
}
