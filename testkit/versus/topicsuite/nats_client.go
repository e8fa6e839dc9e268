package topicsuite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// listenWithTLS gives a server the port that the callers know, and mutual TLS for them and for its routes.
func listenWithTLS(options *server.Options, j job) error {
	own, err := netip.ParseAddrPort(j.Ports[j.Node.ID-1])
	if err != nil {
		return err
	}
	accepting, dialing, err := localnodes.MutualTLS(j.Dir, int(j.Node.ID))
	if err != nil {
		return err
	}
	accepting.RootCAs = dialing.RootCAs // a route has one configuration for both ends
	options.Port, options.TLSConfig, options.TLSVerify, options.TLSTimeout = int(own.Port()), accepting, true, roundTimeout.Seconds()
	options.Cluster.TLSConfig, options.Cluster.TLSTimeout = accepting.Clone(), roundTimeout.Seconds()
	return nil
}

// natsClient keeps all partitions in one stream, where they share their syncs, unless the case has a stream for each.
type natsClient struct {
	// servers has a connection to each server, and leaders the connection for each stream.
	servers, leaders    []jetstream.JetStream
	subjects            []string
	page                int // the messages of one get
	compresses, batches bool
	// local is the server in the callers' process, or nil.
	local *natsBroker
}

// natsPage returns the messages of one get or pull. A server closes a connection for which it has 64 MiB waiting.
func (t traffic) natsPage() int { return max(1, min(1<<20, 32<<20/t.Callers)/t.batchBytes()) }

func connectNATS(ctx context.Context, j job) (client, error) {
	c := &natsClient{page: j.Traffic.natsPage(), compresses: j.System == natsCompressed, batches: j.System == natsBatched}
	if j.Traffic.Local {
		b, err := startNATS(ctx, j)
		if err != nil {
			return nil, err
		}
		c.local = b.(*natsBroker)
	}
	if c.leaders = make([]jetstream.JetStream, 1); j.Traffic.hasStreams() {
		c.leaders = make([]jetstream.JetStream, j.Partitions)
	}
	for i := range j.Partitions {
		c.subjects = append(c.subjects, fmt.Sprint(streamName(c.logOf(i)), ".", i))
	}
	for id := 1; id <= servers; id++ {
		if err := c.dial(j, id); err != nil {
			return nil, err
		}
	}
	err := runner.Share(10, len(c.leaders), func(_, log int) error {
		return runner.Until(ctx, func() error {
			leader, err := c.create(ctx, streamName(log))
			if err == nil {
				c.leaders[log] = c.servers[leader-1]
			}
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return c, c.createConsumers(ctx, j)
}

func (c *natsClient) logOf(partition int) int { return partition % len(c.leaders) }

func streamName(log int) string { return fmt.Sprint(stream, log) }

func (c *natsClient) dial(j job, id int) error {
	_, dialing, err := localnodes.MutualTLS(j.Dir, int(j.Node.ID))
	if err != nil {
		return err
	}
	connection, err := nats.Connect(j.Ports[id-1], nats.Secure(dialing), nats.Timeout(roundTimeout), nats.NoReconnect())
	if err != nil {
		return err
	}
	streams, err := jetstream.New(connection, jetstream.WithPublishAsyncMaxPending(2*deepPending)) // the callers keep their own limit
	c.servers = append(c.servers, streams)
	return err
}

// create returns the id of the stream's leader, if all replicas are current.
func (c *natsClient) create(ctx context.Context, name string) (leader int, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, err := c.servers[0].CreateStream(ctx, jetstream.StreamConfig{
		Name: name, Subjects: []string{name + ".*"}, Replicas: servers, Storage: jetstream.FileStorage, AllowDirect: true, AllowBatchPublish: c.batches,
	})
	if err != nil {
		return 0, err
	}
	info, err := s.Info(ctx)
	if err != nil {
		return 0, err
	}
	if !isComplete(info.Cluster) {
		return 0, errors.New("the stream waits for replicas")
	}
	return strconv.Atoi(strings.TrimPrefix(info.Cluster.Leader, natsSystem))
}

func (c *natsClient) close() {
	for _, s := range c.servers {
		s.Conn().Close()
	}
	if c.local != nil {
		c.local.server.Shutdown()
	}
}

var scratch = sync.Pool{New: func() any { return new([]byte) }}

func (c *natsClient) append(ctx context.Context, partition int, batch []byte) (place, error) {
	if c.compresses {
		buffer := scratch.Get().(*[]byte)
		defer scratch.Put(buffer)
		*buffer = s2.EncodeSnappy((*buffer)[:cap(*buffer)], batch)
		batch = *buffer
	}
	ack, err := c.leaders[c.logOf(partition)].Publish(ctx, c.subjects[partition], batch)
	if err != nil {
		return place{}, err
	}
	return place{log: c.logOf(partition), index: ack.Sequence - 1}, nil
}

// read uses direct gets. Like our reads, and unlike a consumer, they leave no state on the servers.
func (c *natsClient) read(ctx context.Context, partition int, from place) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for next := from.index + 1; ; {
			var page []*nats.Msg
			err := runner.Until(ctx, func() (err error) { // a follower may answer, and lack the latest messages
				page, err = c.get(ctx, partition, next)
				return err
			})
			if err == nil {
				next, err = strconv.ParseUint(page[len(page)-1].Header.Get(server.JSSequence), 10, 64)
				next++
			}
			if err != nil {
				yield(nil, err)
				return
			}
			for _, m := range page {
				for event := range slices.Chunk(m.Data, eventBytes) {
					if !yield(event, nil) {
						return
					}
				}
			}
		}
	}
}

// get returns at least one of a partition's messages from a sequence number on.
func (c *natsClient) get(ctx context.Context, partition int, from uint64) (page []*nats.Msg, _ error) {
	connection := c.leaders[c.logOf(partition)].Conn()
	if c.local != nil {
		connection = c.local.streams.Conn()
	}
	request, err := json.Marshal(server.JSApiMsgGetRequest{Seq: from, NextFor: c.subjects[partition], Batch: c.page})
	if err != nil {
		return nil, err
	}
	answers := make(chan *nats.Msg, c.page+1)
	inbox, err := connection.ChanSubscribe(connection.NewInbox(), answers)
	if err != nil {
		return nil, err
	}
	defer func() { _ = inbox.Unsubscribe() }() // it fails only with the connection
	if err := connection.PublishRequest(fmt.Sprintf(server.JSDirectMsgGetT, streamName(c.logOf(partition))), inbox.Subject, request); err != nil {
		return nil, err
	}
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case m := <-answers:
			switch status := m.Header.Get("Status"); {
			case status == "":
				if c.compresses {
					if m.Data, err = s2.Decode(nil, m.Data); err != nil {
						return nil, err
					}
				}
				page = append(page, m)
			case status == "204" && len(page) > 0: // the end of the page
				return page, nil
			default:
				return nil, fmt.Errorf("a get from sequence number %d has the status %s", from, status)
			}
		}
	}
}
