//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These are the functions of the row of stateSorts for archives. They do nothing unless the nodes have a destination, and
// the app runs internal/app/consumers.go.

// tieredLogTopic has its logs in the folder of the topic "consumed", so that one restore writes both.
const tieredLogTopic = "consumed-tiered"

// archivedValueBytes is more than the empty batches of new leaders add up to, which stay on the disks.
const archivedValueBytes = 4 << 10

func (c *appCluster) hasArchive() bool {
	isDestination := func(variable string) bool { return strings.HasPrefix(variable, "RIVVEN_BACKUP_TO=") }
	return c.hasConsumer() && slices.ContainsFunc(c.members[0].environment, isDestination)
}

// writeArchived doesn't wait for the upload, so the next step of a test may interrupt that.
func writeArchived(ctx context.Context, c *appCluster, i item) error {
	if !c.hasArchive() {
		return nil
	}
	if checkTopic(ctx, c, item{tieredLogTopic, 1}) != nil {
		topic := client.CreateTopic{Name: tieredLogTopic, Partitions: 1, ReplicationFactor: uint32(c.replicas)}
		settings := &client.TopicSettings{"log.local_age": "1s"}
		if _, err := c.api.CreateTopicWith(ctx, topic, client.TopicOptions{Settings: settings}); err != nil {
			return err
		}
	}
	value := make([]byte, archivedValueBytes)
	_, _ = rand.Read(value) // it never fails
	record := client.NewRecord{KeyValue: client.NewKeyValue([]byte(i.key), value)}
	return eventually(ctx, func() error {
		_, err := c.api.WriteRecords(ctx, tieredLogTopic, client.RecordWrite{Records: []client.NewRecord{record}})
		return err
	})
}

// checkArchived reads a record once only the archive has it.
func checkArchived(ctx context.Context, c *appCluster, i item) error {
	if !c.hasArchive() || c.lacksAppData {
		return nil
	}
	return eventually(ctx, func() error {
		all, err := c.api.Archives(ctx)
		if err != nil {
			return err
		}
		isDropped := func(t client.ArchivedTopic) bool {
			return t.Topic == tieredLogTopic && t.ArchivedBytes > 0 && t.LocalBytes < archivedValueBytes && t.Unanswered == 0 && t.LostEvents == 0
		}
		if all.Loss != "" || !slices.ContainsFunc(all.Topics, isDropped) {
			return fmt.Errorf("the archives are %+v", all)
		}
		page, err := c.api.ReadRecords(ctx, tieredLogTopic, client.RecordQuery{From: client.FromOldest, Limit: client.MaxRecords})
		isItem := func(r client.Record) bool { return string(r.KeyBytes()) == i.key && r.ValueSize == archivedValueBytes }
		if err == nil && (len(page.Skipped) > 0 || !slices.ContainsFunc(page.Records, isItem)) {
			return fmt.Errorf("the topic has %d records, and lacks %+v", len(page.Records), page.Skipped)
		}
		return err
	})
}

func resizeArchived(ctx context.Context, c *appCluster, _ item) error {
	if !c.hasArchive() {
		return nil
	}
	return eventually(ctx, func() error { return resizeTracked(ctx, c, item{key: tieredLogTopic}) })
}
