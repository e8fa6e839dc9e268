package traces_test

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/traces"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// printer is a tracer that prints the names of spans.
type printer struct{}

func (printer) FromContext(context.Context) actors.TraceContext { return "" }
func (printer) Record(_ actors.TraceContext, name string, _, _ time.Time, attributes ...string) {
	fmt.Println(name, attributes)
}

func ExampleRecorder() {
	r := traces.NewRecorder("orders", time.Now, printer{})
	r.Reset(7) // the replica's instance

	r.Propose("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", 1)
	entry := &raftpb.Entry{Type: raftpb.EntryNormal.Enum(), Term: new(uint64(2)), Index: new(uint64(5)), Data: wire.AppendEntry(nil, 7, 1, nil, nil)}
	r.Appended([]*raftpb.Entry{entry})

	r.Reached(traces.Append, 5, 2)
	r.Reached(traces.Commit, 5, 2)
	r.Reached(traces.Apply, 5, 2)
	// Output:
	// raft append [rivven.group orders rivven.index 5]
	// raft commit [rivven.group orders rivven.index 5]
	// raft apply [rivven.group orders rivven.index 5]
}
