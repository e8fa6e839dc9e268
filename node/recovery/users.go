package recovery

import (
	"errors"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Unconfirmed describes users that come from an earlier time, and so may include revoked ones.
type Unconfirmed struct {
	// Users has the names with a credential. It is empty if the cluster has only revoked lines of token files.
	Users []string `json:"users"`
}

func unconfirmedIn(state metadata.State) *Unconfirmed {
	if !users.IsInUse(state) {
		return nil
	}
	return &Unconfirmed{Users: append([]string{}, users.Names(state)...)}
}

// ConfirmUsers makes the first node of a restored or recovered cluster revoke some users when it starts, and let the
// others count. The node must be stopped. Of the target, only DataDir, NodeID and Now matter. If a name is unknown, or
// no admin would be left, the node logs that and confirms nobody.
func ConfirmUsers(t Target, revoke []string) error {
	for _, name := range revoke {
		if err := access.CheckName(name); err != nil {
			return err
		}
	}
	s, err := openDataDirectory(t.DataDir, t.NodeID, t.Now)
	if err != nil {
		return err
	}
	return errors.Join(users.WriteConfirmation(t.DataDir, s.store.Identity().ClusterID, revoke), s.close())
}
