package stage

import (
	"io"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Counter is a replicated state machine: a command is a number to add, its result and a query's answer are the sum.
type Counter struct{ sum int64 }

// Apply adds a number.
func (c *Counter) Apply(e consensus.Entry) (proto.Message, error) {
	c.sum += e.Command.(*wrapperspb.Int64Value).GetValue()
	return wrapperspb.Int64(c.sum), nil
}

// Query returns the sum.
func (c *Counter) Query(proto.Message) (proto.Message, error) { return wrapperspb.Int64(c.sum), nil }

// Snapshot saves the sum as text.
func (c *Counter) Snapshot() (io.WriterTo, error) { return saved(strconv.FormatInt(c.sum, 10)), nil }

// Restore reads what Snapshot has saved.
func (c *Counter) Restore(r io.Reader) error {
	data, err := io.ReadAll(r)
	if err == nil {
		c.sum, err = strconv.ParseInt(string(data), 10, 64)
	}
	return err
}

type saved string

func (s saved) WriteTo(w io.Writer) (int64, error) {
	n, err := io.WriteString(w, string(s))
	return int64(n), err
}
