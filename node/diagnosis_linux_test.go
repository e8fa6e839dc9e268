//go:build long

package node_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestStatusNamesAFullDisk(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	f.mountSmallDisk(60 << 20)
	n := f.start(0)
	f.ready(n)
	diagnosed(t, n, client.CauseDiskFull, "the disk of node 1 has", "free space on the disk")
}
