package eventlog

import (
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// A folder can't always have the name of its topic. Windows takes "aux" for a device and drops a dot at the end, and like
// macOS it confuses "Orders" with "orders". Such a topic gets a spare folder, whose name is part of the stored format.

// spareFolder adds six characters, so that even the longest name of a topic fits.
func spareFolder(topic string) string {
	return fmt.Sprintf("+%s%05x", topic, crc32.ChecksumIEEE([]byte(topic))>>12)
}

func inSpareFolder(name string) string {
	return path.Join(spareFolder(path.Dir(name)), path.Base(name))
}

// inOwnFolder undoes inSpareFolder, and leaves other names as they are.
func inOwnFolder(name string) string {
	if folder := path.Dir(name); len(folder) > 6 {
		if topic := folder[1 : len(folder)-5]; spareFolder(topic) == folder {
			return path.Join(topic, path.Base(name))
		}
	}
	return name
}

func (d Dir) has(name string) bool {
	info, err := os.Stat(d.path(name))
	return err == nil && info.Mode().IsRegular()
}

// find returns the name under which a file is stored.
func (d Dir) find(name string) string {
	if spare := inSpareFolder(name); d.has(spare) {
		return spare
	}
	return name
}

// place makes the folder for a file, and returns the name under which to store the file.
func (d Dir) place(name string) (string, error) {
	if found := d.find(name); d.has(found) {
		return found, nil
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return "", err
	}
	topic := path.Dir(name)
	_ = os.Mkdir(d.path(topic), 0o700) // the listing shows whether it has worked
	folders, err := os.ReadDir(string(d))
	if err != nil || topic == "." || slices.ContainsFunc(folders, func(f fs.DirEntry) bool { return f.IsDir() && f.Name() == topic }) {
		return name, err
	}
	name = inSpareFolder(name)
	return name, os.MkdirAll(filepath.Dir(d.path(name)), 0o700)
}
