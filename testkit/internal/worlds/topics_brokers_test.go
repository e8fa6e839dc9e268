package worlds_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// broker is the app that stores the topics of a brokerModel: package topiclog, or the example with its own protocol.
type broker interface {
	props(topic.Replica) *actor.Props
	stored(context.Context, topic.Host) ([]topic.Key, error)
	produce(ctx context.Context, n *node.Node, key topic.Key, events ...[]byte) (offset uint64, err error)
	// consume reads to the end of the log. It begins later than it is asked to if the events there are removed.
	consume(ctx context.Context, n *node.Node, key topic.Key, from uint64) (first uint64, events [][]byte, err error)

	// The rest works on a copy of a partition's files.
	parse(topic.Key, files) logContent
	shorten(key topic.Key, f files, records int)
	changeID(topic.Key, files)
}

// logContent is what a node has synced of a partition.
type logContent struct {
	start  uint64
	end    topic.Position
	events []string
}

func (m *brokerModel) useLogs(yes bool) {
	if !yes {
		m.broker = exampleBroker{eventlog.Broker{Disk: func(h topic.Host) eventlog.Disk { return exampleDisk{m.disk(h.Node)} }}}
		return
	}
	m.broker = &logBroker{
		brokerModel: m, clients: map[*node.Node]*topiclog.Client{},
		Storage: topiclog.FilesOn(func(h topic.Host) storage.Disk { return logDisk{m.disk(h.Node)} }),
	}
}

func (m *brokerModel) hasLogs() bool {
	_, ok := m.broker.(*logBroker)
	return ok
}

// retentionOf returns the settings of a topic. The drills use "orders", which only Trim shortens.
func retentionOf(name string) *topic.Settings {
	return map[string]*topic.Settings{"late": {"log.max_age": "2s"}, "scratch": {"log.max_bytes": "1KiB"}}[name]
}

type exampleBroker struct{ eventlog.Broker }

// The sizes of the header of the example's files, and of the frame before each record.
const logHeader, logFrame = 16, 12

type exampleDisk struct{ *spiedDisk }

func (d exampleDisk) Write(ctx context.Context, name string, offset int64, data []byte) error {
	if offset > 0 {
		if err := d.waitWhileMute(ctx); err != nil {
			return err
		}
	}
	return d.spiedDisk.Write(ctx, name, offset, data)
}

func (b exampleBroker) props(r topic.Replica) *actor.Props { return b.Props(r) }

func (b exampleBroker) stored(ctx context.Context, h topic.Host) ([]topic.Key, error) {
	return b.Stored(ctx, h)
}

func (exampleBroker) produce(ctx context.Context, n *node.Node, key topic.Key, events ...[]byte) (uint64, error) {
	return eventlog.Produce(ctx, n, key, events...)
}

func (exampleBroker) consume(ctx context.Context, n *node.Node, key topic.Key, from uint64) (uint64, [][]byte, error) {
	events, _, err := eventlog.Consume(ctx, n, key, from)
	return from, events, err
}

func exampleFile(k topic.Key) string {
	return fmt.Sprintf("%s/%s-%d.log", k.Topic, k.TopicID, k.Partition)
}

// scanExampleFile also returns the sizes of the file after its header, and after each record.
func scanExampleFile(file []byte) (c logContent, sizes []int) {
	for size := logHeader; size <= len(file); {
		sizes = append(sizes, size)
		if size+logFrame > len(file) {
			break
		}
		start := size + logFrame
		var r eventlog.Record
		if size = start + int(binary.BigEndian.Uint32(file[size:])); size > len(file) || proto.Unmarshal(file[start:size], &r) != nil {
			break
		}
		c.end = topic.Position{Epoch: r.End.GetEpoch(), Offset: r.End.GetOffset()}
		for _, event := range r.Events {
			c.events = append(c.events, string(event))
		}
	}
	return c, sizes
}

func (exampleBroker) parse(key topic.Key, f files) logContent {
	c, _ := scanExampleFile(f[exampleFile(key)])
	return c
}

