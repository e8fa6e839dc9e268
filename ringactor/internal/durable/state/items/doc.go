// Package items stores the items of the keys of a durable partition, in named collections. A [Draft] is what one turn
// sees and changes of them.
//
// Items are stored under the id of their collection, not under its key and name. So clearing a
// collection only moves its id to the table of cleared ones, and later entries remove the items.
package items
