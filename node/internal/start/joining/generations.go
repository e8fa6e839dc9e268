package joining

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

// ErrOutdated is returned for a data directory that was restored from a copy and lacks writes that it acknowledged.
var ErrOutdated = errors.New("the data directory is older than what it acknowledged")

const (
	maxDirectories        = 1024 // of all nodes
	maxDirectoriesPerNode = 4    // so that one node can't evict the records of others
	generationsFormat     = 1
	generationBytes       = 8 + len(actors.ID{}) + 8 + 8
	saveRetryInterval     = 10 * time.Second
	contactTimeout        = 500 * time.Millisecond
)

// GenerationsFile stores the table of [Generations] between restarts. Write replaces the whole content atomically, and the content is
// durable when it returns.
type GenerationsFile interface {
	Read() ([]byte, error) // returns no bytes if nothing was written yet
	Write(b []byte) error
}

// Generations records the generation with which each data directory was last started, as peers report it in their Hello. Each start
// raises the generation in the directory's own file. A peer that found a lower generation there than this table has runs on an old
// copy of its directory, which lacks writes that it acknowledged. Safe for concurrent use.
type Generations struct {
	file   GenerationsFile
	saving sync.Mutex
	saved  []byte // content of the file

	mu       sync.Mutex
	seen     []directoryRecord
	onChange func() // called after the first change since the last save; nil until the actor runs
	notified bool   // onChange was called since the last save
}

// directoryRecord is the highest generation that was seen of a data directory. The certificate proves the node id, so a node can only
// change records of its own.
type directoryRecord struct {
	node      uint64
	directory actors.ID
	highest   uint64
	refused   uint64 // generation of the first later process that ran on an old copy; 0: none
}

// LoadGenerations reads the table from the file. If file is nil, the table is lost when the process ends.
func LoadGenerations(file GenerationsFile) (*Generations, error) {
	g := &Generations{file: file}
	if file == nil {
		return g, nil
	}
	b, err := file.Read()
	if err != nil || len(b) == 0 {
		return g, err
	}
	body := len(b) - 4
	if body < 1 || (body-1)%generationBytes != 0 || crc32.ChecksumIEEE(b[:body]) != binary.BigEndian.Uint32(b[body:]) {
		return nil, fmt.Errorf("the table of peers' generations is damaged (%d bytes): remove the file, the node creates a new one", len(b))
	}
	if b[0] != generationsFormat {
		return nil, fmt.Errorf("the table of peers' generations has format %d, this version reads %d", b[0], generationsFormat)
	}
	g.saved = b
	for rest := b[1:body]; len(rest) > 0; rest = rest[generationBytes:] {
		id, _ := actors.IDFromBytes(rest[8:24])
		g.seen = append(g.seen, directoryRecord{binary.BigEndian.Uint64(rest), id, binary.BigEndian.Uint64(rest[24:]), binary.BigEndian.Uint64(rest[32:])})
	}
	return g, nil
}

// Check records the generation of a peer's process. It returns an error that wraps [ErrOutdated] if the peer runs on an old copy.
func (g *Generations) Check(p *actors.PeerInfo) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.entryOf(p)
	switch {
	case p.Generation == s.highest:
	case s.outdated(p.PreviousGeneration):
		if s.refused == 0 && p.Generation > s.highest {
			s.refused = p.Generation
			g.changed()
		}
		return fmt.Errorf("%w: node %d found generation %d in directory %s, and generation %d has run on it", ErrOutdated, p.NodeID, p.PreviousGeneration, p.DirectoryID, s.highest)
	case p.Generation > s.highest:
		s.highest, s.refused = p.Generation, 0
		g.changed()
	}
	return nil
}

// Refuse makes Check refuse every process that starts on the directory of p from now on. The refusal is durable when Refuse returns.
func (g *Generations) Refuse(p *actors.PeerInfo) error {
	g.mu.Lock()
	g.entryOf(p).refused = p.Generation
	g.mu.Unlock()
	return g.save()
}

// outdated reports whether a process that found this generation in its directory runs on an old copy: either the highest generation is
// missing in it, or it descends from a process that was refused.
func (s *directoryRecord) outdated(found uint64) bool {
	return found != 0 && (found < s.highest || s.refused != 0 && found >= s.refused)
}

