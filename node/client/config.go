package client

import (
	"encoding/json"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

// ConfigEntry is one key of the cluster's replicated configuration. In JSON the value is the string "value" if it is UTF-8, and
// otherwise "value_base64".
type ConfigEntry struct {
	Key      string
	Value    []byte // at most 64 KiB
	Revision uint64 // of the last write; later writes to any key have higher revisions
	Lease    uint64 // with which the key ends; 0 for none
}

// ConfigWrite is the request to set a key. Its JSON has the same value fields as ConfigEntry.
type ConfigWrite struct {
	Value []byte
	// Revision makes the write conditional: the key must have this revision, or must not exist if it is 0.
	Revision *uint64
}

// ConfigChanged is the answer to a write or a deletion.
type ConfigChanged struct {
	Key      string `json:"key"`
	Revision uint64 `json:"revision"` // of the change; 0 if there was nothing to delete
}

// ConfigList is one page of the configuration, by key.
type ConfigList struct {
	Entries []ConfigEntry `json:"entries"`
	More    bool          `json:"more"` // there are further keys after the last one
	// Revision is that of the page. A watch after it misses no change of these keys.
	Revision uint64 `json:"revision,omitempty"`
	// Cluster is the id of the cluster. A restore changes it, and uses revisions again.
	Cluster string `json:"cluster,omitempty"`
}

// MarshalJSON writes the value as text or as base64.
func (e ConfigEntry) MarshalJSON() ([]byte, error) {
	return json.Marshal(coordwire.Entry{Key: e.Key, Value: coordwire.EncodeValue(e.Value), Revision: e.Revision, Lease: e.Lease})
}

// UnmarshalJSON reads the value from either field.
func (e *ConfigEntry) UnmarshalJSON(b []byte) error {
	var in coordwire.Entry
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	return e.set(in)
}

func (e *ConfigEntry) set(in coordwire.Entry) error {
	value, err := in.Decode()
	*e = ConfigEntry{Key: in.Key, Value: value, Revision: in.Revision, Lease: in.Lease}
	return err
}

// MarshalJSON writes the value as text or as base64.
func (w ConfigWrite) MarshalJSON() ([]byte, error) {
	return json.Marshal(coordwire.ConfigWrite{Value: coordwire.EncodeValue(w.Value), Revision: w.Revision})
}

// UnmarshalJSON reads the value from either field. It refuses unknown fields, because a misspelled revision would make the write
// unconditional.
func (w *ConfigWrite) UnmarshalJSON(b []byte) error {
	var in coordwire.ConfigWrite
	if err := unmarshalStrict(b, &in); err != nil {
		return err
	}
	value, err := in.Decode()
	*w = ConfigWrite{Value: value, Revision: in.Revision}
	return err
}
