package swim

import (
	"errors"
	"fmt"
	"maps"
)

// State is the state of a member as this node knows it. A greater state supersedes a
// smaller one of the same generation and incarnation.
type State uint8

const (
	Alive   State = iota + 1 // announced by the member itself
	Suspect                  // missed a probe; can refute
	Dead                     // did not refute the suspicion in time
	Left                     // announced by the member itself
)

func (s State) String() string {
	switch s {
	case Alive:
		return "alive"
	case Suspect:
		return "suspect"
	case Dead:
		return "dead"
	case Left:
		return "left"
	}
	return fmt.Sprintf("state(%d)", uint8(s))
}

// live reports whether members in this state are probed and gossiped to.
func (s State) live() bool { return s == Alive || s == Suspect }

// Limits of records and messages. Anything larger is refused.
const (
	tagsBytesMax      = 2048
	tagsMax           = 64
	nameBytesMax      = 128
	addressBytesMax   = 261 // longest DNS name, colon, port, and slack
	directoryBytesMax = 64
	signatureBytesMax = 128
	certHashBytesMax  = 32
	clusterIDBytesMax = 128
	accusersMax       = 8
	incarnationMax    = 1 << 62
)

// Record describes a member, as announced by the member itself. It is immutable: every
// change is a new record with a higher incarnation or generation.
type Record struct {
	ID            uint64 // node id, never 0
	DirectoryID   string // id of the data directory behind the node id
	Name          string
	Generation    uint64 // of the process; a restarted process has a higher one
	Incarnation   uint64 // within a generation; raised by its owner only
	Address       string // main address, host:port; what peers send to
	GossipAddress string // where the gossip endpoint listens, if elsewhere
	Tags          map[string]string
	Left          bool // the owner has left

	CertificateHash []byte // of the certificate that verifies Signature
	Signature       []byte // covers all fields above, see SignedBytes
}

// Peer returns the id and address of the record's owner.
func (r *Record) Peer() Peer { return Peer{ID: r.ID, Address: r.Address} }

// clone copies r so that the owner can change it.
func (r *Record) clone() *Record {
	c := *r
	c.Tags = maps.Clone(r.Tags)
	return &c
}

// Validate checks the record against the limits and returns all faults.
func (r *Record) Validate() error {
	var errs []error
	if r.ID == 0 {
		errs = append(errs, errors.New("node id is 0: ids start at 1"))
	}
	if r.Address == "" {
		errs = append(errs, errors.New("address is empty: set host:port"))
	}
	if r.Incarnation > incarnationMax {
		errs = append(errs, fmt.Errorf("incarnation is %d, above %d", r.Incarnation, uint64(incarnationMax)))
	}
	for _, f := range []struct {
		name     string
		got, max int
	}{
		{"name", len(r.Name), nameBytesMax},
		{"address", len(r.Address), addressBytesMax},
		{"gossip address", len(r.GossipAddress), addressBytesMax},
		{"directory id", len(r.DirectoryID), directoryBytesMax},
		{"signature", len(r.Signature), signatureBytesMax},
		{"certificate hash", len(r.CertificateHash), certHashBytesMax},
	} {
		if f.got > f.max {
			errs = append(errs, fmt.Errorf("%s has %d bytes: at most %d are allowed", f.name, f.got, f.max))
		}
	}
	if err := ValidateTags(r.Tags); err != nil {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// ValidateTags checks tags against the limits: 64 tags, 2048 bytes of keys and
// values together, no empty key.
func ValidateTags(tags map[string]string) error {
	if len(tags) > tagsMax {
		return fmt.Errorf("%d tags: at most %d are allowed", len(tags), tagsMax)
	}
	bytes := 0
	for k, v := range tags {
		if k == "" {
			return errors.New("a tag has an empty key: name it")
		}
		bytes += len(k) + len(v)
	}
	if bytes > tagsBytesMax {
		return fmt.Errorf("tags have %d bytes: at most %d are allowed", bytes, tagsBytesMax)
	}
	return nil
}

// compareVersion compares two updates about one member by generation, then by
// incarnation. The result is negative if a is older than b.
func compareVersion(aGeneration, aIncarnation, bGeneration, bIncarnation uint64) int {
	switch {
	case aGeneration < bGeneration:
		return -1
	case aGeneration > bGeneration:
		return 1
	case aIncarnation < bIncarnation:
		return -1
	case aIncarnation > bIncarnation:
		return 1
	}
	return 0
}

// sameContent reports whether two records of one member differ only in incarnation and
// signature.
func sameContent(a, b *Record) bool {
	return a.Generation == b.Generation && a.DirectoryID == b.DirectoryID && a.Name == b.Name &&
		a.Address == b.Address && a.GossipAddress == b.GossipAddress && maps.Equal(a.Tags, b.Tags)
}

// Update is a message's statement about the state of one member. Alive and Left always
// carry the owner's record. Suspect and Dead carry it only in a synchronisation, and are
// applied only by nodes that have the record of that generation and incarnation.
type Update struct {
	ID          uint64
	Generation  uint64
	Incarnation uint64
	State       State
	Accusers    []uint64 // members that suspect it or declared it dead; at most 8
	Record      *Record
	Replaces    string // directory id that Record's was found to have replaced
}

// wellFormed reports whether an update is consistent and within the limits.
func (u *Update) wellFormed() bool {
	if u.ID == 0 || u.State < Alive || u.State > Left || len(u.Accusers) > accusersMax ||
		u.Incarnation > incarnationMax || len(u.Replaces) > directoryBytesMax {
		return false
	}
	if u.Record == nil {
		return u.State == Suspect || u.State == Dead
	}
	return u.Record.ID == u.ID && u.Record.Generation == u.Generation &&
		u.Record.Incarnation == u.Incarnation && u.Record.Left == (u.State == Left) &&
		u.Record.Validate() == nil
}
