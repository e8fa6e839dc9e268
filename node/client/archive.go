package client

import (
	"context"
	"net/url"
	"strconv"
	"time"
)

// Archives describes the tiered storage of a cluster.
type Archives struct {
	// Topics has those with an archive, in the order of their names.
	Topics []ArchivedTopic `json:"topics"`
	// Paused says why nothing is uploaded, and the disks drop nothing. It is empty otherwise.
	Paused string `json:"paused,omitempty"`
	// Loss describes what the destination has lost. The disks drop nothing until [Client.ResumeArchive] has been called.
	Loss string `json:"loss,omitempty"`
	// BorrowedBytes is the size of the objects that belong to the cluster from which this one was restored.
	BorrowedBytes int64 `json:"borrowed_bytes,omitempty"`
	// Adopted has the clusters whose archives this one has taken over.
	Adopted []string `json:"adopted,omitempty"`
	// Checked is when the last check of the archive ended.
	Checked time.Time `json:"checked,omitzero"`
}

// ArchivedTopic has the totals of all partitions of a tiered topic. Its sizes count one replica, and are those that the
// records have on a disk, before the archive compresses them.
type ArchivedTopic struct {
	Topic      string `json:"topic"`
	TopicID    string `json:"topic_id"`
	Partitions int    `json:"partitions"`
	// LocalBytes is on the leaders' disks, and ArchivedBytes in the archive. Recent records can be in both.
	LocalBytes    int64 `json:"local_bytes"`
	ArchivedBytes int64 `json:"archived_bytes"`
	// PendingBytes waits for its upload. UnreleasedBytes is uploaded, and stays on the disks until the next restore point.
	PendingBytes    int64 `json:"pending_bytes"`
	UnreleasedBytes int64 `json:"unreleased_bytes"`
	// Unanswered counts the partitions whose leaders didn't answer. LocalBytes and PendingBytes leave those out.
	Unanswered int `json:"unanswered,omitempty"`
	// LostEvents counts the records that the archive has lost, and Damaged has their partitions. An accepted loss doesn't count.
	LostEvents uint64   `json:"lost_events,omitempty"`
	Damaged    []uint32 `json:"damaged,omitempty"`
	// Deleted means that the topic no longer exists. Its archive goes once no kept restore point has it.
	Deleted bool `json:"deleted,omitempty"`
}

// Archives returns how much of each tiered topic is on the disks, and how much in the archive.
func (c *Client) Archives(ctx context.Context) (*Archives, error) {
	return Invoke(ctx, c, Operations.GetArchives(), nil, nil)
}

// ResumeArchive lets the disks drop archived records again after the destination has lost some. With acceptMissing, the
// archive also goes on at a destination that lacks it, and all that is missing there counts as lost.
func (c *Client) ResumeArchive(ctx context.Context, acceptMissing bool) error {
	query := url.Values{"accept_missing": {strconv.FormatBool(acceptMissing)}}
	return errorOf(Invoke(ctx, c, Operations.ResumeArchive(), nil, query))
}

// AdoptArchive lets a restored cluster delete from the archive that it has inherited. The answer is CodeRefused while the
// old cluster still writes restore points.
func (c *Client) AdoptArchive(ctx context.Context) error {
	return errorOf(Invoke(ctx, c, Operations.AdoptArchive(), nil, nil))
}
