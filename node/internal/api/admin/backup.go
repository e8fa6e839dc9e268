package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

const (
	// backupStall limits one write to the client, and the wait for one part of a backup.
	backupStall = 30 * time.Second
	// trailerTextMax keeps the trailer with an error below the 4 KiB that Go's client accepts.
	trailerTextMax = 2500
)

// getBackup streams the state of every group of the cluster, including all writes acknowledged
// before the request. Errors before the first byte are answered as usual. After a later one the
// backup is truncated: a client that asked for progress gets the reason in a trailer, and the
// connection of any other is aborted.
func (s backupHandlers) getBackup(w http.ResponseWriter, r *http.Request) error {
	partial, partialErr := flag(r, "partial")
	progress, progressErr := flag(r, "progress")
	withoutLogs, logsErr := flag(r, "without_logs")
	withoutArchive, archiveErr := flag(r, "without_archive")
	if err := errors.Join(partialErr, progressErr, logsErr, archiveErr); err != nil {
		return err
	}
	if s.cfg.Self.ClusterID() == "" {
		return &client.Error{Code: client.CodeUnavailable, Message: "this node has no state yet"}
	}
	recipients, err := s.recipientsFor(w, r)
	if err != nil {
		return err
	}
	head := recovery.Header{ClusterID: s.cfg.Self.ClusterID(), ClusterName: s.cfg.Self.ClusterName, NodeID: s.cfg.Self.ID, Created: time.Now().UTC()}
	out := &backupWriter{w: w, control: http.NewResponseController(w)}
	pid, request := s.backupActor(), backup.Next{Partial: partial, WithoutLogs: withoutLogs, Timeout: s.cfg.RequestTimeout}
	request.WithoutArchive = withoutArchive
	defer func() { s.cfg.System.Root.Send(pid, &backup.Cancel{ID: request.ID}) }()
	parts := &backupParts{part: &backup.Part{}, ask: func() (*backup.Part, error) {
		ctx, cancel := context.WithTimeout(r.Context(), backupStall)
		defer cancel()
		part, err := backend.AskReplica[*backup.Part](ctx, s.backend, pid, new(request))
		if err != nil {
			return nil, err
		}
		request.ID = part.ID
		return part, errors.Join(part.Err, out.extend())
	}}
	for parts.part.Snapshot == nil {
		if progress && parts.part.Groups > 0 {
			w.Header().Set("Rivven-Snapshots", fmt.Sprintf("%d/%d", parts.part.Ready, parts.part.Groups))
			w.WriteHeader(http.StatusProcessing)
		}
		if err := parts.next(); err != nil {
			return backupError(err)
		}
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	if progress {
		w.Header().Set("Trailer", "Rivven-Error")
	}
	w.WriteHeader(http.StatusOK)
	if err := parts.writeEncrypted(out, head, recipients); err != nil {
		s.log.Warn("backup aborted", zap.Error(err))
		if !progress {
			panic(http.ErrAbortHandler)
		}
		failure := backupError(err)
		if len(failure.Message) > trailerTextMax {
			failure.Message = failure.Message[:trailerTextMax] + " … (see the node's log)"
		}
		trailer, _ := json.Marshal(failure) // it has only strings and numbers
		w.Header().Set("Rivven-Error", string(trailer))
	}
	return nil
}

// recipientsFor returns the keys for which a download is encrypted. There are none only if the cluster doesn't encrypt its
// backups, or the request asks for plain text.
func (s backupHandlers) recipientsFor(w http.ResponseWriter, r *http.Request) (packing.Recipients, error) {
	if unencrypted, err := flag(r, "unencrypted"); err != nil || unencrypted {
		return nil, err
	}
	keys, err := s.getKeys(w, r)
	if err != nil {
		return nil, err
	}
	if keys.Encrypted && len(keys.EncryptTo) == 0 {
		const message = "the cluster encrypts its backups, but this node can't name the keys of backup.encrypt_to: " +
			"ask another node, or ask for plain text with unencrypted=true"
		return nil, &client.Error{Code: client.CodeRefused, Message: message}
	}
	return packing.ParseRecipients(keys.EncryptTo)
}

func (s backupHandlers) getKeys(_ http.ResponseWriter, r *http.Request) (*client.BackupKeys, error) {
	if s.cfg.Self.ClusterID() == "" {
		return nil, &client.Error{Code: client.CodeUnavailable, Message: "this node has no state yet"}
	}
	keys, err := backend.AskReplica[*backup.Keys](r.Context(), s.backend, s.backupActor(), &backup.GetKeys{})
	if err == nil {
		err = keys.Err
	}
	if err != nil {
		return nil, backend.GroupError(actors.GroupMeta, err)
	}
	return &keys.BackupKeys, nil
}

func (s backupHandlers) renew(_ http.ResponseWriter, r *http.Request) (none, error) {
	unencrypted, err := flag(r, "unencrypted")
	if err != nil {
		return nil, err
	}
	return s.order(r, &backup.Renew{Unencrypted: unencrypted})
}

func (s backupHandlers) acceptLosses(_ http.ResponseWriter, r *http.Request) (none, error) {
	return s.order(r, &backup.AcceptLosses{})
}

func (s backupHandlers) expire(_ http.ResponseWriter, r *http.Request) (none, error) {
	return s.order(r, &backup.Expire{})
}

func (s backupHandlers) order(r *http.Request, order any) (none, error) {
	if s.cfg.Self.ClusterID() == "" {
		return nil, &client.Error{Code: client.CodeUnavailable, Message: "this node has no state yet"}
	}
	noted, err := backend.AskReplica[*backup.Noted](r.Context(), s.backend, s.backupActor(), order)
	if err == nil {
		err = noted.Err
	}
	if err != nil {
		return nil, backend.GroupChangeError(actors.GroupMeta, err)
	}
	return nil, nil
}

// backupActor returns the node's actor for backups. It starts one in a program that has made the
// server without package node.
func (s backupHandlers) backupActor() *actor.PID {
	if _, runs := s.cfg.System.ProcessRegistry.GetLocal(backup.Name); !runs {
		group := strings.TrimPrefix(s.cfg.PIDs.Meta.GetId(), actors.RaftPrefix)
		cfg := backup.Config{NodeID: s.cfg.Self.ID, Store: s.cfg.Store, Group: group, HoldsMetadata: group == actors.GroupMeta, ClusterID: s.cfg.Self.ClusterID}
		_, _ = s.cfg.System.Root.SpawnNamed(backup.Props(cfg), backup.Name) // fails if another request was faster
	}
	return s.cfg.System.NewLocalPID(backup.Name)
}

// backupError has the code of the first group that failed, and the text about all of them.
func backupError(err error) *client.Error {
	return &client.Error{Code: backend.APIError(backend.GroupError("", err)).Code, Message: err.Error()}
}

// backupParts reads the parts of a backup one after the other.
type backupParts struct {
	ask  func() (*backup.Part, error)
	part *backup.Part
}

func (p *backupParts) next() (err error) {
	p.part, err = p.ask()
	return err
}

// Read reads the data of the present part and of the following ones.
func (p *backupParts) Read(b []byte) (int, error) {
	for len(p.part.Data) == 0 {
		if err := p.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, p.part.Data)
	p.part.Data = p.part.Data[n:]
	return n, nil
}

func (p *backupParts) writeEncrypted(out io.Writer, head recovery.Header, recipients packing.Recipients) error {
	encrypted, err := recipients.Writer(out, false)
	if err != nil {
		return err
	}
	if err := p.write(encrypted, head); err != nil {
		return err
	}
	return encrypted.Close()
}

func (p *backupParts) write(out io.Writer, head recovery.Header) error {
	head.HasLogs, head.RefersToArchives = p.part.HasLogs, p.part.RefersToArchives
	w, err := recovery.NewWriter(out, head)
	if err != nil {
		return err
	}
	for !p.part.Done {
		if data := p.part.LogData; data != nil {
			if err := w.AddLogData(data); err != nil {
				return err
			}
		}
		if ref := p.part.Snapshot; ref != nil {
			if err := w.Add(ref, io.LimitReader(p, int64(ref.Size))); err != nil {
				return err
			}
		}
		if err := p.next(); err != nil {
			return err
		}
	}
	w.Omit(p.part.Omitted, p.part.SilentNodes)
	return w.Close()
}

// backupWriter sets a new deadline for each write to the client.
type backupWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
}

func (p *backupWriter) extend() error {
	if err := p.control.SetWriteDeadline(time.Now().Add(backupStall)); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

func (p *backupWriter) Write(b []byte) (int, error) {
	if err := p.extend(); err != nil {
		return 0, err
	}
	return p.w.Write(b)
}
