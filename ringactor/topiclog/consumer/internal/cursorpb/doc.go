// Package cursorpb declares what a consumer stores in its durable kind.
package cursorpb
