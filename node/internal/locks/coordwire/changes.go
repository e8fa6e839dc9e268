package coordwire

import (
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// Changes answers GET /v1/changes.
type Changes struct {
	Updates  []Update `json:"updates"`
	Revision uint64   `json:"revision"` // the parameter after of the next request
	// The id of the cluster. A restore changes it, and uses revisions again.
	Cluster string `json:"cluster"`
}

// Update has the changes of one revision.
type Update struct {
	Revision uint64   `json:"revision"`
	Changes  []Change `json:"changes"`
}

// Change is a write or the deletion of a key.
type Change struct {
	Key string `json:"key"`
	Value
	Lease   uint64 `json:"lease,omitempty"`
	Deleted bool   `json:"deleted,omitempty"`
}

// EncodeChanges returns the JSON of changes.
func EncodeChanges(in coordapi.Changes[coord.Update]) Changes {
	out := Changes{Updates: make([]Update, len(in.Updates)), Revision: in.Revision, Cluster: in.Cluster}
	for i, update := range in.Updates {
		changes := make([]Change, len(update.Changes))
		for j, c := range update.Changes {
			changes[j] = Change{Key: c.Key, Lease: c.Lease, Deleted: c.Deleted}
			if !c.Deleted {
				changes[j].Value = EncodeValue(c.Value)
			}
		}
		out.Updates[i] = Update{Revision: update.Revision, Changes: changes}
	}
	return out
}

// Decode is the inverse of [EncodeChanges].
func (in Changes) Decode() (coordapi.Changes[coord.Update], error) {
	out := coordapi.Changes[coord.Update]{Revision: in.Revision, Cluster: in.Cluster}
	for _, update := range in.Updates {
		changes := make([]coord.Change, len(update.Changes))
		for i, c := range update.Changes {
			value, err := c.DecodeOptional()
			if err != nil {
				return coordapi.Changes[coord.Update]{}, err
			}
			entry := coord.Entry{Key: c.Key, Value: value, Revision: update.Revision, Lease: c.Lease}
			changes[i] = coord.Change{Entry: entry, Deleted: c.Deleted}
		}
		out.Updates = append(out.Updates, coord.Update{Revision: update.Revision, Changes: changes})
	}
	return out, nil
}

// ConfigEvent is a change of the cluster's configuration.
type ConfigEvent struct {
	// After a reset the present values follow, each as a put, and then current.
	Type string `json:"type" jsonschema:"enum=put,enum=delete,enum=reset,enum=current"`
	Key  string `json:"key,omitempty"`
	Value
	Revision uint64 `json:"revision,omitempty" jsonschema:"minimum=1"`
	Lease    uint64 `json:"lease,omitempty" jsonschema:"minimum=1"` // the lease with which the key ends
	Cluster  string `json:"cluster,omitempty"`                      // with the type current: the id of the cluster, which a restore changes
}
