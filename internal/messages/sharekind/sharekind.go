// Package sharekind names the durable kind with the delivery state of Kafka's share groups. The controller creates that
// kind on first use, so a cluster without share groups doesn't pay for it, and a rolling upgrade doesn't meet it.
package sharekind

// These names are a stored format.
const (
	// Name is the name of the kind.
	Name = "rivven-kafka-shares"
	// UseKey is the key of the metadata that asks for the kind. It is set only at feature level 14.
	UseKey = "cluster$share-groups"
	// Companion is a kind that every node announces if it can run this one.
	Companion = "rivven-kafka-keeper"
)
