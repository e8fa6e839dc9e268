//go:build long

// Package e2e tests real rivven-node processes on loopback with mutual TLS, under SIGKILL, stalls, wiped disks and
// wrong certificates. It contains only tests: `make e2e` builds the program once and runs them. They need the build
// tag "long".
//
// Clients record every operation. Porcupine checks that the history is linearizable, and no acknowledged write may be missing.
package e2e
