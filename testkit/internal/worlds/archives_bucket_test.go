package worlds_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

const (
	archiveWhole  = "archives: each restore point has an archive that reaches its log"
	archiveSpares = "archives: no object goes that a kept point or an index needs"
	archiveOwns   = "archives: a cluster writes and deletes only in its own folder, or in one that it has adopted"
	archiveSealed = "archives: the bucket sees no record, and no name gets other data"
	archiveMarked = "archives: nothing is uploaded or declared lost at a destination without the marker"
	archiveTidy   = "archives: all that the bucket keeps is needed or reported"
)

// tieredBuckets has the destinations of a world.
type tieredBuckets struct {
	// stores has each destination by its name, and home is the name of the one in use.
	stores map[string]memory.Bucket
	home   string
	// attic has every object of the archive that was ever written.
	attic memory.Bucket

	failures float64       // the share of requests that fail
	delay    time.Duration // their mean time
	isFull   bool
	// gets counts the reads of sections that are under way, and mostGets is its highest value.
	gets, mostGets int
	// held has the nodes whose uploads of sections are stored, but get no answer yet.
	held map[int]bool
	// beforeRequest is called with the path of each listing and each write, and beforeGet with that of each read, unless it is nil.
	beforeRequest, beforeGet func(path string)
	// isUnmountedFor, unless it is nil, picks the requests that meet an empty directory. A pin asks with "".
	isUnmountedFor func(path string) bool

	// points has each manifest by its path, and archivedInPoints the highest end of an index in any, by topic id.
	points           map[string]*tieredPoint
	archivedInPoints map[string]uint64
	// pages has those that the checks have read, and relisted the sections that they have found by a listing.
	pages    map[archive.PartID]any
	relisted map[string]bool
	// swappedAt is when a store was last replaced under the running nodes.
	swappedAt time.Duration
	// adopted has the folders in which the present cluster may delete.
	adopted []string
	// hasWrongTimes means that a clock has jumped.
	hasWrongTimes bool
}

// tieredPoint is a restore point with what it needs.
type tieredPoint struct {
	points.Point
	table metadata.State
	needs map[string]bool
	// It has all events that were acknowledged before began, except in its short logs. It was written at writtenAt.
	began, writtenAt time.Duration
	isShort          bool
	cluster          int
}

func newTieredBuckets() *tieredBuckets {
	return &tieredBuckets{
		stores: map[string]memory.Bucket{firstDestination: {}, secondDestination: {}}, home: firstDestination, attic: memory.Bucket{},
		held: map[int]bool{}, points: map[string]*tieredPoint{}, archivedInPoints: map[string]uint64{},
		pages: map[archive.PartID]any{}, relisted: map[string]bool{},
	}
}

// tieredBucket is a destination as one node sees it. A change that fails may take effect all the same.
type tieredBucket struct {
	of     *tieredWorld
	node   int
	system *actor.ActorSystem
	to     string
	// pinned is nil unless all requests go to that store.
	pinned memory.Bucket
}

func (b *tieredBucket) storeFor(path string) memory.Bucket {
	switch a := b.of; {
	case b.pinned != nil:
		return b.pinned
	case a.isUnmountedFor != nil && a.isUnmountedFor(path):
		return memory.Bucket{}
	default:
		return a.stores[b.to]
	}
}

// Pin makes the destination behave like a mounted directory.
func (b *tieredBucket) Pin(use func(bucket.Bucket) error) error {
	pinned := *b
	pinned.pinned = b.storeFor("")
	return use(&pinned)
}

var errBucketFails = errors.New("the bucket fails")

// request waits, and then calls do with the store, unless the request is lost on its way there.
func (b *tieredBucket) request(ctx context.Context, path string, do func(memory.Bucket)) error {
	a := b.of
	if err := live.Sleep(ctx, b.system, time.Microsecond+time.Duration(a.rand.ExpFloat64()*float64(a.delay))); err != nil {
		return err
	}
	fails := a.rand.Float64() < a.failures
	if !fails || a.failures < 1 && a.rand.IntN(2) == 0 {
		do(b.storeFor(path))
	}
	if fails {
		return errBucketFails
	}
	return nil
}

func (b *tieredBucket) Get(ctx context.Context, name string, offset, length int64) (data []byte, missing error) {
	if b.of.beforeGet != nil {
		b.of.beforeGet(name)
	}
	if a := b.of; isOfLog(name) {
		a.gets++
		a.mostGets = max(a.mostGets, a.gets)
		defer func() { a.gets-- }()
	}
	if err := b.request(ctx, name, func(s memory.Bucket) { data, missing = s.Get(ctx, name, offset, length) }); err != nil {
		return nil, err
	}
	return data, missing
}

