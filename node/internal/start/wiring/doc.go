// Package wiring starts what every node needs: its remote, its logs and the supervision of its actors. A full node,
// package swimnode and package raftnode all use it, so it imports neither Raft nor the membership.
package wiring
