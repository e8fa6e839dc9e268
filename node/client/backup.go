package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"strconv"
	"time"
)

// Backup copies a backup of all groups of the cluster to w, through the first node that can collect
// one. If groups can't be read, the error names them. Only ctx limits the time. Check the result
// with recovery.Inspect.
// If the cluster has backup.encrypt_to, the result is encrypted for those keys, and must be decrypted for that check.
func (c *Client) Backup(ctx context.Context, w io.Writer) error {
	return c.BackupWith(ctx, w, BackupOptions{})
}

// BackupStatus describes the backups that a cluster takes on a schedule.
type BackupStatus struct {
	To      string `json:"to"`
	EveryMs int64  `json:"every_ms"`
	// Point is the number of the newest restore point, with its Time and its age. It is 0 if there is none.
	Point uint64    `json:"point"`
	Time  time.Time `json:"time,omitzero"`
	AgeMs int64     `json:"age_ms"`
	// Overdue says that there has been no point for twice the interval and a minute.
	Overdue bool `json:"overdue"`
	// Error is the last error, until what has failed succeeds.
	Error string `json:"error,omitempty"`
	// Encrypted says that the cluster encrypts its points.
	Encrypted bool `json:"encrypted,omitempty"`
	// Checked is when the cluster last finished reading all that the kept points need.
	Checked time.Time `json:"checked,omitzero"`
	// Broken names the kept points that can't be restored, such as "3 to 7, 12".
	Broken string `json:"broken,omitempty"`
	// Outlived is a point that is kept for longer than backup.keep, because all later ones have short logs.
	Outlived uint64 `json:"outlived,omitempty"`
	// Logs is nil unless the newest point contains logs.
	Logs *BackupLogs `json:"logs,omitempty"`
	// Upload is zero unless the next point has been uploading logs for some seconds.
	Upload BackupUpload `json:"upload,omitzero"`
}

// BackupUpload is the progress of the logs of a restore point.
type BackupUpload struct {
	Bytes      int64  `json:"bytes"`
	EventsLeft uint64 `json:"events_left"`
}

// BackupLogs describes the logs in a restore point.
type BackupLogs struct {
	// Topics begins with those that have short logs. Beyond 64 topics, one entry with the name "*" sums up the rest.
	Topics []BackupTopic `json:"topics"`
}

// BackupTopic describes what a restore point contains of a topic.
type BackupTopic struct {
	Topic string `json:"topic"`
	// Logs is the number of its partitions.
	Logs   int    `json:"logs"`
	Events uint64 `json:"events"`
	// Bytes is about the room that one copy takes on a disk.
	Bytes int64 `json:"bytes"`
	// Short counts the logs that end too early. All others contain every event that was acknowledged before the point's time.
	Short int `json:"short,omitempty"`
	// Missing counts the events that the short logs lack, as far as their ends were known.
	Missing uint64 `json:"missing,omitempty"`
}

// BackupKeys says how a cluster encrypts its backups.
type BackupKeys struct {
	// Encrypted says that the cluster encrypts, even if this node doesn't have the keys.
	Encrypted bool `json:"encrypted"`
	// EncryptTo has the public keys of age in this node's setting backup.encrypt_to.
	EncryptTo []string `json:"encrypt_to,omitempty"`
}

// BackupKeys returns the keys for which the cluster encrypts its backups.
func (c *Client) BackupKeys(ctx context.Context) (*BackupKeys, error) {
	return Invoke(ctx, c, Operations.GetBackupKeys(), nil, nil)
}

// RenewOptions are the options of [Client.RenewBackup].
type RenewOptions struct {
	// Unencrypted lets the cluster stop encrypting if most nodes have no backup.encrypt_to.
	Unencrypted bool
}

// RenewBackup makes the cluster write a restore point that depends on no earlier one, and check the points
// that it keeps. It returns before that is done. A cluster without a schedule answers with CodeRefused.
func (c *Client) RenewBackup(ctx context.Context, o RenewOptions) error {
	query := url.Values{"unencrypted": {strconv.FormatBool(o.Unencrypted)}}
	return errorOf(Invoke(ctx, c, Operations.RenewBackup(), nil, query))
}

