package snapshots

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

func FuzzSnapshotHead(f *testing.F) {
	ref := testRef("meta", 7)
	f.Add(encodeHead(&ref))
	f.Add([]byte(fileMagic))
	f.Fuzz(func(t *testing.T, head []byte) {
		got, length, err := readHead(bytes.NewReader(head))
		if err != nil {
			return
		}
		if length > int64(len(head)) {
			t.Fatalf("a head of %d bytes in %d", length, len(head))
		}
		if _, err := logbase.SnapshotRefFromProto(proto.Clone(got.ToProto()).(*logbase.Ref)); err != nil {
			t.Fatal(err)
		}
	})
}