func (b *tieredBucket) List(ctx context.Context, folder, after string) (listed []node.BucketObject, _ error) {
	if b.of.beforeRequest != nil {
		b.of.beforeRequest(folder)
	}
	if err := b.request(ctx, folder, func(s memory.Bucket) { listed = listQuickly(s, folder, after) }); err != nil {
		return nil, err
	}
	return listed, nil
}

// listQuickly sorts only the names in a folder.
func listQuickly(s memory.Bucket, folder, after string) []node.BucketObject {
	inside := memory.Bucket{}
	for name, data := range s {
		if strings.HasPrefix(name, folder) {
			inside[name] = data
		}
	}
	listed, _ := inside.List(context.Background(), folder, after) // it never fails
	return listed
}

func ownerOf(path string) string { return strings.Split(path, "/")[1] }

func isOfLog(path string) bool {
	return strings.HasPrefix(path, archive.Folder) && strings.Count(path, "/") == 4
}

// owns reports whether a path is in the folder of the node's cluster, which a twin may since have made it leave.
func (b *tieredBucket) owns(path string) bool {
	return strings.HasPrefix(ownerOf(path), topiclog.ArchivesOf(b.system).Cluster())
}

func (b *tieredBucket) Put(ctx context.Context, name string, data []byte) error {
	a := b.of
	if a.beforeRequest != nil {
		a.beforeRequest(name)
	}
	if a.isFull && isOfLog(name) {
		return syscall.ENOSPC
	}
	if isOfLog(name) {
		isMarked, _, _ := archive.Markers(ctx, a.stores[b.to], ownerOf(name))
		a.Require(archiveMarked, isMarked || a.Now()-a.swappedAt < 5*time.Second, "node %d writes %s to %s", b.node, name, b.to)
	}
	err := b.request(ctx, name, func(s memory.Bucket) {
		if strings.HasPrefix(name, archive.Folder) {
			a.Require(archiveOwns, b.owns(name) || strings.Contains(name, "/claimed-by-"), "node %d writes %s", b.node, name)
			isSame := a.attic[name] == nil || bytes.Equal(a.attic[name], data)
			a.Require(archiveSealed, isSame && !bytes.Contains(data, []byte("<event")), "%s", name)
			a.attic[name] = bytes.Clone(data)
		}
		isNew := s[name] == nil
		s[name] = bytes.Clone(data)
		if isNew && strings.Contains(name, "/points/") {
			a.onManifest(s, name)
		}
	})
	for isOfLog(name) && a.held[b.node] && err == nil {
		err = live.Sleep(ctx, b.system, 5*time.Millisecond)
	}
	return err
}

func (b *tieredBucket) Delete(ctx context.Context, names []string) error {
	a := b.of
	return b.request(ctx, names[0], func(s memory.Bucket) {
		var needed map[string]bool
		for _, name := range names {
			if isOfLog(name) && s[name] != nil {
				if needed == nil {
					needed = a.needed(s, b.owns(name))
				}
				a.Require(archiveOwns, b.owns(name) || slices.Contains(a.adopted, ownerOf(name)), "node %d deletes %s", b.node, name)
				a.Require(archiveSpares, !needed[name], "node %d deletes %s", b.node, name)
				a.saw("an adopted object is deleted", !b.owns(name))
				a.saw("an object is deleted", true)
			}
			delete(s, name)
		}
	})
}

// savedMetadata lets a catalog read the metadata of a restore point.
type savedMetadata struct {
	archive.Metadata
	state metadata.State
}

func (m savedMetadata) Get(key string) archive.Record {
	e := m.state.Config(key)
	return archive.Record{Key: key, Value: e.GetValue(), Revision: e.GetRevision()}
}

func (m savedMetadata) List(prefix string) (all []archive.Record) {
	answer, _ := m.state.Query(&metadata.ListConfig{Prefix: prefix})
	for _, e := range answer.(*metadata.ConfigList).Entries {
		all = append(all, m.Get(e.Key))
	}
	return all
}

// addNeeds walks an archive as it was written.
func (a *tieredWorld) addNeeds(needs map[string]bool, c *archive.Catalog, l archive.Log) {
	ring := c.Keys()
	r := &archive.Reader{Bucket: a.attic, Log: l.Key, Index: l.Index, Keys: func() archive.Keyring { return ring }}
	r.Cache = func(ctx context.Context, p archive.Part) (any, error) {
		if a.pages[p.ID] != nil {
			return a.pages[p.ID], nil
		}
		page, err := p.Load(ctx)
		if err == nil && p.ID.Token != 0 {
			a.pages[p.ID] = page
		}
		return page, err
	}
	for e, err := range r.Entries(context.Background(), archive.After(l.Start)) {
		if err == nil && e.Object.Token != 0 && !e.IsRelisted {
			needs[e.Object.Path(l.Key)] = true
		}
		if e.IsRelisted {
			a.relisted[e.Object.Path(l.Key)] = true
		}
	}
}

