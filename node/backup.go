package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logretention"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// ReadBackup asks the node's actor for the next [BackupPart] of a backup of the whole cluster. It is
// for nodes without the admin API, such as those of the test kit. The zero value begins a backup;
// each further request has the ID of the part before. Local message.
//
// The first request may set Partial, to leave out the groups of kinds that can't be read, and Timeout,
// which is how long the backup waits without progress (10 s by default). The backup contains the logs of all topics
// that lack the setting log.backup=false, unless the request sets WithoutLogs. It also contains their archives, unless it
// sets WithoutArchive.
type ReadBackup = backup.Next

// BackupPart answers [ReadBackup]. Its Snapshot begins a group, whose data follows in the Data of
// this part and the next ones: pass them to a recovery.Writer. Done or Err ends the backup.
//
// ID goes into the next request. Groups counts the groups, and Ready those with a fresh snapshot. The last
// part lists the groups that were Omitted, and the SilentNodes that didn't say which groups they store.
//
// HasLogs and RefersToArchives come with the first Snapshot, and go into the recovery.Header. Pass each LogData to
// Writer.AddLogData.
type BackupPart = backup.Part

// Bucket stores the backups that a cluster takes on a schedule.
//
// A Bucket stores objects under names whose parts are separated by slashes. It is safe for concurrent
// use. Its methods may block, and must give up when their context ends, which it does after 15 minutes
// at the latest. The node repeats what has failed, so they needn't. After an error, a change may still
// take effect at any later time. Errors are shown to anybody, so they must not contain credentials.
type Bucket interface {
	// Put stores an object as a whole. It appears in Get and List once Put has returned. A name is used
	// again only for the same data. If the bucket has no room, the error should wrap [syscall.ENOSPC].
	// The node then leaves out the new events of topics, and still saves everything else.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns length bytes from an offset, or fewer if the object ends before. If there is no such
	// object, or it is in an archive from which it can't be read, the error wraps [io/fs.ErrNotExist].
	Get(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns what is directly in a folder and has a name above after, in ascending order. The
	// folder is "" or ends with a slash, and one that doesn't exist is empty.
	List(ctx context.Context, folder, after string) ([]BucketObject, error)
	// Delete removes objects. It is no error if one doesn't exist.
	Delete(ctx context.Context, names []string) error
}

// BucketObject is an entry in a folder of a [Bucket], with its Name and its Size in bytes. The name
// doesn't include the folder, and ends with a slash if the entry is a folder itself.
type BucketObject = bucket.Object

// WithBuckets lets Config.Backup.To be an s3:// URL. Pass it Open of package node/s3. A directory needs
// no option.
func WithBuckets(open func(destination string) (Bucket, error)) Option {
	return func(o *options) { o.buckets = open }
}

// schedule returns nil if the node takes no backups by itself. It contacts no bucket.
func (o *options) schedule(cfg Config) (s *backup.Schedule, err error) {
	b := cfg.Backup
	if b.To == "" {
		return nil, nil
	}
	s = &backup.Schedule{To: b.To, Bucket: bucket.Directory(b.To), Every: b.Every, Keep: b.Keep, CheckEvery: b.CheckEvery, EncryptTo: b.EncryptTo, ClusterName: cfg.Name}
	switch {
	case !o.components.raft || !o.components.ring:
		err = errors.New("only a whole node takes backups on a schedule")
	case bucket.IsURL(b.To) && o.buckets == nil:
		err = errors.New("this program has no client for S3: give the node the option node.WithBuckets(s3.Open), or use a directory")
	case bucket.IsURL(b.To):
		s.Bucket, err = o.buckets(b.To)
		s.Lifecycle, _ = s.Bucket.(bucket.Lifecycle)
		s.Bucket = bucket.Limited(s.Bucket)
	}
	if err != nil {
		return nil, fmt.Errorf("backup.to: %w", err)
	}
	s.Recipients, err = packing.ParseRecipients(b.EncryptTo)
	return s, err
}

func (r *root) spawnBackup(ctx actor.Context) error {
	opts := r.node.opts
	r.node.system.Extensions.Register(logretention.New(opts.backups != nil))
	topiclog.UseArchive(ctx.ActorSystem(), opts.backups.Destination(ctx.ActorSystem()))
	return r.spawn(ctx, backup.Props(backup.Config{
		NodeID: r.node.cfg.ID, Store: r.node.Store(), Group: opts.group, HoldsMetadata: opts.components.ring, ClusterID: r.node.ClusterID, Schedule: opts.backups,
		IsOwnTopic: func(topic string) bool { return ringactor.IsStoredByApp(opts.kinds, topic) },
	}), nil, backup.Name)
}
