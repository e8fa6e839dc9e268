package inspection

// Limits is the list of the limits that apps have declared for the whole cluster.
type Limits struct {
	Limits []Limit `json:"limits"` // by name
}

// Limit is a limit for the attempts of activities, as ringactor.Limit declares it.
type Limit struct {
	Name string `json:"name"`
	// InForce has the values of Override, and those of Declared where that has none.
	InForce  LimitValues `json:"in_force"`
	Declared LimitValues `json:"declared"`
	Override LimitValues `json:"override"`
	// Usage is nil if it is unknown.
	Usage *LimitUsage `json:"usage,omitempty"`
	// Problem says why the usage is unknown, or why no attempt starts for the moment.
	Problem string `json:"problem,omitempty"`
}

// LimitValues are the bounds of a limit. Zero sets none.
type LimitValues struct {
	// Running and PerTenant bound the attempts that run at the same time, up to 65,536.
	Running   int `json:"running,omitempty" jsonschema:"minimum=1,maximum=65536"`
	PerTenant int `json:"per_tenant,omitempty" jsonschema:"minimum=1,maximum=65536"`
	// At most Rate attempts start within PerMillis. The two are set together.
	Rate      int   `json:"rate,omitempty" jsonschema:"minimum=1,maximum=1000000000"`
	PerMillis int64 `json:"per_ms,omitempty" jsonschema:"minimum=1,maximum=2678400000"`
}

// LimitUsage is what the nodes have reported last.
type LimitUsage struct {
	Running uint32 `json:"running"`
	// Started is the part of the rate that is used.
	Started uint32 `json:"started"`
	// Waiting counts the activities that are due and don't run.
	Waiting uint64 `json:"waiting"`
	// Tenants counts those that run attempts or are next in line.
	Tenants uint32 `json:"tenants"`
}
