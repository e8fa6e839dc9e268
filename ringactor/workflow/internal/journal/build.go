package journal

import (
	"hash/crc32"
	"io"
	"os"
)

// programBuild is the same in all processes of one executable, and 0 if that can't be read. It is read at the start,
// because a deployment may replace the file later.
var programBuild = readBuild()

// headBytes is the part of an executable in which Go's linker puts the build id, which is a hash of the rest.
const headBytes = 32 << 10

func readBuild() uint32 {
	path, err := os.Executable()
	if err != nil {
		return 0
	}
	file, err := os.Open(path) //nolint:gosec // the program itself
	if err != nil {
		return 0
	}
	defer func() { _ = file.Close() }()
	hash := crc32.NewIEEE()
	if _, err := io.CopyN(hash, file, headBytes); err != nil {
		return 0
	}
	return hash.Sum32()
}
