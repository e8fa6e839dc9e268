package logpb

import (
	"encoding/binary"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/record"
)

// TransactionNumber returns the transaction of a batch of records, or 0. The records of a transaction never share a batch
// with others, so the first one tells.
func (x *Batch) TransactionNumber() (uint64, error) {
	switch {
	case x.Transaction != nil:
		return *x.Transaction, nil
	case x.Count == 0:
		return 0, nil
	case x.IsKafka():
		batches, err := x.AppendKafka(nil, nil)
		if err != nil {
			return 0, err
		}
		return batches[0].Transaction(), nil
	}
	body, err := x.plain(nil)
	length, n := binary.Uvarint(body)
	if err != nil || n <= 0 || length > uint64(len(body)-n) {
		return 0, errMalformed
	}
	return record.TransactionOf(body[n : n+int(length)]), nil
}
