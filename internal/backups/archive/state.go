package archive

import (
	"cmp"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// Destination is where one node has its backups. The zero value stands for none.
type Destination struct {
	// Bucket is for reading. Uploads go through Sections, which may leave room for the node's appends.
	Bucket, Sections bucket.Bucket
	// To is its fingerprint, and Every the time between two restore points.
	To    string
	Every time.Duration
}

// State is what all archives of a cluster share. Its JSON is a stored format. The writer of the restore points keeps it.
type State struct {
	// Cluster is the id of the cluster that wrote it. That of another cluster counts as none.
	Cluster string `json:"cluster"`
	// Owner is the cluster's folder, which has the name of its series of restore points.
	Owner string `json:"owner"`

	// To is the fingerprint of the destination that has the cluster's sections, and Marker the token of its marker there.
	// SeenBy has up to two nodes that have found the marker. One alone may have a directory that the others lack.
	To     string   `json:"to,omitempty"`
	Marker uint64   `json:"marker,omitempty,string"`
	SeenBy []uint64 `json:"seen_by,omitempty"`
	// Key seals new objects. SavedKeys changes with the keyring and its recipients.
	Key       uint64 `json:"key,omitempty,string"`
	SavedKeys string `json:"saved_keys,omitempty"`

	// While Pause or Rule says why, nothing is uploaded and the disks drop nothing. Rule is about the bucket's lifecycle.
	Pause string `json:"pause,omitempty"`
	Rule  string `json:"rule,omitempty"`
	// Loss describes the first loss since an operator has looked. The disks drop nothing until it is empty.
	Loss string `json:"loss,omitempty"`
	// AcceptsMissing lets the next point go on at a destination that lacks the marker or sections.
	AcceptsMissing bool `json:"accepts_missing,omitempty"`
	// Error says why the last point has released nothing.
	Error string `json:"error,omitempty"`

	// Adopted has the clusters in whose folders this one may delete.
	Adopted []string `json:"adopted,omitempty"`

	// CheckWanted asks for a check before it is due.
	CheckWanted bool  `json:"check_wanted,omitempty"`
	Check       Check `json:"check,omitzero"`

	Revision uint64 `json:"-"`
}

// Check is the result of the last check of all archives. Its JSON is a stored format.
type Check struct {
	// Began is an elapsed time of the series of points, and Ended in seconds of Unix time.
	Began time.Duration `json:"began,omitempty"`
	Ended int64         `json:"ended,omitempty"`
	// Error says why the present check doesn't get on, or for which log the last one has failed.
	Error string `json:"error,omitempty"`

	// ClaimedBy has the clusters whose markers stop this one's deletions.
	ClaimedBy []string `json:"claimed_by,omitempty"`
	// BorrowedBytes is the size of the needed sections that aren't this cluster's to delete.
	BorrowedBytes int64 `json:"borrowed_bytes,omitempty"`
	// These have clusters from which this one was restored. The archives of Absent aren't at this destination. Those of
	// Abandoned are, but nobody looks after them.
	Absent    []string `json:"absent,omitempty"`
	Abandoned []string `json:"abandoned,omitempty"`
	// SparedFor has the clusters whose restore points may need what this one has adopted.
	SparedFor []string `json:"spared_for,omitempty"`

	// Strays counts the objects and folders that are kept although nothing needs them, and Stray names one.
	Strays int    `json:"strays,omitempty"`
	Stray  string `json:"stray,omitempty"`
}

// ForgetBorrowing removes the results that an adoption has outdated. The check that follows finds what still holds.
func (c *Check) ForgetBorrowing() { c.BorrowedBytes, c.Abandoned = 0, nil }

// WhyNoUploads returns "" if a node with a destination may upload sections.
func (s *State) WhyNoUploads(d Destination) string {
	switch {
	case d.Bucket == nil:
		return "this node has no backup.to"
	case s.Pause != "" || s.Rule != "":
		return cmp.Or(s.Pause, s.Rule)
	case s.Key == 0 || s.Marker == 0:
		return cmp.Or(s.Error, "the archive waits for a restore point")
	case s.To != d.To:
		return "this node has another backup.to than the archive"
	}
	return ""
}

// WhyNoRemovals returns "" if a leader with a destination may drop what is released.
func (s *State) WhyNoRemovals(d Destination) string {
	if s.Loss != "" {
		return "the destination has lost sections"
	}
	return s.WhyNoUploads(d)
}
