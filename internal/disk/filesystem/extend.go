package filesystem

import (
	"errors"
	"os"
)

// Extend appends zeros to a file that ends at an offset, and reserves space on the disk for them. It writes them only if the file system can't reserve the space otherwise.
func Extend(file *os.File, zeros []byte, at int64) error {
	if err := intercepted("extend", file.Name()); err != nil {
		return err
	}
	if allocate(file, at, int64(len(zeros))) == nil {
		return nil
	}
	_, err := file.WriteAt(zeros, at)
	return err
}

// Reserve makes a file that ends at an offset so many bytes longer, without writing them. It takes their room on the disk
// if the file system can do that.
func Reserve(file *os.File, at, size int64) error {
	if err := intercepted("extend", file.Name()); err != nil {
		return err
	}
	err := allocate(file, at, size)
	if errors.Is(err, errors.ErrUnsupported) {
		return file.Truncate(at + size)
	}
	return err
}
