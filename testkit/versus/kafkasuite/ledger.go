package kafkasuite

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// These cases load only our ledger. Their transactions add a partition and end, which costs the ledger as much as one with
// records does. franz-go would leave out such a transaction, so they send the requests themselves.

// emptyProducer is a transactional id with its own connection.
type emptyProducer struct {
	client   *kgo.Client
	id       string
	identity *kmsg.InitProducerIDResponse
}

func (s *session) prepareEmptyProducers() error {
	for i := range s.emptyProducers {
		client, err := s.cluster.connect(s.hasTLS, kgo.MaxVersions(kversion.V3_4_0())) // later clients add partitions only by producing
		if err != nil {
			return err
		}
		p := &emptyProducer{client: client, id: fmt.Sprintf("%s-%d", s.topic, i)}
		s.empty = append(s.empty, p)
		request := kmsg.InitProducerIDRequest{TransactionalID: &p.id, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
		err = runner.Until(s.ctx, func() (err error) {
			if p.identity, err = request.RequestWith(s.ctx, client); err != nil {
				return err
			}
			return kerr.ErrorForCode(p.identity.ErrorCode)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *session) transactEmpty(p *emptyProducer, commits bool) error {
	add := kmsg.AddPartitionsToTxnRequest{
		TransactionalID: p.id, ProducerID: p.identity.ProducerID, ProducerEpoch: p.identity.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.topic, Partitions: []int32{0}}},
	}
	added, err := add.RequestWith(s.ctx, p.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(added.Topics[0].Partitions[0].ErrorCode); err != nil {
		return err
	}
	end := kmsg.EndTxnRequest{TransactionalID: p.id, ProducerID: p.identity.ProducerID, ProducerEpoch: p.identity.ProducerEpoch, Commit: commits}
	ended, err := end.RequestWith(s.ctx, p.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(ended.ErrorCode)
}

// loadLedger lets each producer run at least one transaction, and go on while goesOn accepts the number that have begun.
func (s *session) loadLedger(goesOn func(begun int64) bool) (int64, error) {
	var begun atomic.Int64
	err := runner.Together(len(s.empty), func(i int) error {
		for {
			if err := s.transactEmpty(s.empty[i], !s.isAborted(begun.Add(1))); err != nil {
				return err
			}
			if !goesOn(begun.Load()) {
				return nil
			}
		}
	})
	return begun.Load(), err
}

func (s *session) commitEmpty(length time.Duration) (runner.Sample, error) {
	var spent cost
	end := time.Now().Add(length)
	err := spent.add(s.cluster, func() (int64, error) {
		return s.loadLedger(func(int64) bool { return time.Now().Before(end) })
	})
	if err != nil {
		return runner.Sample{}, err
	}
	return spent.sample(), nil
}

// growLedger returns the most megabytes that the state files of any node take during a number of transactions. They include
// those of other kinds, and the layers that aren't merged yet.
func (s *session) growLedger(time.Duration) (runner.Sample, error) {
	const step = 10_000
	var peak int64
	for done := int64(0); done < s.emptyTransactions; {
		count, err := s.loadLedger(func(begun int64) bool { return begun < min(step, s.emptyTransactions) })
		if err != nil {
			return runner.Sample{}, err
		}
		done += count
		for _, server := range s.cluster.servers {
			size, err := sizeOf(filepath.Join(server.config.DataDir, "snapshots", "state.d"))
			if err != nil {
				return runner.Sample{}, err
			}
			peak = max(peak, size)
		}
	}
	if peak == 0 {
		return runner.Sample{}, errors.New("no node has written state files")
	}
	return runner.Sample{Value: float64(peak) / 1e6}, nil
}

// sizeOf adds up the files below a folder, in which a node may be deleting some.
func sizeOf(folder string) (size int64, _ error) {
	err := filepath.Walk(folder, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && !info.IsDir() {
			size += info.Size()
		}
		return err
	})
	return size, err
}
