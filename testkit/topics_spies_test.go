package testkit_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The sizes of the header of the example's files, and of the frame before each record.
const logHeader, logFrame = 16, 12

var eventPattern = regexp.MustCompile(`<\d+>`)

// spiedDisk is a node's disk for the example broker. It keeps a copy of each file for the model to look at, and has
// faults that concern single files.
type spiedDisk struct {
	*testkit.AppDisk
	model           *brokerModel
	node            uint64
	visible, synced map[string][]byte
	// replaced lists the files whose content was changed while the node was down. The disk itself only works in a
	// running process, so it follows before the next one reads it.
	replaced map[string]bool
	// lostIn is the last generation of the node that has used an earlier disk.
	lostIn    uint64
	shortened bool
	// full says which files can't be written, and keepsFiles that none can be deleted.
	full       func(name string) bool
	keepsFiles bool
	// mute makes the writes of records wait, while a file can still be opened or created.
	mute bool
	// failedListings is how many of the next listings fail, as if the disk weren't mounted yet.
	failedListings int
}

func (m *brokerModel) disk(id uint64) *spiedDisk {
	if m.disks[id] == nil {
		m.disks[id] = m.newDisk(id, m.w.Node(int(id)).AppDisk())
	}
	return m.disks[id]
}

func (m *brokerModel) newDisk(id uint64, disk *testkit.AppDisk) *spiedDisk {
	d := &spiedDisk{AppDisk: disk, model: m, node: id}
	d.forget()
	return d
}

func (d *spiedDisk) forget() {
	d.visible, d.synced, d.replaced = map[string][]byte{}, map[string][]byte{}, map[string]bool{}
}

func (d *spiedDisk) resize(name string, size int) {
	d.visible[name] = append(d.visible[name], make([]byte, max(0, size-len(d.visible[name])))...)[:size]
}

func (d *spiedDisk) Write(ctx context.Context, name string, offset int64, data []byte) error {
	if d.full != nil && d.full(name) {
		return syscall.ENOSPC
	}
	for life := d.model.w.Node(int(d.node)).System(); d.mute && offset > 0; {
		if err := testkit.Sleep(ctx, 100*time.Millisecond); err != nil || life != d.model.w.Node(int(d.node)).System() {
			return syscall.EIO
		}
	}
	for _, event := range eventPattern.FindAll(data, -1) {
		if writers := d.model.writers[string(event)]; !slices.Contains(writers, d.node) {
			d.model.writers[string(event)] = append(writers, d.node)
		}
	}
	d.resize(name, max(len(d.visible[name]), int(offset)+len(data)))
	copy(d.visible[name][offset:], data)
	return d.AppDisk.Write(ctx, name, offset, data)
}

func (d *spiedDisk) Truncate(ctx context.Context, name string, size int64) error {
	err := d.AppDisk.Truncate(ctx, name, size)
	if err == nil {
		d.resize(name, int(size))
	}
	return err
}

func (d *spiedDisk) Sync(ctx context.Context, name string) error {
	err := d.AppDisk.Sync(ctx, name)
	if err == nil {
		d.synced[name] = append(d.synced[name][:0], d.visible[name]...)
	}
	return err
}

func (d *spiedDisk) Remove(ctx context.Context, name string) error {
	if d.keepsFiles {
		return syscall.EROFS
	}
	err := d.AppDisk.Remove(ctx, name)
	if err == nil {
		delete(d.visible, name)
		delete(d.synced, name)
	}
	return err
}

// List is the first call of each process, so it brings the replaced files up to date.
func (d *spiedDisk) List(ctx context.Context) ([]string, error) {
	if d.failedListings > 0 {
		d.failedListings--
		return nil, syscall.EIO
	}
	for _, name := range slices.Sorted(maps.Keys(d.replaced)) {
		err := d.AppDisk.Remove(ctx, name)
		if content := d.synced[name]; len(content) > 0 {
			err = errors.Join(err, d.Create(ctx, name), d.AppDisk.Write(ctx, name, 0, content), d.AppDisk.Sync(ctx, name))
		}
		if err != nil {
			return nil, err
		}
		delete(d.replaced, name)
	}
	return d.AppDisk.List(ctx)
}

