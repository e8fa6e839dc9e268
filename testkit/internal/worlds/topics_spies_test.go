package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var eventPattern = regexp.MustCompile(`<\d+>`)

// spiedDisk is a node's disk for the broker. It notes who has stored each event, and has faults that concern single files.
type spiedDisk struct {
	*testkit.AppDisk
	model *brokerModel
	node  uint64
	// lostIn is the last generation of the node that has used an earlier disk.
	lostIn    uint64
	shortened bool
	// full says which files can't be written, and keepsFiles that none can be deleted.
	full       func(name string) bool
	keepsFiles bool
	// mute makes the writes of records wait, while a log can still be opened or created.
	mute bool
	// failedListings is how many of the next listings fail, as if the disk weren't mounted yet.
	failedListings int
	// journal holds the journal of one process of the node, and life is that process's actor system.
	journal *atomic.Value
	life    *actor.ActorSystem
}

func (m *brokerModel) disk(id uint64) *spiedDisk {
	if m.disks[id] == nil {
		m.disks[id] = m.newDisk(id, m.w.Node(int(id)).AppDisk())
	}
	return m.disks[id]
}

func (m *brokerModel) newDisk(id uint64, disk *testkit.AppDisk) *spiedDisk {
	return &spiedDisk{AppDisk: disk, model: m, node: id}
}

func (d *spiedDisk) waitWhileMute(ctx context.Context) error {
	for life := d.model.w.Node(int(d.node)).System(); d.mute; {
		if err := testkit.Sleep(ctx, 100*time.Millisecond); err != nil || life != d.model.w.Node(int(d.node)).System() {
			return syscall.EIO
		}
	}
	return nil
}

func (d *spiedDisk) Write(ctx context.Context, name string, offset int64, data []byte) error {
	if d.full != nil && d.full(name) {
		return syscall.ENOSPC
	}
	for _, event := range eventPattern.FindAll(data, -1) {
		if writers := d.model.writers[string(event)]; !slices.Contains(writers, d.node) {
			d.model.writers[string(event)] = append(writers, d.node)
		}
	}
	return d.AppDisk.Write(ctx, name, offset, data)
}

func (d *spiedDisk) Remove(ctx context.Context, name string) error {
	if d.keepsFiles {
		return syscall.EROFS
	}
	return d.AppDisk.Remove(ctx, name)
}

func (d *spiedDisk) List(ctx context.Context) ([]string, error) {
	if d.failedListings > 0 {
		d.failedListings--
		return nil, syscall.EIO
	}
	return d.AppDisk.List(ctx)
}

func isFileOf(key topic.Key, name string) bool {
	return strings.Contains(name, key.TopicID+"-"+strconv.Itoa(int(key.Partition))+".")
}

func (d *spiedDisk) namesOf(key topic.Key) []string {
	return slices.DeleteFunc(d.Names(), func(name string) bool { return !isFileOf(key, name) })
}

// files returns a copy of what a node has synced of a partition, in its files or in the journal, with the roster.
func (d *spiedDisk) files(key topic.Key) files {
	synced := files{}
	for _, name := range d.namesOf(key) {
		synced[name] = slices.Clone(d.Content(name))
	}
	d.replayInto(synced)
	return synced
}

// replace changes the files of a partition on a node that is down. Without any it deletes them.
func (d *spiedDisk) replace(key topic.Key, content files) {
	d.lostIn = max(d.lostIn, d.model.w.View().Table().Node(d.node).GetGeneration())
	for _, name := range d.namesOf(key) {
		d.SetContent(name, nil)
	}
	for name, data := range content {
		if !isRoster(name) { // the copy's roster goes with a journal that was replayed only into the copy
			d.SetContent(name, append([]byte{}, data...))
		}
	}
}

// shorten takes the last records from the log of a partition on a node that is down. The log keeps its id.
func (d *spiedDisk) shorten(key topic.Key, records int) {
	if content := d.files(key); len(content) > 0 {
		d.shortened = true
		d.model.broker.shorten(key, content, records)
		d.replace(key, content)
	}
}

// changeID gives the log of a partition another id, as if it came from a copy without ids.
func (d *spiedDisk) changeID(key topic.Key) {
	content := d.files(key)
	d.model.broker.changeID(key, content)
	d.replace(key, content)
}

func (d *spiedDisk) content(key topic.Key) logContent { return d.model.broker.parse(key, d.files(key)) }

func comparePositions(a, b topic.Position) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Offset, b.Offset))
}

// spiedReplica checks what one actor of the broker is told.
type spiedReplica struct {
	topic.Replica
	model *brokerModel
	leads bool
	// resignBy is when the leader's time to resign is over, or 0.
	resignBy time.Duration
}

func (m *brokerModel) kinds() []ringactor.Kind {
	return []ringactor.Kind{ringactor.Topics("*", func(r topic.Replica) *actor.Props {
		spy := &spiedReplica{Replica: r, model: m}
		return m.broker.props(spy).Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(ctx actor.ReceiverContext, e *actor.MessageEnvelope) {
				if spy.passes(e.Message) {
					next(ctx, e)
				}
			}
		}))
	}, m.broker.stored)}
}

func (r *spiedReplica) Resigned() {
	r.leads = false
	r.Replica.Resigned()
}

// isOnlyTarget reports whether the partition is moving to this replica alone.
func (r *spiedReplica) isOnlyTarget() bool {
	target := r.model.w.View().Table().Partition(r.Key().Topic, r.Key().Partition).GetMove().GetTarget()
	return len(target) == 1 && target[0] == r.Host().Node
}

// passes checks a message, and reports whether the actor should get it.
func (r *spiedReplica) passes(message any) bool {
	m, key := r.model, r.Key()
	switch message := message.(type) {
	case *topic.Lead:
		r.endRole()
		if required, _ := r.Required(); r.Host().Node == m.cannotLead && len(required) > 1 && !r.isOnlyTarget() {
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
