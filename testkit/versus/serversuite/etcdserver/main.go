// Command etcdserver is etcd with the heap floor of rivven-node.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"

	"github.com/hupe1980/rivven-cluster/internal/process/heapfloor"
)

func main() {
	heapfloor.Start(0)
	etcdmain.Main(os.Args)
}
