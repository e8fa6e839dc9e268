package raftactor

import (
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

// These are three versions of an app's command. The second adds a bonus, and the third retires it.
var (
	firstDeposit   = depositType(``)
	bonusDeposit   = depositType(`field { name: "bonus" number: 2 type: TYPE_INT64 label: LABEL_OPTIONAL }`)
	retiredDeposit = depositType(`reserved_range { start: 2 end: 3 }`)
)

func depositType(more string) protoreflect.MessageType {
	source := `name: "bank.proto" package: "bank" syntax: "proto3" message_type { name: "Deposit"
		field { name: "amount" number: 1 type: TYPE_INT64 label: LABEL_OPTIONAL } ` + more + `}`
	described := &descriptorpb.FileDescriptorProto{}
	if err := prototext.Unmarshal([]byte(source), described); err != nil {
		panic(err)
	}
	file, err := protodesc.NewFile(described, nil)
	if err != nil {
		panic(err)
	}
	return dynamicpb.NewMessageType(file.Messages().Get(0))
}

// linkedDeposit is what the registry has for bank.Deposit. All nodes share that registry, so a bank switches the type
// to the version of the node whose turn it is.
var linkedDeposit = &struct{ protoreflect.MessageType }{firstDeposit}

func init() {
	if err := protoregistry.GlobalTypes.RegisterMessage(linkedDeposit); err != nil {
		panic(err)
	}
}

// account adds up all fields of a deposit that its program knows.
type account struct{ sum int64 }

func (a *account) Apply(e consensus.Entry) (proto.Message, error) {
	e.Command.ProtoReflect().Range(func(_ protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		a.sum += v.Int()
		return true
	})
	return nil, nil
}

func (a *account) Query(proto.Message) (proto.Message, error) { return text("%d", a.sum), nil }

func (a *account) Snapshot() (io.WriterTo, error) { return dump(strconv.FormatInt(a.sum, 10)), nil }

func (a *account) Restore(r io.Reader) error {
	data, err := io.ReadAll(r)
	if err == nil {
		a.sum, err = strconv.ParseInt(string(data), 10, 64)
	}
	return err
}

// bank is a group of three accounts, whose nodes start with the program that knows the bonus.
type bank struct {
	*world
	programs map[*sim.Host]protoreflect.MessageType
}

func runsAccount(c *Config) { c.Machine = func() consensus.Machine { return &account{} } }

func newBank(t *testing.T) *bank { return newBankOf(t, bonusDeposit) }

func newBankOf(t *testing.T, program protoreflect.MessageType) *bank {
	linkedDeposit.MessageType = program
	b := &bank{cluster(t, 82, 3, runsAccount), map[*sim.Host]protoreflect.MessageType{}}
	for _, n := range b.nodes {
		b.programs[n.Host] = program
	}
	b.beforeTurn = func(h *sim.Host) { linkedDeposit.MessageType = b.programs[h] }
	return b
}

func (b *bank) deploy(n *node, program protoreflect.MessageType) {
	if n.Up() {
		n.crash()
	}
	b.programs[n.Host] = program
	n.start(nil, runsAccount)
}

// try returns the leader's answer to a deposit.
func (b *bank) try(amount, bonus int64) any {
	m := bonusDeposit.New()
	m.Set(m.Descriptor().Fields().ByName("amount"), protoreflect.ValueOfInt64(amount))
	m.Set(m.Descriptor().Fields().ByName("bonus"), protoreflect.ValueOfInt64(bonus))
	return b.leader().await(consensus.NewPropose(m.Interface()))
}

func (b *bank) deposit(amount, bonus int64) {
	b.t.Helper()
	answer := b.try(amount, bonus)
	if _, ok := answer.(*consensus.Proposed); !ok {
		b.t.Fatalf("the deposit has failed: %v", answer)
	}
}

func (b *bank) expectHalt(n *node) {
	b.t.Helper()
	b.until("the old replica halts", 10*time.Second, func() bool { return n.status().GetHalted() != "" })
	if reason := n.status().GetHalted(); !strings.Contains(reason, "field 2 of bank.Deposit") {
		b.t.Errorf("the reason doesn't name the field: %s", reason)
	}
	code(b.t, n.await(consensus.NewQuery(text("sum"))), consensus.ErrHalted)
}

func (b *bank) expectSum(want string) {
	b.t.Helper()
	b.followers()
	for _, n := range b.nodes {
		if got := n.get("sum"); got != want {
			b.t.Errorf("node %d has the sum %s, want %s", n.id, got, want)
		}
	}
}

func TestReplicaHaltsAtANewFieldUntilItIsUpgraded(t *testing.T) {
	b := newBank(t)
	old := b.followers()[0]
	b.deposit(100, 0)
	b.expectSum("100")
	b.deposit(100, 7)
	b.deploy(old, firstDeposit)
	b.expectHalt(old)
	b.deploy(old, bonusDeposit)
	b.expectSum("207")
}

func TestReplicaHaltsAtASnapshotAfterANewField(t *testing.T) {
	// compactBonus leaves the only deposit with a bonus in the snapshots of the running nodes, and in no log.
	compactBonus := func(b *bank) {
		b.deposit(100, 7)
		for range 100 {
			b.deposit(1, 0)
		}
	}
	restartAll := func(b *bank) {
		for _, n := range b.nodes {
			n.crash()
			n.start(nil, runsAccount, small)
		}
	}
	t.Run("of its leader", func(t *testing.T) {
		b := newBank(t)
		restartAll(b)
		old := b.followers()[0]
		old.crash()
		b.run(time.Minute)
		compactBonus(b)
		b.deploy(old, firstDeposit)
		b.expectHalt(old)
		if reason := old.status().GetHalted(); !strings.Contains(reason, "snapshot") {
			t.Errorf("the replica has halted at an entry: %s", reason)
		}
		b.deploy(old, bonusDeposit)
		b.expectSum("207")
	})
	t.Run("of its own, after a rollback", func(t *testing.T) {
		b := newBank(t)
		restartAll(b)
		compactBonus(b)
		restartAll(b) // later snapshots must still name the field
		for range 100 {
			b.deposit(1, 0)
		}
		old := b.followers()[0]
		b.deploy(old, firstDeposit)
		b.expectHalt(old)
		b.deploy(old, retiredDeposit)
		b.expectSum("307")
	})
}

func TestReservedFieldHaltsNoReplica(t *testing.T) {
	b := newBank(t)
	b.deposit(100, 7)
	for _, n := range b.nodes {
		b.deploy(n, retiredDeposit)
	}
	b.expectSum("100")
}
