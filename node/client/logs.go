package client

import (
	"context"
	"net/url"
	"slices"
)

// Logs returns a page of the sizes and rates of logs, and the room on each disk. It needs no quorum.
func (c *Client) Logs(ctx context.Context, o ListOptions) (*Logs, error) {
	query := o.query()
	query.Del("stale")
	return Invoke(ctx, c, Operations.ListLogs(), nil, query)
}

// TopicLog returns the offsets, sizes and replicas of all partitions of a log. It reads all pages.
func (c *Client) TopicLog(ctx context.Context, name string) (*TopicLog, error) {
	all := &TopicLog{Partitions: []PartitionLog{}}
	for from := uint32(0); ; {
		page, err := Invoke(ctx, c, Operations.GetTopicLog(), nil, url.Values{"from": {decimal(uint64(from))}}, name)
		if err != nil {
			return nil, err
		}
		all.Partitions, all.Unanswered = append(all.Partitions, page.Partitions...), append(all.Unanswered, page.Unanswered...)
		if page.Next <= from {
			slices.Sort(all.Unanswered)
			all.Unanswered = slices.Compact(all.Unanswered)
			return all, nil
		}
		from = page.Next
	}
}

// TrimLog removes the oldest events of a partition for good. It also works on full disks.
func (c *Client) TrimLog(ctx context.Context, name string, partition uint32, trim TrimLog) (*LogTrimmed, error) {
	return Invoke(ctx, c, Operations.TrimLog(), &trim, nil, name, decimal(uint64(partition)))
}

// AcceptLostEvents gives up the events of a partition that no replica can read, which ends their finding.
func (c *Client) AcceptLostEvents(ctx context.Context, name string, partition uint32) error {
	return errorOf(Invoke(ctx, c, Operations.AcceptLostEvents(), nil, nil, name, decimal(uint64(partition))))
}
