package client

import (
	"context"
	"net/http"
	"time"
)

// ReadRecords returns one page of a log's records. To go on, send the same query with the page's Next as its Cursor.
// The token needs the right to consume the topic.
func (c *Client) ReadRecords(ctx context.Context, topic string, q RecordQuery) (*RecordPage, error) {
	r := prepare(Operations.ReadRecords(), &q, nil, topic)
	r.write = false // it has no effect, so it may go to another node after any failure
	r.header = http.Header{"Accept": {binaryRecords + ", application/json"}}
	r.wait = time.Duration(q.WaitMs) * time.Millisecond
	return r.send(ctx, c)
}

// Record returns one whole record. The error has CodeNotFound if the log has no record at that offset.
func (c *Client) Record(ctx context.Context, topic string, partition uint32, offset uint64) (*Record, error) {
	return Invoke(ctx, c, Operations.GetRecord(), nil, nil, topic, decimal(uint64(partition)), decimal(offset))
}

// WriteRecords appends records to a log. The token needs the right to produce to the topic. After CodeUnknownOutcome,
// some or all of the records may be stored.
func (c *Client) WriteRecords(ctx context.Context, topic string, write RecordWrite) (*RecordsWritten, error) {
	return Invoke(ctx, c, Operations.WriteRecords(), &write, nil, topic)
}
