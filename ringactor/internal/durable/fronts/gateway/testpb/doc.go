// Package testpb defines the messages for the tests of package gateway.
package testpb
