//go:build long

package hostingtest

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// registers is a machine whose commands are "key=value" and whose queries are keys.
type registers struct{ values map[string]string }

func newRegisters() consensus.Machine { return &registers{values: make(map[string]string)} }

func (m *registers) Apply(e consensus.Entry) (proto.Message, error) {
	key, value, _ := strings.Cut(e.Command.(*wrapperspb.StringValue).GetValue(), "=")
	m.values[key] = value
	return wrapperspb.String(""), nil
}

func (m *registers) Query(q proto.Message) (proto.Message, error) {
	return wrapperspb.String(m.values[q.(*wrapperspb.StringValue).GetValue()]), nil
}

func (m *registers) Snapshot() (io.WriterTo, error) { return saved(maps.Clone(m.values)), nil }

func (m *registers) Restore(r io.Reader) error {
	m.values = make(map[string]string)
	return json.NewDecoder(r).Decode(&m.values)
}

type saved map[string]string

func (s saved) WriteTo(w io.Writer) (int64, error) {
	data, err := json.Marshal(map[string]string(s))
	if err != nil {
		return 0, err
	}
	n, err := w.Write(data)
	return int64(n), err
}

// put writes a key of a group and calls done with the outcome.
func put(c *testkit.Client, n *testkit.Node, name, key, value string, done func(testkit.Outcome)) {
	request(c, n, name, consensus.NewPropose(wrapperspb.String(key+"="+value)), testkit.KV{Key: key, Put: true, Value: value}, done)
}

func get(c *testkit.Client, n *testkit.Node, name, key string, done func(testkit.Outcome)) {
	request(c, n, name, consensus.NewQuery(wrapperspb.String(key)), testkit.KV{Key: key}, done)
}

func request(c *testkit.Client, n *testkit.Node, name string, message any, input testkit.KV, done func(testkit.Outcome)) {
	c.Do(n, actors.RaftName(name), message, input, func(answer any, err error) (any, testkit.Outcome) {
		result, err := consensus.Reply[*wrapperspb.StringValue](answer, err)
		if err != nil && !input.Put {
			return "", testkit.Failed // a read that was not answered tells nothing
		}
		return result.GetValue(), testkit.OutcomeOf(err)
	}, done)
}

// load lets clients read and write a group through all nodes, until the function that it returns is called.
func load(w *testkit.World, name string, clients ...int) (stop func()) {
	ended := false
	for _, id := range clients {
		c, count := w.Client(id), 0
		var next func(testkit.Outcome)
		next = func(testkit.Outcome) {
			w.After(time.Duration(c.Rand().ExpFloat64()*float64(80*time.Millisecond)), func() {
				if ended {
					return
				}
				n, key := w.Node(1+c.Rand().IntN(len(w.Nodes()))), fmt.Sprintf("k%d", c.Rand().IntN(3))
				if count++; c.Rand().IntN(3) == 0 {
					get(c, n, name, key, next)
				} else {
					put(c, n, name, key, fmt.Sprintf("%d.%d", id, count), next)
				}
			})
		}
		next(testkit.OK)
	}
	return func() { ended = true }
}
