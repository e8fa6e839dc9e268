package kafkasuite

import (
	"bytes"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// In these workloads each partition has its own transactional producer, and each transaction has one record. Kafka's markers
// take offsets too, so a record's place has its number within the partition instead of its offset.

// isAborted says which tenth of the transactions is aborted, in workloads that abort any.
func (w *workload) isAborted(number int64) bool { return w.abortsATenth && number%10 == 5 }

// prepareTransactions connects the producers, and lets them write the backlog.
func (s *session) prepareTransactions() error {
	for partition := range s.partitions {
		id := fmt.Sprintf("%s-%d", s.topic, partition)
		producer, err := s.cluster.connect(s.hasTLS, append(s.producerOptions(), kgo.TransactionalID(id))...)
		if err != nil {
			return err
		}
		s.transactors = append(s.transactors, producer)
	}
	_, err := s.transactWhile(func(number int64) bool { return number <= s.backlogTransactions })
	return err
}

// transactWhile lets each producer run at least one transaction, and go on while goesOn accepts the next one's number.
func (s *session) transactWhile(goesOn func(number int64) bool) (transactions int64, _ error) {
	err := runner.Together(s.partitions, func(partition int) error {
		for {
			if err := s.transact(place{int32(partition), s.ends[partition]}); err != nil {
				return err
			}
			s.ends[partition]++
			if !goesOn(s.ends[partition]) {
				return nil
			}
		}
	})
	before := s.sent
	s.sent = 0
	for _, end := range s.ends {
		s.sent += end
	}
	return s.sent - before, err
}

func (s *session) transact(p place) error {
	producer := s.transactors[p.partition]
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	if err := producer.ProduceSync(s.ctx, s.record(p)).FirstErr(); err != nil {
		return err
	}
	return producer.EndTransaction(s.ctx, kgo.TransactionEndTry(!s.isAborted(p.offset)))
}

// commit runs transactions as fast as the system allows, and afterwards reads all of them back.
func (s *session) commit(length time.Duration) (runner.Sample, error) {
	var spent cost
	end := time.Now().Add(length)
	err := spent.add(s.cluster, func() (int64, error) {
		return s.transactWhile(func(int64) bool { return time.Now().Before(end) })
	})
	if err != nil {
		return runner.Sample{}, err
	}
	return spent.sample(), s.readTransactions(&cost{}, true)
}

// readCommitted lets one new consumer after the other read the backlog.
func (s *session) readCommitted(length time.Duration) (runner.Sample, error) {
	var spent cost
	for end := time.Now().Add(length); spent.records == 0 || time.Now().Before(end); {
		if err := s.readTransactions(&spent, true); err != nil {
			return runner.Sample{}, err
		}
	}
	return spent.sample(), nil
}

// compareIsolations returns the rate with read_committed, divided by that with read_uncommitted. The two take turns. Only the
// records that a consumer gets count, so a ratio of 0.9 means that both take equally long.
func (s *session) compareIsolations(length time.Duration) (runner.Sample, error) {
	var committed, uncommitted cost
	for end := time.Now().Add(length); committed.records == 0 || time.Now().Before(end); {
		if err := s.readTransactions(&committed, true); err != nil {
			return runner.Sample{}, err
		}
		if err := s.readTransactions(&uncommitted, false); err != nil {
			return runner.Sample{}, err
		}
	}
	return runner.Sample{Value: committed.sample().Value / uncommitted.sample().Value}, nil
}

// readTransactions lets a new consumer read the whole topic, whose partitions must end with committed records.
func (s *session) readTransactions(spent *cost, skipsAborted bool) error {
	isolation := kgo.ReadUncommitted()
	if skipsAborted {
		isolation = kgo.ReadCommitted()
	}
	client, err := s.connectReader(kgo.FetchIsolationLevel(isolation))
	if err != nil {
		return err
	}
	defer client.Close()
	return spent.add(s.cluster, func() (records int64, _ error) {
		next := make([]int64, s.partitions)
		s.assign(client, next)
		for unfinished := s.partitions; unfinished > 0; {
			fetches := client.PollFetches(s.ctx)
			if err := fetches.Err(); err != nil {
				return 0, err
			}
			for r := range fetches.RecordsAll() {
				if err := s.checkTransaction(r, next, skipsAborted); err != nil {
					return 0, err
				}
				if next[r.Partition] == s.ends[r.Partition] {
					unfinished--
				}
				records++
			}
		}
		return records, nil
	})
}

// checkTransaction checks a record that was read, and advances next, which has the reader's number in each partition.
func (w *workload) checkTransaction(r *kgo.Record, next []int64, skipsAborted bool) error {
	want := place{r.Partition, next[r.Partition]}
	if skipsAborted && w.isAborted(want.offset) {
		want.offset++
	}
	if !belongsAt(r, want) || !bytes.HasSuffix(r.Value, w.body(want)) {
		return fmt.Errorf("offset %d of partition %d has the record %.8x, want that of transaction %d", r.Offset, r.Partition, r.Value, want.offset)
	}
	next[r.Partition] = want.offset + 1
	return nil
}