// onManifest checks a new point, and notes what it needs.
func (a *tieredWorld) onManifest(s memory.Bucket, path string) {
	ctx := context.Background()
	series, text, _ := strings.Cut(path, "/points/")
	name, _ := points.ParseName(text)
	p := &tieredPoint{Point: points.Point{Series: series, Name: name, Size: int64(len(s[path]))}, needs: map[string]bool{}}
	p.writtenAt, p.cluster = a.Now(), a.cluster
	for _, other := range a.points {
		if other.Series == series && other.Ticket == name.Previous && (p.began == 0 || other.writtenAt < p.began) {
			p.began = other.writtenAt
		}
	}
	machine := &metadata.Machine{}
	reader, err := points.Open(ctx, s, p.Point)
	if err == nil {
		_, err = points.Replay(ctx, reader, reader.Chains[0], machine, nil, applier.ReplayerOfSnapshot)
	}
	if err != nil { // its attempt was given up, or the store was swapped under it
		for _, l := range a.catalog().Logs() {
			a.archivedInPoints[l.TopicID] = max(a.archivedInPoints[l.TopicID], l.End.Offset)
		}
		return
	}
	p.table, a.points[path] = machine.State(), p
	catalog := &archive.Catalog{Metadata: savedMetadata{state: p.table}}
	for _, l := range reader.Logs {
		p.isShort = p.isShort || l.Short != ""
		x := catalog.IndexOf(l.Key)
		if x == nil {
			continue
		}
		a.addNeeds(p.needs, catalog, archive.Log{Key: l.Key, Index: x})
		a.archivedInPoints[l.TopicID] = max(a.archivedInPoints[l.TopicID], x.End.Offset)
		removed := max(x.Start, x.End.Offset)
		if l.Archive != nil {
			removed = max(removed, l.Archive.Removed)
		}
		isBridged := a.awaitsSurvivors || a.logs[l.Topic] != nil && l.Start.Offset <= a.logs[l.Topic].disksFrom
		a.Require(archiveWhole, l.Start.Offset <= removed || isBridged, "point %d has %+v beside %+v", name.Ticket, l.Log, x)
	}
}

// keptPoints returns those that a store lists, the oldest first.
func (a *tieredWorld) keptPoints(s memory.Bucket) (kept []*tieredPoint) {
	listed, _ := points.List(context.Background(), s) // it never fails
	for _, p := range listed {
		if known := a.points[p.Series+"/points/"+p.String()]; known != nil {
			kept = append(kept, known)
		}
	}
	return kept
}

// needed returns the objects that the indexes and the kept points need. An owner spares nothing for those who borrow.
func (a *tieredWorld) needed(s memory.Bucket, isOwner bool) map[string]bool {
	needs, catalog := map[string]bool{}, a.catalog()
	for _, p := range a.keptPoints(s) {
		if !isOwner || p.Series == catalog.State().Owner {
			maps.Copy(needs, p.needs)
		}
	}
	for _, l := range catalog.Logs() {
		if catalog.HasTopic(l.Key) {
			a.addNeeds(needs, catalog, l)
		}
	}
	return needs
}

// checkTidiness returns an error while the bucket has objects that nothing needs, and that no finding speaks of.
func (a *tieredWorld) checkTidiness() error {
	clear(a.relisted)
	s, state := a.stores[a.home], a.catalog().State()
	needs, check := a.needed(s, true), &state.Check
	var waste []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if !isOfLog(name) || needs[name] || a.relisted[name] {
			continue
		}
		owner := ownerOf(name)
		isAdopted := slices.Contains(state.Adopted, owner)
		isReported := len(check.ClaimedBy) > 0 || slices.Contains(check.Abandoned, owner) ||
			owner != state.Owner && (!isAdopted && check.BorrowedBytes > 0 || isAdopted && len(check.SparedFor) > 0)
		if !isReported {
			waste = append(waste, name)
		}
	}
	a.saw("the bucket has strays", check.Strays > 0)
	if len(waste) > check.Strays {
		return fmt.Errorf("it has %q beside %+v", waste, state)
	}
	return nil
}

// sectionsOf returns the entries of a log's archive that have objects.
func (a *tieredWorld) sectionsOf(key logcopy.Key) (entries []archive.Entry) {
	c := a.catalog()
	x := c.IndexOf(key)
	if x == nil {
		return nil
	}
	r := &archive.Reader{Bucket: a.stores[a.home], Log: key, Index: x, Keys: c.Keys}
	for e, err := range r.Entries(context.Background(), archive.After(x.Start)) {
		if err == nil && e.Object.Token != 0 {
			entries = append(entries, e)
		}
	}
	return entries
}
