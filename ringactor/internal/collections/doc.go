// Package collections has the items of the keys of a durable partition. A [State] is the replicated
// part, and a [Draft] is what one turn sees and changes of it.
//
// Methods of a State that read panic with a *stored.Fault if its checkpoint can't be read.
package collections
