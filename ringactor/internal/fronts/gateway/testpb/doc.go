// Package testpb has the messages for the tests of package gateway.
package testpb
