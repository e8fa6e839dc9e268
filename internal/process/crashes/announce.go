package crashes

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"maps"
	"slices"
	"time"
)

// The format of an announcement, in base64: a version (1), whether the node's last process has died (1), and for
// each piece its id (8) and its record. A record without deaths is an acquittal.
const (
	announcementVersion = 1
	entryBytes          = 8 + recordBytes
	// MaxAnnounced is how many pieces a node announces at most. It counts the others on its own.
	MaxAnnounced = 16
	// acquittalFor is for how long an acquittal is announced.
	acquittalFor = 10 * time.Second
)

// peer is what another process has announced last.
type peer struct {
	generation   uint64
	announcement string
	records      map[uint64]record
	until        time.Duration // a node that stays down can't withdraw them
}

type acquittal struct {
	id    uint64
	until time.Duration
}

func (g *Guard) acquit(id uint64, now time.Duration) {
	if g.forget(id) {
		g.acquitted, g.changed = append(g.acquitted, acquittal{id, now + acquittalFor}), true
	}
}

// gravestFirst returns the ids of records in the order in which they matter.
func gravestFirst(records map[uint64]record) []uint64 {
	return slices.SortedFunc(maps.Keys(records), func(a, b uint64) int {
		x, y := records[a], records[b]
		// Among equals, what began last is most likely the cause.
		return cmp.Or(cmp.Compare(y.blamed, x.blamed), cmp.Compare(y.deaths, x.deaths), cmp.Compare(x.age, y.age), cmp.Compare(a, b))
	})
}

// Changed reports whether Announcement may have another result than at its last call.
func (g *Guard) Changed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

// Announcement returns what the other nodes must hear, with at most so many pieces. It is empty if there is nothing.
func (g *Guard) Announcement(pieces int) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.changed = false
	if g.diedUntil == 0 && len(g.acquitted) == 0 {
		return ""
	}
	b := []byte{announcementVersion, 0}
	if g.diedUntil != 0 {
		b[1] = 1
	}
	var ids []uint64
	for _, a := range g.acquitted {
		ids = append(ids, a.id)
	}
	own := g.ownRecords()
	gravest := gravestFirst(own)
	half := min(len(gravest), pieces/2) // neither sort crowds out the other
	ids = slices.Concat(gravest[:half], ids, gravest[half:])
	for _, id := range ids[:min(len(ids), pieces)] {
		b = own[id].appendTo(binary.BigEndian.AppendUint64(b, id))
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// Hear takes the announcement of another node's process. It ignores one that it doesn't understand.
func (g *Guard) Hear(node, generation uint64, announcement string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p, now := g.peers[node], g.env.Boot()
	if p == nil && announcement == "" || p != nil && p.generation == generation && p.announcement == announcement {
		return
	}
	defer g.sum()
	b, err := base64.RawURLEncoding.DecodeString(announcement)
	if err != nil || len(b) < 2 || b[0] != announcementVersion || (len(b)-2)%entryBytes != 0 || len(b) > 2+MaxAnnounced*entryBytes {
		delete(g.peers, node)
		return
	}
	if p == nil || p.generation != generation {
		p = &peer{generation: generation, until: now + alertFor}
		g.peers[node] = p
		if b[1] != 0 {
			g.onDeathOfPeer(now)
		}
	}
	p.announcement, p.records = announcement, map[uint64]record{}
	for entry := range slices.Chunk(b[2:], entryBytes) {
		if id, r := binary.BigEndian.Uint64(entry), recordFrom(entry[8:]); r.deaths > 0 {
			p.records[id] = r
		} else {
			g.forget(id)
		}
	}
}

func (g *Guard) onDeathOfPeer(now time.Duration) {
	if now >= g.alertUntil { // attempts may just have begun without a note
		g.court.lastAttempt, g.court.lastOrdinary = now, now
	}
	g.alertUntil = now + alertFor
	g.watch(now)
}
