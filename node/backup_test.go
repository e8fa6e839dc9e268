//go:build long

package node_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// blobs has one replica of each partition, so that no node has all. A message is appended to a key.
var blobs = ringactor.Durable("blob", func(_ *ringactor.Turn, blob *wrapperspb.BytesValue, message proto.Message) (proto.Message, error) {
	more, ok := message.(*wrapperspb.BytesValue)
	if !ok {
		return nil, ringactor.Unhandled(message)
	}
	blob.Value = append(blob.Value, more.GetValue()...)
	return blob, nil
}, ringactor.Partitions(6), ringactor.Replicas(1))

const blobKeys = 48

// checkBlobs compares all keys with their values, after it has written these if write is set.
func checkBlobs(t *testing.T, n *node.Node, write bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i := range blobKeys {
		want, message := bytes.Repeat([]byte{byte(i)}, 50_000), &wrapperspb.BytesValue{}
		if write {
			message.Value = want
		}
		got, err := ringactor.Request[*wrapperspb.BytesValue](ctx, n, blobs, fmt.Sprint("k", i), message)
		if err != nil || !bytes.Equal(got.GetValue(), want) {
			t.Fatalf("key %d has %d bytes: %v", i, len(got.GetValue()), err)
		}
	}
}

func blobFleet(t *testing.T) *fleet {
	t.Helper()
	f := newFleet(t, 3)
	for i := range 3 {
		f.start(i, node.WithKinds(blobs))
	}
	f.ready(f.nodes...)
	checkBlobs(t, f.nodes[0], true)
	return f
}

func TestBackupHasThePartitionsOfOtherNodes(t *testing.T) {
	await.Long(t)
	f := blobFleet(t)
	c, err := client.New(client.Config{Addresses: []string{f.nodes[2].AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var backup bytes.Buffer
	if err := c.Backup(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		f.stop(i)
		f.wipe(i)
	}
	created, err := recovery.Restore(&backup, f.target(1))
	if err != nil || len(created.Groups) != 7 {
		t.Fatalf("want the metadata and 6 partitions: %+v, %v", created, err)
	}
	f.ready(f.start(1, node.WithKinds(blobs)))
	checkBlobs(t, f.nodes[1], false)
}

func TestRecoveryHasThePartitionsOfOtherNodes(t *testing.T) {
	await.Long(t)
	f := blobFleet(t)
	var exports []string
	for i := range 2 {
		f.stop(i)
		var export bytes.Buffer
		if _, err := recovery.Export(f.dataDir(i), uint64(i+1), time.Now(), &export); err != nil {
			t.Fatal(err)
		}
		exports = append(exports, f.dataDir(i)+".export")
		writeFile(t, exports[i], export.Bytes())
	}
	f.stop(2)
	plan, err := recovery.MakePlanWith(f.dataDir(2), 3, time.Now(), exports)
	if err != nil {
		t.Fatal(err)
	}
	if created, err := plan.Apply(f.target(2)); err != nil || len(created.Missing) > 0 || created.Unchecked != "" {
		t.Fatalf("%+v, %v", created, err)
	}
	f.ready(f.start(2, node.WithKinds(blobs)))
	checkBlobs(t, f.nodes[2], false)
}