func (exampleBroker) shorten(key topic.Key, f files, records int) {
	if _, sizes := scanExampleFile(f[exampleFile(key)]); len(sizes) > 0 {
		f[exampleFile(key)] = f[exampleFile(key)][:sizes[max(0, len(sizes)-1-records)]]
	}
}

func (exampleBroker) changeID(key topic.Key, f files) { f[exampleFile(key)][logHeader-2]++ }

type logBroker struct {
	*brokerModel
	storage.Storage
	clients map[*node.Node]*topiclog.Client
	// isOwn hides what the files can do beyond package storage, so that they stand for an app's own storage.
	isOwn bool
}

func (m *brokerModel) hasOwnStorage() bool { return m.hasLogs() && m.broker.(*logBroker).isOwn }

type logDisk struct{ *spiedDisk }

func (d logDisk) Write(ctx context.Context, name string, offset int64, data []byte) error {
	const slots = 1024
	if strings.HasSuffix(name, ".head") && offset >= slots || strings.HasSuffix(name, ".seg") && offset > 0 {
		if err := d.waitWhileMute(ctx); err != nil {
			return err
		}
	}
	return d.spiedDisk.Write(ctx, name, offset, data)
}

func (b *logBroker) props(r topic.Replica) *actor.Props { return topiclog.Props(r, b) }

func (b *logBroker) stored(ctx context.Context, h topic.Host) ([]topic.Key, error) {
	return b.List(ctx, h)
}

func (b *logBroker) Open(ctx context.Context, h topic.Host, key topic.Key, newID topic.ID) (storage.Log, error) {
	log, err := b.Storage.Open(ctx, h, key, newID)
	if err != nil || !b.isOwn {
		return log, err
	}
	return struct {
		storage.Log
		storage.Expirer
	}{log, log.(storage.Expirer)}, nil
}

func (b *logBroker) client(n *node.Node) *topiclog.Client {
	if b.clients[n] == nil {
		b.clients[n] = topiclog.NewClient(n)
	}
	return b.clients[n]
}

// errOtherTopic is for a request that has reached a new topic with the same name, which the model doesn't follow.
var errOtherTopic = fmt.Errorf("%w: the topic was replaced", partition.ErrUnknownOutcome)

func (b *logBroker) produce(ctx context.Context, n *node.Node, key topic.Key, events ...[]byte) (_ uint64, err error) {
	var at topiclog.Cursor
	if b.rand.IntN(3) > 0 {
		at, err = b.client(n).Append(ctx, key.Topic, key.Partition, events...)
	} else {
		at, err = b.produceTwice(ctx, n, key, events)
	}
	if err == nil && at.TopicID != key.TopicID {
		err = errOtherTopic
	}
	return at.Offset, err
}

// produceTwice is a producer that doesn't trust its first answer, and repeats its append through the same node.
func (b *logBroker) produceTwice(ctx context.Context, n *node.Node, key topic.Key, events [][]byte) (topiclog.Cursor, error) {
	c, losses := b.client(n), b.log(key).losses
	_, before, err := c.Bounds(ctx, key.Topic, key.Partition)
	if err != nil {
		return topiclog.Cursor{}, err
	}
	number, _ := strconv.ParseUint(strings.Trim(string(events[0]), "<>"), 10, 64)
	first, err := c.AppendStamped(ctx, key.Topic, key.Partition, topiclog.Stamp{Writer: number, Sequence: 1}, events...)
	if err != nil && !errors.Is(err, partition.ErrUnknownOutcome) || b.rand.IntN(2) == 0 {
		return first, err
	}
	second, again := c.AppendStamped(ctx, key.Topic, key.Partition, topiclog.Stamp{Writer: number, Sequence: 1, After: before}, events...)
	switch log := b.log(key); {
	case again != nil:
		return first, err
	case err == nil && first.TopicID == second.TopicID && log.losses == losses && !log.adrift:
		b.w.Require("topics: an event is stored once", first == second, "%v has %s at %v and %v", key, events[0], first, second)
	}
	return second, nil
}