// replace changes the file of a partition on a node that is down. Without content it deletes the file.
func (d *spiedDisk) replace(key topic.Key, content []byte) {
	name := logName(key)
	d.lostIn = max(d.lostIn, d.model.w.View().Table().Node(d.node).GetGeneration())
	d.visible[name], d.synced[name], d.replaced[name] = slices.Clone(content), slices.Clone(content), true
}

// shorten takes the last records from the log of a partition on a node that is down. The file keeps its id.
func (d *spiedDisk) shorten(key topic.Key, records int) {
	if sizes := d.content(key).sizes; len(sizes) > 0 {
		d.shortened = true
		d.replace(key, d.synced[logName(key)][:sizes[max(0, len(sizes)-1-records)]])
	}
}

// changeID gives the file of a partition another id, as if it came from a copy without ids.
func (d *spiedDisk) changeID(key topic.Key) {
	content := slices.Clone(d.synced[logName(key)])
	content[logHeader-2]++
	d.replace(key, content)
}

// logContent is what a node has synced of a partition.
type logContent struct {
	end    topic.Position
	events []string
	sizes  []int // of the file after its header, and after each record
}

func (d *spiedDisk) content(key topic.Key) (c logContent) {
	file := d.synced[logName(key)]
	for size := logHeader; size <= len(file); {
		c.sizes = append(c.sizes, size)
		if size+logFrame > len(file) {
			break
		}
		start := size + logFrame
		var r eventlog.Record
		if size = start + int(binary.BigEndian.Uint32(file[size:])); size > len(file) || r.UnmarshalVT(file[start:size]) != nil {
			break
		}
		c.end = topic.Position{Epoch: r.End.GetEpoch(), Offset: r.End.GetOffset()}
		for _, event := range r.Events {
			c.events = append(c.events, string(event))
		}
	}
	return c
}

func comparePositions(a, b topic.Position) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Offset, b.Offset))
}

// spiedReplica checks what one actor of the example is told.
type spiedReplica struct {
	topic.Replica
	model *brokerModel
	leads bool
	// resignBy is when the leader's time to resign is over, or 0.
	resignBy time.Duration
}

func (m *brokerModel) kinds() []ringactor.Kind {
	broker := eventlog.Broker{Disk: func(h topic.Host) eventlog.Disk { return m.disk(h.Node) }}
	return []ringactor.Kind{ringactor.Topics("*", func(r topic.Replica) *actor.Props {
		spy := &spiedReplica{Replica: r, model: m}
		return broker.Props(spy).Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(ctx actor.ReceiverContext, e *actor.MessageEnvelope) {
				if spy.passes(e.Message) {
					next(ctx, e)
				}
			}
		}))
	}, broker.Stored)}
}

func (r *spiedReplica) Resigned() {
	r.leads = false
	r.Replica.Resigned()
}

// passes checks a message, and reports whether the actor should get it.
func (r *spiedReplica) passes(message any) bool {
	m, key := r.model, r.Key()
	switch message := message.(type) {
	case *topic.Lead:
		r.endRole()
		if required, _ := r.Required(); r.Host().Node == m.cannotLead && len(required) > 1 {
			r.Fail(errors.New("a fault of the test"))
			return false
		}
		// A node that was cut off may hear of its election late, so only the latest epoch is compared.
		m.w.Require("topics: each Lead has a new epoch", message.Epoch != m.led[key], "%v is led twice in epoch %d", key, message.Epoch)
		m.led[key], r.leads = max(m.led[key], message.Epoch), true
	case *topic.Follow, *topic.Wait, *topic.Drop:
		r.endRole()
	case *topic.Resign:
		r.resignBy = m.w.Now() + time.Second // of its two, because the request takes time to get here
	case *topic.Changed:
		m.isolated[r.Host().Node] = m.isolated[r.Host().Node] || message.Isolated
	}
	return true
}

func (r *spiedReplica) endRole() {
	m := r.model
	m.w.Require("topics: a leader resigns before it is replaced", !m.calm || !r.leads || r.resignBy != 0 && m.w.Now() >= r.resignBy,
		"node %d was still leading %v", r.Host().Node, r.Key())
	r.leads, r.resignBy = false, 0
}
