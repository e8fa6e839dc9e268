// Package plain stores plain Go values as JSON, and lets them travel as protobuf messages.
//
// A [Codec] knows one Go type. Its encoding is stable: fields are sorted by name and zero values are left
// out, so equal values have equal bytes in all versions of a type that only add fields. A [Value] is such
// JSON under the name of a [Type]. For routers, logs and backups it is a message like any other.
//
// Package json defines how a text is read. A faster decoder takes over for the texts that this version of the
// type has written, and leaves all others to that package.
package plain
