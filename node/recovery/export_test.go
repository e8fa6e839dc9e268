package recovery

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// ApplySteps does the same as Apply, and stops after the commit of the staging and the given number of renames.
func ApplySteps(p *Plan, t Target, steps int) (*NewCluster, error) {
	s, err := openDataDirectory(t.DataDir, t.NodeID, t.Now)
	if err != nil {
		return nil, err
	}
	st, cluster, err := p.stage(s, t)
	if err = errors.Join(err, s.store.Close()); err != nil {
		return nil, err
	}
	if err := errors.Join(st.store.Close(), commitStaging(t.DataDir, cluster)); err != nil {
		return nil, err
	}
	for _, name := range stateNames {
		place, archive := filepath.Join(t.DataDir, name), filepath.Join(cluster.Archive, name)
		for _, rename := range [][2]string{{place, archive}, {filepath.Join(st.dir, name), place}} {
			if steps == 0 {
				return cluster, nil
			}
			steps--
			if err := errors.Join(os.MkdirAll(cluster.Archive, 0o700), os.Rename(rename[0], rename[1])); err != nil {
				return nil, err
			}
		}
	}
	return cluster, nil
}

// PlanUnreadable makes a plan of a node whose store can't read one entry.
func PlanUnreadable(dir string, now time.Time, group string, index uint64) (plan *Plan, err error) {
	s, err := openDataDirectory(dir, 1, now)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.store.Close()) }()
	s.store = unreadableEntry{s.store, group, index}
	return s.plan(now)
}

type unreadableEntry struct {
	logstore.Store
	group string
	index uint64
}

func (l unreadableEntry) Entries(group string, lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	if group == l.group && lo <= l.index && l.index < hi {
		return nil, &logstore.DamageError{Group: group, Index: l.index, Detail: "checksum does not match"}
	}
	return l.Store.Entries(group, lo, hi, maxBytes)
}

// UnpackExport returns what the checksum of an export covers.
func UnpackExport(export []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(export[len(exportMagic):]))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// PackExport reverses UnpackExport.
func PackExport(content []byte) []byte {
	out := bytes.NewBufferString(exportMagic)
	w := gzip.NewWriter(out)
	_, _ = w.Write(content)
	_ = w.Close()
	return out.Bytes()
}

// ReadExport reads an export as a plan does.
func ReadExport(export []byte) error {
	r, err := newExportReader("test", bytes.NewReader(export))
	if err != nil {
		return err
	}
	(&survivors{plans: []*Plan{r.plan}, exports: map[uint64]*exportReader{r.plan.NodeID: r}}).selectGroups()
	return r.verify()
}
