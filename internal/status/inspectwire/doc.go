// Package inspectwire defines the JSON in which the admin API describes durable kinds and limits.
// Package ringactor/internal/fronts/inspect fills these types, and package node/client decodes them.
//
// The client exports each type under the same name, so their fields are public API. [Payload] and
// [Item] are also part of the lines of an export, which users keep in files.
package inspectwire
