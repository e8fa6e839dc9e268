package client

import (
	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func (operations) CheckLive() (op operation.Of[none, *Health]) {
	op.Spec = declare(spec{
		Route:   "GET /livez",
		Needs:   operation.ReadOnly,
		Probe:   true,
		Summary: "Check that the node's actors answer. A lost quorum does not make it fail.",
		Answer:  "The node is healthy.",
	})
	return op
}

func (operations) CheckReady() (op operation.Of[none, *Health]) {
	op.Spec = declare(spec{
		Route:   "GET /readyz",
		Needs:   operation.ReadOnly,
		Probe:   true,
		Summary: "Check that the node has joined, has caught up, and is not draining.",
		Parameters: []parameter{
			{Name: "verbose", Type: operation.Flag, Description: "List the conditions, and diagnose the cluster."},
		},
		Answer: "The node is healthy.",
	})
	return op
}

func (operations) GetMetrics() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:    "GET /metrics",
		Needs:    operation.ReadOnly,
		Probe:    true,
		Summary:  "Metrics for Prometheus.",
		Download: "text/plain",
		Answer:   "The metrics, in a format that Accept chooses.",
		Errors:   []int{500},
	})
	return op
}

func (operations) GetSender() (op operation.Of[none, *adminwire.Sender]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/whoami",
		Needs:   operation.ReadOnly,
		Teams:   true,
		Summary: "The name and the role of the request's token.",
		Answer:  "Who has sent the request.",
	})
	return op
}

func (operations) ListPeers() (op operation.Of[none, *Peers]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/peers",
		Needs:   operation.ReadOnly,
		Summary: "The state and the traffic of this node's connections to the other nodes.",
		Answer:  "The peers, by address.",
	})
	return op
}

func (operations) RequestCertificate() (op operation.Of[none, *CertificateRequest]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/certificate",
		Needs:   operation.Admin,
		Summary: `Make the node prepare a new key, and return the request for its certificate. "rivven-node tls cert renew" signs it.`,
		Answer:  "The request, signed with the node's present key.",
		Errors:  []int{409},
	})
	return op
}

func (operations) InstallCertificate() (op operation.Of[*NewCertificate, *CertificateInstalled]) {
	op.Spec = declare(spec{
		Route:   "PUT /v1/certificate",
		Needs:   operation.Admin,
		Summary: "Install the certificate that the node requested. New connections use it at once.",
		Answer:  "The certificate is in use.",
		Errors:  []int{409},
	})
	return op
}

func (operations) PutJoinBundle() (op operation.Of[*SealedBundle, none]) {
	op.Spec = declare(spec{
		Route:      "PUT /v1/join/{id}",
		Needs:      operation.Admin,
		Summary:    "Leave the sealed certificate of a new machine with this node, which keeps it in memory.",
		Parameters: []parameter{joinIDParam},
		Answer:     "The machine can fetch it.",
	})
	return op
}

func (operations) TakeJoinBundle() (op operation.Of[none, *SealedBundle]) {
	op.Spec = declare(spec{
		Route:      "POST /v1/join/{id}",
		Needs:      operation.NoToken,
		Summary:    "Fetch a sealed certificate, once. This request needs no bearer token.",
		Parameters: []parameter{joinIDParam},
		Answer:     "The sealed certificate.",
		Errors:     []int{404},
	})
	return op
}

func (operations) GetLogLevel() (op operation.Of[none, *LogLevel]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/log/level",
		Needs:   operation.ReadOnly,
		Summary: "The log level of this node.",
		Answer:  "The level.",
		Errors:  []int{404},
	})
	return op
}

func (operations) SetLogLevel() (op operation.Of[*LogLevel, *LogLevel]) {
	op.Spec = declare(spec{
		Route:   "PUT /v1/log/level",
		Needs:   operation.Admin,
		Summary: "Change the log level of this node until it restarts or reloads its configuration.",
		Answer:  "The new level.",
		Errors:  []int{404, 415},
	})
	return op
}

func (operations) CheckPerformance() (op operation.Of[none, *Performance]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/performance",
		Needs:   operation.Admin,
		Summary: "Measure the disk of this node, its round trips to the other nodes, and commits of the metadata, for a few seconds.",
		Answer:  "The measurements.",
	})
	return op
}

func (operations) GetDebugBundle() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:    "GET /debug/bundle",
		Needs:    operation.Admin,
		Slow:     true,
		Summary:  "The state of this node for the analysis of a problem. It contains no keys, tokens or values of the configuration.",
		Download: "application/gzip",
		Answer:   "A tar.gz.",
	})
	return op
}

func (operations) ListDevNodes() (op operation.Of[none, *DevNodes]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/dev/nodes",
		Needs:   operation.ReadOnly,
		Summary: "The nodes that the command dev runs. Elsewhere, the routes of dev answer with not_found.",
		Description: "The admin address of a node that is down stays open, and a running node answers there. If none is running, all " +
			"other routes answer with unavailable.",
		Answer: "The nodes of dev, once the request has been carried out.",
		Errors: []int{404},
	})
	return op
}

func (operations) StopDevNode() (op operation.Of[none, *DevNodes]) {
	op.Spec = declare(spec{
		Route:      "POST /v1/dev/nodes/{node}/stop",
		Needs:      operation.Admin,
		Slow:       true,
		Summary:    "Drain and stop a node of dev, unless it is down.",
		Parameters: []parameter{nodeParam},
		Answer:     "The nodes of dev, once the request has been carried out.",
		Errors:     []int{404, 409},
	})
	return op
}

func (operations) KillDevNode() (op operation.Of[none, *DevNodes]) {
	op.Spec = declare(spec{
		Route:      "POST /v1/dev/nodes/{node}/kill",
		Needs:      operation.Admin,
		Slow:       true,
		Summary:    "End a node of dev without a word to the others, unless it is down.",
		Parameters: []parameter{nodeParam},
		Answer:     "The nodes of dev, once the request has been carried out.",
		Errors:     []int{404, 409},
	})
	return op
}

func (operations) RestartDevNode() (op operation.Of[none, *DevNodes]) {
	op.Spec = declare(spec{
		Route:      "POST /v1/dev/nodes/{node}/restart",
		Needs:      operation.Admin,
		Slow:       true,
		Summary:    "Start a node of dev again, after draining it if it is running.",
		Parameters: []parameter{nodeParam},
		Answer:     "The nodes of dev, once the request has been carried out.",
		Errors:     []int{404, 409},
	})
	return op
}