// AcceptBackupLosses ends the finding [CauseBackupDamaged] for the points that are known to be broken.
func (c *Client) AcceptBackupLosses(ctx context.Context) error {
	return errorOf(Invoke(ctx, c, Operations.AcceptBackupLosses(), nil, nil))
}

// ExpireBackup gives up the point [BackupStatus.Outlived]. It returns before the next point has deleted it, which the status
// shows. If there is no such point, the answer is CodeRefused.
func (c *Client) ExpireBackup(ctx context.Context) error {
	return errorOf(Invoke(ctx, c, Operations.ExpireBackup(), nil, nil))
}

// BackupOptions are the options of [Client.BackupWith].
type BackupOptions struct {
	// Partial leaves out the groups that can't be read, and lets such logs be short. recovery.Inspect names both.
	Partial bool
	// WithoutLogs leaves out the events of all topics.
	WithoutLogs bool
	// WithoutArchive leaves out the events that tiered topics have only in the archive. The backup then refers to that.
	WithoutArchive bool
	// Unencrypted asks for plain text although the cluster has backup.encrypt_to.
	Unencrypted bool
	// Preparing is called about once a second before the first byte, on another goroutine, with the
	// number of groups that have taken their snapshot and that of all groups. With it, an error
	// during the transfer has its reason, too. A proxy must pass interim responses on. Optional.
	Preparing func(ready, groups int)
}

// BackupWith is [Client.Backup] with options.
func (c *Client) BackupWith(ctx context.Context, w io.Writer, o BackupOptions) error {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(_ int, h textproto.MIMEHeader) error {
		var ready, groups int
		if n, _ := fmt.Sscanf(h.Get("Rivven-Snapshots"), "%d/%d", &ready, &groups); n == 2 && o.Preparing != nil {
			o.Preparing(ready, groups)
		}
		return nil
	}})
	query := url.Values{"progress": {strconv.FormatBool(o.Preparing != nil)}, "partial": {strconv.FormatBool(o.Partial)}}
	if o.WithoutLogs {
		query.Set("without_logs", "true")
	}
	if o.WithoutArchive {
		query.Set("without_archive", "true")
	}
	if o.Unencrypted {
		query.Set("unencrypted", "true")
		if err := c.download(ctx, callOf(Operations.GetBackup().Spec, query), w); !errors.Is(err, CodeInvalid) {
			return err
		}
		query.Del("unencrypted") // a node of feature level 13 refuses the parameter, and always sends plain text
	}
	return c.download(ctx, callOf(Operations.GetBackup().Spec, query), w)
}

// trailerError returns the error that a node reported after it had begun its answer, or nil.
func trailerError(res *http.Response) error {
	text := res.Trailer.Get("Rivven-Error")
	if text == "" {
		return nil
	}
	failure := &Error{Code: CodeInternal, Message: text, Status: res.StatusCode}
	_ = json.Unmarshal([]byte(text), failure) // otherwise the text is the message
	return failure
}

// download copies the body of an answer to w, from the first node that answers. Only ctx limits the time, because a node may have to prepare the
// answer.
func (n *nodes) download(ctx context.Context, r call, w io.Writer) error {
	var last *Error
	first := int(n.preferred.Load())
	for i := range n.bases {
		node := (first + i) % len(n.bases)
		res, failure := n.open(ctx, n.pools[node].Load().Client, node, r)
		if failure == nil {
			_, err := io.Copy(w, res.Body)
			_ = res.Body.Close() // read to its end or given up
			if err != nil {
				return &Error{Code: CodeUnreachable, Message: fmt.Sprintf("%s: the answer was cut off: %v", res.Request.URL, err), Cause: err}
			}
			return trailerError(res)
		}
		if last == nil || last.Status == 0 || failure.Status != 0 { // an answer says more than a node that is down
			last = failure
		}
	}
	return last
}
