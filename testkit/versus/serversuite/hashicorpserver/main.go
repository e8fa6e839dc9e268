// Hashicorpserver runs one replica of a group of hashicorp/raft with its default settings: hashicorpserver <directory> <address> <address of each replica>…
package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/hupe1980/rivven-cluster/internal/process/heapfloor"
)

func main() {
	heapfloor.Start(0)
	if err := run(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "hashicorpserver:", err)
		os.Exit(1)
	}
	select {}
}

func run(dir, self string, all []string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	store, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		return err
	}
	snapshots, err := raft.NewFileSnapshotStore(dir, 3, io.Discard)
	if err != nil {
		return err
	}
	transport, err := raft.NewTCPTransport(self, nil, 3, 10*time.Second, io.Discard)
	if err != nil {
		return err
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger = raft.ServerID(self), hclog.NewNullLogger()
	replica, err := raft.NewRaft(cfg, machine{}, store, store, snapshots, transport)
	if err != nil {
		return err
	}
	var servers []raft.Server
	for _, address := range all {
		servers = append(servers, raft.Server{ID: raft.ServerID(address), Address: raft.ServerAddress(address)})
	}
	if self != all[0] {
		return nil
	}
	return replica.BootstrapCluster(raft.Configuration{Servers: servers}).Error()
}

// machine has no state.
type machine struct{}

func (machine) Apply(*raft.Log) any                  { return nil }
func (machine) Restore(r io.ReadCloser) error        { return r.Close() }
func (machine) Snapshot() (raft.FSMSnapshot, error)  { return machine{}, nil }
func (machine) Persist(sink raft.SnapshotSink) error { return sink.Close() }
func (machine) Release()                             {}
