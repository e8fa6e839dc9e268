package disk

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
)

// syncedFiles is what a power failure leaves of a directory: the names that it had at its last
// sync, each with the content that its file had at its own.
type syncedFiles struct {
	names    []os.FileInfo
	contents []syncedContent
}

type syncedContent struct {
	file os.FileInfo // identifies it, also after it is renamed
	data []byte
}

// note records that a directory, or a file in it, was synced.
func (s *syncedFiles) note(dir, path string) error {
	if path == dir {
		return s.noteNames(dir)
	}
	if filepath.Dir(path) != dir {
		return nil
	}
	file, err := identify(path)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(path) //nolint:gosec // the store's own
	s.contents = slices.DeleteFunc(s.contents, func(c syncedContent) bool { return os.SameFile(c.file, file) })
	s.contents = append(s.contents, syncedContent{file, data})
	return err
}

func (s *syncedFiles) noteNames(dir string) error {
	entries, err := os.ReadDir(dir)
	s.names = nil
	for _, e := range entries {
		file, statErr := identify(filepath.Join(dir, e.Name()))
		if err = errors.Join(err, statErr); statErr == nil {
			s.names = append(s.names, file)
		}
	}
	s.contents = slices.DeleteFunc(s.contents, func(c syncedContent) bool {
		return !slices.ContainsFunc(s.names, func(name os.FileInfo) bool { return os.SameFile(c.file, name) })
	})
	return err
}

// identify is os.Stat. Windows looks up a file's identity at its first comparison, by a name that
// may be gone by then.
func identify(path string) (os.FileInfo, error) {
	file, err := os.Stat(path)
	if err == nil {
		os.SameFile(file, file)
	}
	return file, err
}

// writeTo creates the directory as it is after a power failure.
func (s *syncedFiles) writeTo(dir string) error {
	err := os.MkdirAll(dir, 0o700)
	for _, name := range s.names {
		var data []byte
		if i := slices.IndexFunc(s.contents, func(c syncedContent) bool { return os.SameFile(c.file, name) }); i >= 0 {
			data = s.contents[i].data
		}
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name.Name()), data, 0o600))
	}
	return err
}

// noteAll records a directory, which need not exist, as durable.
func (s *syncedFiles) noteAll(dir string) error {
	*s = syncedFiles{}
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	err := s.noteNames(dir)
	for _, name := range s.names {
		err = errors.Join(err, s.note(dir, filepath.Join(dir, name.Name())))
	}
	return err
}
