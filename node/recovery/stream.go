package recovery

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"hash/crc64"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/raftactor"
)

// A backup consists of the magic and frames. A frame is: kind (1 byte), length of the body (4), CRC-32C of frame number, kind and body
// (4), body; numbers are little endian. The frame number is the frame's position in the stream, so a missing, repeated or reordered
// frame is detected. The order of frames is
//
// header (group data* sum)* log* end
//
// The bodies of header, group, sum and end are JSON. Each log frame is a record of package logcopy. Only a backup with logs has a
// later version, so that earlier releases can read all others. The third differs from the second only in that its logs may contain
// batches which release 0.10 would restore, but couldn't read. The fourth does the same for release 0.11 and large batches,
// and the fifth for release 0.12 and batches of more than 65,536 records. The sixth is only for a backup that refers to
// archives, which release 0.13 would restore without their records.
const (
	streamMagic      = "RVBACK01"
	streamFormat     = 1
	frameHeaderBytes = 9
	maxFrameBytes    = 1 << 20
	maxJSONBytes     = 256 << 10

	streamMagicWithLogs  = "RVBACK05"
	streamFormatWithLogs = 5

	streamMagicWithArchives  = "RVBACK06"
	streamFormatWithArchives = 6
)

// earlierMagicsWithLogs has the magics of the earlier formats with logs.
var earlierMagicsWithLogs = map[int]string{2: "RVBACK02", 3: "RVBACK03", 4: "RVBACK04"}

type frameKind byte

const (
	frameHeader frameKind = 1
	frameGroup  frameKind = 2
	frameData   frameKind = 3
	frameSum    frameKind = 4
	frameEnd    frameKind = 5
	frameLog    frameKind = 6
)

func (k frameKind) maxBytes() uint32 {
	switch k {
	case frameData:
		return maxFrameBytes
	case frameLog:
		return logcopy.MaxRecord
	default:
		return maxJSONBytes
	}
}

var (
	frameTable = crc32.MakeTable(crc32.Castagnoli)
	dataTable  = crc64.MakeTable(crc64.ECMA)
)

// ErrDamaged is returned if a stream is not a backup, is truncated, or was changed.
var ErrDamaged = errors.New("backup is damaged")

// ErrNewerFormat is returned for a backup or plan of a format that this version can't read.
var ErrNewerFormat = errors.New("newer format")

// Header identifies the source of a backup.
type Header struct {
	Format      int       `json:"format"`
	ClusterID   string    `json:"cluster_id"`
	ClusterName string    `json:"cluster_name,omitempty"`
	NodeID      uint64    `json:"node_id"` // the node that the backup was taken from
	Created     time.Time `json:"created"`
	// HasLogs means that the logs of topics follow the groups.
	HasLogs bool `json:"has_logs,omitempty"`
	// HasManyRecords means that those logs may contain batches of more than 65,536 records. [NewWriter] sets it.
	HasManyRecords bool `json:"many_records,omitempty"`
	// RefersToArchives means that the older records of tiered topics are only in their archives.
	RefersToArchives bool `json:"refers_to_archives,omitempty"`
}

func (h Header) version() (magic string, format int) {
	switch {
	case h.RefersToArchives:
		return streamMagicWithArchives, streamFormatWithArchives
	case h.HasLogs:
		return streamMagicWithLogs, streamFormatWithLogs
	}
	return streamMagic, streamFormat
}

// GroupHeader describes one group's snapshot in a backup.
type GroupHeader struct {
	Group    string   `json:"group"`
	Index    uint64   `json:"index"` // the state contains the effect of all entries up to this one
	Term     uint64   `json:"term"`
	Size     uint64   `json:"size"`
	Checksum uint64   `json:"checksum,string"` // CRC-64/ECMA of the data
	Voters   []Member `json:"voters"`          // when the snapshot was taken; a restored group has another voter
}

// Member is one replica of a group.
type Member struct {
	NodeID  uint64 `json:"node_id"`
	Replica uint64 `json:"replica,string"`
	Address string `json:"address"`
}

func membersOf(peers []raftactor.Peer) []Member {
	out := make([]Member, 0, len(peers))
	for _, p := range peers {
		out = append(out, Member(p))
	}
	return out
}

// Summary describes an intact backup.
type Summary struct {
	Header
	Groups []GroupHeader `json:"groups"`
	Bytes  uint64        `json:"bytes"` // size of the data of all groups
	Logs   []Log         `json:"logs,omitempty"`
	Gaps
}

type sumBody struct {
	Size     uint64 `json:"size"`
	Checksum uint64 `json:"checksum,string"`
}

type endBody struct {
	Groups int    `json:"groups"`
	Bytes  uint64 `json:"bytes"`
	// Omitted and SilentNodes are optional, and earlier versions ignore them. See [Writer.Omit].
	Omitted     []string `json:"omitted,omitempty"`
	SilentNodes []uint64 `json:"silent_nodes,omitempty"`
}

func frameChecksum(number uint64, kind frameKind, body []byte) uint32 {
	head := append(binary.LittleEndian.AppendUint64(nil, number), byte(kind))
	return crc32.Update(crc32.Checksum(head, frameTable), frameTable, body)
}