func (b *logBroker) consume(ctx context.Context, n *node.Node, key topic.Key, from uint64) (_ uint64, events [][]byte, _ error) {
	start, end, err := b.client(n).Bounds(ctx, key.Topic, key.Partition)
	if err == nil && start.TopicID != key.TopicID {
		err = errOtherTopic
	}
	if err != nil {
		return from, nil, err
	}
	if from = max(from, start.Offset); from >= end.Offset {
		return from, nil, nil
	}
	for event, err := range b.client(n).Read(ctx, key.Topic, key.Partition, topiclog.Cursor{TopicID: key.TopicID, Offset: from}) {
		if err != nil {
			return from, events, err
		}
		if events = append(events, event.Data); event.Next.Offset >= end.Offset {
			break
		}
	}
	return from, events, nil
}

// edit opens a copy of a partition's files. f gets the log's batches.
func (b *logBroker) edit(key topic.Key, content files, f func(context.Context, storage.Storage, storage.Log, []storage.Batch) error) {
	ctx, s := context.Background(), topiclog.FilesOn(func(topic.Host) storage.Disk { return content })
	log, err := s.Open(ctx, topic.Host{}, key, 2)
	var all []storage.Batch
	if err == nil {
		start, end := log.Bounds()
		for at := start; at != end && err == nil; {
			var batches []storage.Batch
			batches, err = log.Read(ctx, at.Offset, storage.MaxBytes)
			for _, batch := range batches {
				if storage.Compare(batch.End(), at) > 0 {
					all, at = append(all, batch), batch.End()
				}
			}
		}
	}
	if err == nil {
		err = f(ctx, s, log, all)
	}
	b.w.Require("topics: the files of a log can be opened", err == nil, "%v: %v", key, err)
}

func (b *logBroker) parse(key topic.Key, f files) (c logContent) {
	b.edit(key, f, func(_ context.Context, _ storage.Storage, log storage.Log, batches []storage.Batch) error {
		start, end := log.Bounds()
		c.start, c.end = start.Offset, end
		for _, batch := range batches {
			for _, event := range batch.Events {
				c.events = append(c.events, string(event))
			}
		}
		return log.Close()
	})
	return c
}

func (b *logBroker) shorten(key topic.Key, f files, records int) {
	b.edit(key, f, func(ctx context.Context, _ storage.Storage, log storage.Log, batches []storage.Batch) error {
		end, _ := log.Bounds()
		if kept := len(batches) - records; kept > 0 {
			end = batches[kept-1].End()
		}
		return errors.Join(log.TruncateEnd(ctx, end), log.Close())
	})
}

func (b *logBroker) changeID(key topic.Key, f files) {
	b.edit(key, f, func(ctx context.Context, s storage.Storage, old storage.Log, batches []storage.Batch) error {
		start, _ := old.Bounds()
		id := old.ID() + 2
		if err := errors.Join(old.Close(), s.Drop(ctx, topic.Host{}, key)); err != nil {
			return err
		}
		log, err := s.Open(ctx, topic.Host{}, key, id)
		if err != nil {
			return err
		}
		return errors.Join(log.Reset(ctx, start), log.Append(ctx, batches), log.Sync(ctx), log.Close())
	})
}

// files is a storage.Disk that takes no time.
type files map[string][]byte

func (f files) List(context.Context) ([]string, error) { return slices.Sorted(maps.Keys(f)), nil }
func (f files) Sync(context.Context, string) error     { return nil }

func (f files) Create(_ context.Context, name string) error {
	f[name] = f[name][:len(f[name]):len(f[name])]
	return nil
}

func (f files) Remove(_ context.Context, name string) error {
	delete(f, name)
	return nil
}

func (f files) Read(_ context.Context, name string, offset int64, length int) ([]byte, error) {
	data, ok := f[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	data = data[min(int(offset), len(data)):]
	return slices.Clone(data[:min(length, len(data))]), nil
}

func (f files) Write(ctx context.Context, name string, offset int64, data []byte) error {
	err := f.Truncate(ctx, name, max(int64(len(f[name])), offset+int64(len(data))))
	if err == nil {
		copy(f[name][offset:], data)
	}
	return err
}

func (f files) Truncate(_ context.Context, name string, size int64) error {
	data, ok := f[name]
	if !ok {
		return fs.ErrNotExist
	}
	f[name] = append(data, make([]byte, max(0, int(size)-len(data)))...)[:size]
	return nil
}
