package topicsuite

import "github.com/hupe1980/rivven-cluster/testkit/versus/payload"

// pattern returns the events of a batch, without their ids. They are the same in all processes.
func (t traffic) pattern() []byte {
	if t.JSON {
		return payload.Orders(t.Batch)
	}
	return payload.Random(t.Batch)
}
