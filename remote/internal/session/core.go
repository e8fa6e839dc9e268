package session

import (
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Core is what the sessions of one remote share.
type Core struct {
	*delivery.Core
	Config
	metrics metrics
	// MemberAddresses has the addresses of the members, as the membership last reported them.
	MemberAddresses memberAddresses
	refusals        refusals
	Dials           atomic.Uint64 // connection attempts; each has its number as id
	TCPPort         atomic.Uint32 // that peers dial; 0 without TCP
}

// Config is what a remote sets for its sessions.
type Config struct {
	Transport      transport.Transport
	ConnectionAge  time.Duration // after which a connection is renewed; 0 means never
	ConnectionIdle time.Duration // after which an unused connection is closed; 0 means never
	// IsBlocked reports whether this node's operator has blocked a node.
	IsBlocked func(node uint64) bool
	// CheckOutdated returns an error for peers that run on an old copy of their data directory. Nil accepts all.
	CheckOutdated func(*actors.PeerInfo) error
	// OnRefused is called once for each reason for which two nodes refuse each other. node is 0 if the peer showed no certificate.
	OnRefused func(node uint64, address string, reason *transport.CloseError)
}

// New returns a Core. The caller sets its Transport before the first session starts.
func New(c *delivery.Core, metrics actors.Metrics, cfg Config) *Core {
	return &Core{Core: c, Config: cfg, metrics: newMetrics(metrics)}
}

// BlockedError returns the reason for refusing a node that this node blocks, or nil.
func (c *Core) BlockedError(node uint64) *transport.CloseError {
	if !c.IsBlocked(node) {
		return nil
	}
	return &transport.CloseError{Code: transport.CodeBlocked, Reason: fmt.Sprintf("node %d is blocked at node %d", node, c.Self.Load().NodeID)}
}

// NodeOf returns the id of the node at a peer's address, or 0 if it is not known.
func (c *Core) NodeOf(p *delivery.Peer) uint64 {
	if info := p.Session.Info.Load(); info != nil {
		return info.NodeID
	}
	return c.MemberAddresses.nodeAt(p.Address)
}

// IsSelf reports whether a Hello came from this node itself, which happens if it dials one of its own addresses.
func (c *Core) IsSelf(info *actors.PeerInfo) bool {
	self := c.Self.Load()
	return info.NodeID == self.NodeID && info.DirectoryID == self.DirectoryID
}

// CountRefusal counts a refused connection.
func (c *Core) CountRefusal(code transport.Code) { c.metrics.refusedConns.Add(code) }

// ReportRefusal counts why two nodes refuse each other. It also logs and reports each reason once. node is 0 if the peer showed no
// certificate.
func (c *Core) ReportRefusal(node uint64, remote string, err *transport.CloseError) {
	c.CountRefusal(err.Code)
	if c.refusals.first(node, remote, err.Code) {
		c.Log.Warn("peer refused", refusalFields(node, remote, err)...)
		c.OnRefused(node, remote, err)
	}
}

func refusalFields(node uint64, remote string, err *transport.CloseError) []zap.Field {
	fields := []zap.Field{zap.String("code", err.Code.String()), zap.String("reason", err.Reason), zap.Bool("by_peer", err.Remote)}
	if node != 0 {
		fields = append(fields, zap.Uint64("node_id", node))
	}
	return append(fields, zap.String("remote_address", remote))
}