func (g *Generations) changed() {
	if g.onChange != nil && !g.notified {
		g.notified = true
		g.onChange()
	}
}

// entryOf returns the record of the process's directory, and adds one if there is none.
func (g *Generations) entryOf(p *actors.PeerInfo) *directoryRecord {
	i := slices.IndexFunc(g.seen, func(s directoryRecord) bool { return s.node == p.NodeID && s.directory == p.DirectoryID })
	if i < 0 {
		g.evict(p.NodeID)
		g.seen = append(g.seen, directoryRecord{node: p.NodeID, directory: p.DirectoryID})
		i = len(g.seen) - 1
	}
	return &g.seen[i]
}

// evict removes the record with the lowest generation: of the node if it has too many records, otherwise of all nodes if the table is
// full.
func (g *Generations) evict(node uint64) {
	ofNode := func(s directoryRecord) bool { return s.node == node }
	count := 0
	for _, s := range g.seen {
		if ofNode(s) {
			count++
		}
	}
	crowded := count >= maxDirectoriesPerNode
	if !crowded && len(g.seen) < maxDirectories {
		return
	}
	oldest := -1
	for i, s := range g.seen {
		if (!crowded || ofNode(s)) && (oldest < 0 || s.highest < g.seen[oldest].highest) {
			oldest = i
		}
	}
	g.seen = slices.Delete(g.seen, oldest, oldest+1)
}

// saveGenerations tells the actor to write the table to disk.
type saveGenerations struct{}

// notify sends saveGenerations to the actor after changes, and once for changes before the actor ran. Only one such message is in the mailbox at a
// time: when hundreds of nodes connect at once, the actor answers them between two writes.
func (g *Generations) notify(ctx actor.Context) {
	if g == nil {
		return
	}
	root, self := ctx.ActorSystem().Root, ctx.Self()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.onChange, g.notified = func() { root.Send(self, &saveGenerations{}) }, false
	g.changed()
}

// saveGenerations writes the table to disk, and retries if that fails.
func (b *bootstrap) saveGenerations(ctx actor.Context) {
	if err := b.cfg.Generations.save(); err != nil {
		b.log.Warn("writing the peers' generations failed, will retry", zap.Error(err), zap.Duration("after", saveRetryInterval))
		actors.EnvOf(ctx).After(saveRetryInterval, ctx.Self(), &saveGenerations{})
	}
}

// contactPeers sends a Hello to the configured peers before the node starts its groups. If the data directory is an old copy, one of
// them may know that and refuse it. contactPeers calls then once all have answered, or after contactTimeout.
func (b *bootstrap) contactPeers(ctx actor.Context, then func()) {
	pending := len(b.view.configured)
	if b.id.PreviousGeneration == 0 || pending == 0 {
		then()
		return
	}
	for _, address := range b.view.configured {
		actors.Ask(ctx, b.cfg.Remote, &actors.Resolve{Address: address}, contactTimeout, func(any, error) {
			if pending--; pending == 0 {
				then()
			}
		})
	}
}

// save writes the table if it changed since the last write.
func (g *Generations) save() error {
	g.saving.Lock()
	defer g.saving.Unlock()
	g.mu.Lock()
	b := g.encode()
	g.notified = false
	g.mu.Unlock()
	if g.file == nil || bytes.Equal(b, g.saved) {
		return nil
	}
	if err := g.file.Write(b); err != nil {
		return err
	}
	g.saved = b
	return nil
}

func (g *Generations) encode() []byte {
	sorted := slices.SortedFunc(slices.Values(g.seen), func(a, b directoryRecord) int {
		return cmp.Or(cmp.Compare(a.node, b.node), slices.Compare(a.directory[:], b.directory[:]))
	})
	b := []byte{generationsFormat}
	for _, s := range sorted {
		b = binary.BigEndian.AppendUint64(b, s.node)
		b = append(b, s.directory[:]...)
		b = binary.BigEndian.AppendUint64(b, s.highest)
		b = binary.BigEndian.AppendUint64(b, s.refused)
	}
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}
