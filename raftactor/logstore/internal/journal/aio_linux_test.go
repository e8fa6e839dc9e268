package journal

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestAsyncWritesOfAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redo")
	if err := CreateFile(path, 64<<10); err != nil {
		t.Fatal(err)
	}
	direct := openDirect(path)
	if direct == nil {
		t.Skip("the file system doesn't support writes past the page cache")
	}
	if _, ok := direct.(*asyncFile); !ok {
		t.Skip("the kernel has no asynchronous I/O, or doesn't allow it")
	}
	data := alignedBuffer(3 * headerBytes)
	for i := range data {
		data[i] = byte(i / 7)
	}
	if n, err := direct.WriteAt(data, headerBytes); n != len(data) || err != nil {
		t.Fatalf("wrote %d of %d bytes: %v", n, len(data), err)
	}
	got, err := os.ReadFile(path)
	if err != nil || !bytes.Equal(got[headerBytes:4*headerBytes], data) {
		t.Errorf("the file doesn't contain what was written: %v", err)
	}
	for i := range 2 * manySmall { // from some write on they block the thread
		if n, err := direct.WriteAt(data[i%8*sectorBytes:][:sectorBytes], headerBytes+int64(i%8)*sectorBytes); n != sectorBytes || err != nil {
			t.Fatalf("write %d of one sector: %d bytes, %v", i, n, err)
		}
	}
	if got, err = os.ReadFile(path); err != nil || !bytes.Equal(got[headerBytes:4*headerBytes], data) {
		t.Errorf("the file doesn't contain what was written in small parts: %v", err)
	}
	if n, err := direct.WriteAt(data[:100], 0); n != 0 || !isUnaligned(err) {
		t.Errorf("an unaligned write returned %d, %v", n, err)
	}
	if err := direct.Close(); err != nil {
		t.Fatal(err)
	}
	if n, err := direct.WriteAt(data, 0); err == nil {
		t.Errorf("wrote %d bytes to a closed file", n)
	}
}
