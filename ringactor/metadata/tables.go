package metadata

import (
	"fmt"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// tables lists the sorts of records in the order of a snapshot. Writing and reading a snapshot or an
// export are each one loop over them.
var tables = []table{
	declare(recordNode, MaxNodes, "nodes", (*draft).loadNode,
		State.NodesAndClients,
		func(e *Export) *[]*Node { return &e.Nodes }),
	declare(recordTopic, MaxTopics, "topics", (*draft).loadTopic,
		func(s State) iter.Seq[*Topic] { return values(treeOf(s.topics).All()) },
		func(e *Export) *[]*Topic { return &e.Topics }),
	declare(recordPartition, MaxPartitionsTotal, "partitions", (*draft).loadPartition,
		func(s State) iter.Seq[*Partition] { return values(treeOf(s.partitions).All()) },
		func(e *Export) *[]*Partition { return &e.Partitions }),
	declare(recordConfig, MaxConfigKeys, "config keys", (*draft).loadConfig,
		func(s State) iter.Seq[*ConfigEntry] { return values(treeOf(s.config).All()) },
		func(e *Export) *[]*ConfigEntry { return &e.Config }),
	declare(recordKind, MaxAllKinds, "kinds", (*draft).loadKind,
		State.Kinds,
		func(e *Export) *[]*Kind { return &e.Kinds }),
	declare(recordKindPartition, MaxKindPartitionsTotal, "partitions of kinds", (*draft).loadKindPartition,
		State.KindPartitions,
		func(e *Export) *[]*KindPartition { return &e.KindPartitions }),
	declare(recordCoordination, 1, "epochs", (*draft).loadCoordination,
		func(s State) iter.Seq[*Coordination] { return values(treeOf(s.coordination).All()) },
		func(e *Export) *[]*Coordination { return &e.Coordination }),
	declare(recordLease, MaxLeases, "leases", (*draft).loadLease,
		State.Leases,
		func(e *Export) *[]*Lease { return &e.Leases }),
	declare(recordClaim, maxClaims, "claims", (*draft).loadClaim,
		func(s State) iter.Seq[*Claim] { return values(treeOf(s.claims).All()) },
		func(e *Export) *[]*Claim { return &e.Claims }),
	declare(recordDeletedTopic, MaxTopics, "deleted topics", (*draft).loadDeletedTopic,
		State.DeletedTopics,
		func(e *Export) *[]*DeletedTopic { return &e.DeletedTopics }),
	declare(recordTransactions, 1, "uses of transactions", (*draft).useTransactions,
		func(s State) iter.Seq[*UseTransactions] { return values(treeOf(s.transactions).All()) },
		func(e *Export) *[]*UseTransactions { return &e.Transactions }),
}

// table is what those loops know of a sort, whatever the type of its records.
type table struct {
	typ    byte
	write  func(State, *records.Writer)
	decode func(l *loader, payload []byte) error
	export func(State, *Export)
	load   func(*loader, *Export) error
}

// declare describes a sort of which a state has up to limit records. load checks one and adds it, all
// iterates over them by key, and list is their field in an export.
func declare[T any, R interface {
	*T
	orderedRecord
}](typ byte, limit int, plural string, load func(*draft, R) error, all func(State) iter.Seq[R], list func(*Export) *[]R) table {
	add := func(l *loader, r R) error {
		if err := l.checkRecord(typ, r); err != nil {
			return err
		}
		if l.count > limit {
			return refuse(ReasonLimit, "more than %d %s", limit, plural)
		}
		return load(&l.state, r)
	}
	return table{
		typ: typ,
		write: func(s State, out *records.Writer) {
			for r := range all(s) {
				out.Write(typ, r)
			}
		},
		decode: func(l *loader, payload []byte) error {
			r := R(new(T))
			if err := proto.Unmarshal(payload, r); err != nil {
				return err
			}
			return add(l, r)
		},
		export: func(s State, e *Export) { *list(e) = slices.Collect(all(s)) },
		load: func(l *loader, e *Export) error {
			for _, r := range *list(e) {
				if err := add(l, r); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// orderedRecord is a record that knows its position in a snapshot: two texts that sort as its key does.
type orderedRecord interface {
	proto.Message
	position() (major, minor string)
}

func (x *Node) position() (major, minor string)  { return fmt.Sprintf("%020d", x.GetNodeId()), "" }
func (x *Topic) position() (major, minor string) { return x.GetName(), "" }
func (x *Partition) position() (major, minor string) {
	return x.GetTopic(), fmt.Sprintf("%010d", x.GetPartition())
}
func (x *ConfigEntry) position() (major, minor string) { return x.GetKey(), "" }
func (x *Kind) position() (major, minor string)        { return x.GetName(), "" }
func (x *KindPartition) position() (major, minor string) {
	return x.GetKind(), fmt.Sprintf("%010d", x.GetPartition())
}
func (*UseTransactions) position() (major, minor string) { return "", "" }
func (*Coordination) position() (major, minor string)    { return "", "" }
func (x *Lease) position() (major, minor string)         { return fmt.Sprintf("%020d", x.GetId()), "" }
func (x *DeletedTopic) position() (major, minor string)  { return fmt.Sprintf("%x", x.GetId()), "" }
func (x *Claim) position() (major, minor string) {
	return x.GetLock(), fmt.Sprintf("%020d", x.GetTicket())
}
