package recovery

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// DeletedTopics returns the names of the topics that were deleted while a backup with these logs was taken.
func DeletedTopics(logs []Log) (names []string) {
	for i := range logs {
		if logs[i].IsDeleted && !slices.Contains(names, logs[i].Topic) {
			names = append(names, logs[i].Topic)
		}
	}
	return names
}

// amendMetadata repeats the deletions that came after a backup had saved the metadata, and applies some further commands. It
// appends them to the staged log of the metadata, as committed entries. A topic that is protected in the backup stays, with
// short logs.
func (st *staging) amendMetadata(state metadata.State, cluster *NewCluster, commands []proto.Message) error {
	meta := slices.IndexFunc(st.groups, func(g logstore.GroupWrite) bool { return g.Group == actors.GroupMeta })
	if meta < 0 {
		return nil
	}
	base := st.groups[meta].Snapshot
	var entries []*raftpb.Entry
	for _, name := range DeletedTopics(cluster.Logs) {
		commands = append(commands, &metadata.DeleteTopic{Name: name})
	}
	for _, command := range commands {
		index := base.Index + uint64(len(entries)) + 1
		next, _, refusal := state.Apply(index, command)
		if refusal != nil {
			continue
		}
		state = next
		entries = append(entries, commandEntry(index, base.Term, command))
		if deletion, ok := command.(*metadata.DeleteTopic); ok {
			cluster.DeletedTopics = append(cluster.DeletedTopics, deletion.Name)
		}
	}
	if len(entries) == 0 {
		return nil
	}
	cluster.TrackedTopics = slices.DeleteFunc(cluster.TrackedTopics, func(name string) bool { return state.Topic(name) == nil })
	committed := &raftpb.HardState{Term: new(base.Term), Vote: new(uint64(0)), Commit: entries[len(entries)-1].Index}
	return st.write(logstore.GroupWrite{Group: actors.GroupMeta, Entries: entries, HardState: committed})
}

// commandEntry returns a log entry with a command that no client has proposed.
func commandEntry(index, term uint64, command proto.Message) *raftpb.Entry {
	return &raftpb.Entry{
		Index: new(index), Term: new(term), Type: raftpb.EntryNormal.Enum(),
		Data: wire.AppendEntry(nil, 0, 0, nil, consensus.Pack(command)),
	}
}
