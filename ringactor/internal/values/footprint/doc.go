// Package footprint estimates what decoding a protobuf message would allocate, without decoding it.
//
// The size of the input says little about that. Two bytes make a submessage of any size, and each
// level of google.protobuf.Any parses and copies all that it contains once more.
//
// An estimate takes time in proportion to the input and the result, and stops soon after [Max]. It
// doesn't validate: where the input is malformed it stops, because the decoder stops there, too.
package footprint
