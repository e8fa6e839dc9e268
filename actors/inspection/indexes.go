package inspection

// Indexes describes the indexes of a kind.
type Indexes struct {
	Indexes []Index       `json:"indexes"` // by name and version
	Uniques []UniqueIndex `json:"uniques"` // by name
	// ExpireAfterMs says after how long without a change a key is deleted (ringactor.ExpireAfter). It is 0 if keys don't expire.
	ExpireAfterMs int64 `json:"expire_after_ms,omitempty"`
}

// Index is one version of an index, in all partitions together.
type Index struct {
	Name    string     `json:"name"`
	Version uint32     `json:"version"`
	State   IndexState `json:"state"`
	Percent int        `json:"percent"` // about how far a fill or a rebuild has got
	// StaleKeys have changed without the index, and on FailedKeys its function fails. Each counts up to
	// 10,000 of a partition.
	StaleKeys  uint64 `json:"stale_keys"`
	FailedKeys uint64 `json:"failed_keys"`
}

// IndexState says whether an index answers queries, and if not, why.
type IndexState string

// The states of an index. Package node/client says what each means.
const (
	IndexReady          IndexState = "ready"
	IndexRebuilding     IndexState = "rebuilding"
	IndexCatchingUp     IndexState = "catching_up"
	IndexFilling        IndexState = "filling"
	IndexFailing        IndexState = "failing"
	IndexPartlyDeployed IndexState = "partly_deployed"
	IndexUnused         IndexState = "unused"
	IndexRemoving       IndexState = "removing"
	IndexFailed         IndexState = "failed"
	IndexMissing        IndexState = "missing"
)

// IndexEntries is a page of a query.
type IndexEntries struct {
	Entries []IndexEntry `json:"entries"`
	Next    string       `json:"next,omitempty" openapi:"Next"` // empty after the last page
}

// IndexEntry is an entry of an index, with the state of its key.
type IndexEntry struct {
	Key    string   `json:"key"`
	Values []string `json:"values"` // as a query takes them in equal
	State  *Payload `json:"state,omitempty"`
}

// IndexVerified is a page of a verification.
type IndexVerified struct {
	Keys   uint64       `json:"keys"` // how many were compared
	Faults []IndexFault `json:"faults"`
	Next   string       `json:"next,omitempty" openapi:"Next"` // empty after the last page
}

// IndexFault is a key whose entries don't fit its state, or on whose state the function of the index fails.
type IndexFault struct {
	Key     string `json:"key"`
	Problem string `json:"problem"`
}

// UniqueIndex is a unique index, in all partitions together.
type UniqueIndex struct {
	Name    string `json:"name"`
	Version uint32 `json:"version"`
	// State is IndexReady, IndexFilling, IndexFailed, IndexPartlyDeployed, IndexMissing or IndexRemoving.
	State IndexState `json:"state"`
	// Examined is how many of the kind's Keys a fill has been through.
	Examined   uint64 `json:"examined"`
	Keys       uint64 `json:"keys"`
	Duplicates uint64 `json:"duplicates"` // keys that don't own their value, up to 10,000 of each partition
}

// UniqueFault is a key whose state doesn't agree with a unique index.
type UniqueFault struct {
	Key       string `json:"key"`
	Value     string `json:"value,omitempty"`
	Owner     string `json:"owner,omitempty"` // the other key that has the value
	Problem   string `json:"problem"`
	Corrected bool   `json:"corrected,omitempty"` // the rebuild has removed the problem
}

// Duplicates is a page of the keys that keep a unique index from becoming ready, in the order of their bytes.
type Duplicates struct {
	Duplicates []UniqueFault `json:"duplicates"`
	More       bool          `json:"more"`
}

// UniqueCheck is a page of the comparison of a unique index with the states.
type UniqueCheck struct {
	Checked     int           `json:"checked"` // how many values or keys were compared
	Differences []UniqueFault `json:"differences"`
	Next        string        `json:"next,omitempty" openapi:"Next"` // empty after the last page
}
