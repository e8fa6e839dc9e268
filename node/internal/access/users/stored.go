// Package users keeps the cluster's users in its metadata.
//
// [Read] decodes them from a state of the metadata. The methods of the result check a change, and [Registry.Command]
// then applies all of it or nothing. On each node, a follower ([Props]) hands the users to the node's [access.Tokens],
// so that no authentication asks another node, and reports which revision it has handed over. [Lagging] reads
// those reports.
package users

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/configkeys"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// These configuration keys and the JSON of their values are a stored format.
const (
	// headKey has a head. Each change writes it, so its revision is that of all users.
	headKey = configkeys.HiddenPrefix + "head"
	// userPrefix is followed by a name, and has an [access.User].
	userPrefix = configkeys.HiddenPrefix + "users/"
	// ReportPrefix is followed by the id of a node, and has a [Report].
	ReportPrefix = configkeys.HiddenPrefix + "nodes/"

	format = 1
)

type head struct {
	Format int `json:"format"`
	// Cluster is the id of the cluster in which the users count. A restore or a recovery makes a cluster with another
	// id, and so leaves them unconfirmed without having to change the metadata.
	Cluster string `json:"cluster"`
}

// Report is what a node says about itself. It outlasts the node's process.
type Report struct {
	// Revision is that of the users with which the node authenticates.
	Revision uint64 `json:"revision,omitempty"`
	// File is the fingerprint of its token file, or 0.
	File uint64 `json:"file,omitempty"`
}

// ReportKey returns the key of a node's report.
func ReportKey(node uint64) string { return ReportPrefix + strconv.FormatUint(node, 10) }

// ReportIn returns the zero value if the entry is nil.
func ReportIn(entry *metadata.ConfigEntry) (report Report) {
	_ = json.Unmarshal(entry.GetValue(), &report) // its node replaces a report that differs
	return report
}

// IsInUse reports whether the cluster has ever had a user or a revocation.
func IsInUse(state metadata.State) bool { return revisionOf(state) != 0 }

func revisionOf(state metadata.State) uint64 { return state.Config(headKey).GetRevision() }

// Names returns the users who have a credential. It leaves out what it can't decode.
func Names(state metadata.State) (names []string) {
	for entry := range entries(state, userPrefix) {
		if user, err := decodeUser(entry); err == nil && len(user.Credentials) > 0 {
			names = append(names, user.Name)
		}
	}
	return names
}

// DirectoryOf returns the users in a state, for a cluster with an id. A user that it can't decode admits nobody, and
// is named in the error.
func DirectoryOf(state metadata.State, cluster string) (*access.Directory, error) {
	if !IsInUse(state) {
		return &access.Directory{}, nil
	}
	h, badHead := decodeHead(state)
	firstFault := badHead
	var all []access.User
	for entry := range entries(state, userPrefix) {
		user, err := decodeUser(entry)
		if err != nil || badHead != nil {
			firstFault = cmp.Or(firstFault, err)
			user = access.User{Name: user.Name, ClosesFiles: true}
		}
		all = append(all, user)
	}
	directory := access.NewDirectory(all)
	if h.Cluster != cluster {
		directory.Doubt = access.ErrUnconfirmed
	}
	return directory, firstFault
}

func decodeHead(state metadata.State) (h head, _ error) {
	entry := state.Config(headKey)
	if entry == nil {
		return h, nil
	}
	if err := json.Unmarshal(entry.GetValue(), &h); err != nil || h.Format != format {
		return h, fmt.Errorf("the cluster's users have the format %d, want %d: upgrade this node", h.Format, format)
	}
	return h, nil
}

func decodeUser(entry *metadata.ConfigEntry) (user access.User, _ error) {
	user.Name = strings.TrimPrefix(entry.GetKey(), userPrefix)
	if err := json.Unmarshal(entry.GetValue(), &user); err != nil {
		return user, fmt.Errorf("read the user %s: %w", user.Name, err)
	}
	return user, nil
}

func encode(value any) []byte {
	text, _ := json.Marshal(value) // the stored types have only strings and numbers
	return text
}

func entries(state metadata.State, prefix string) iter.Seq[*metadata.ConfigEntry] {
	return func(yield func(*metadata.ConfigEntry) bool) {
		for query, hasMore := (&metadata.ListConfig{Prefix: prefix}), true; hasMore; {
			answer, _ := state.Query(query) // a list can't fail
			page, _ := answer.(*metadata.ConfigList)
			for _, entry := range page.GetEntries() {
				if !yield(entry) {
					return
				}
				query.After = entry.GetKey()
			}
			hasMore = page.GetMore()
		}
	}
}
