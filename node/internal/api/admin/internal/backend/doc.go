// Package backend sends the requests of the admin API to the actors that answer them: the Raft group of the metadata, replicas of other
// groups, and the partition manager.
//
//	nodes, err := backend.Query[*metadata.NodeList](ctx, c, &metadata.ListNodes{}, false)
//	changed, err := backend.Propose[*metadata.ConfigChanged](ctx, c, &metadata.SetConfig{Key: key, Value: value})
//
// [New] returns a [Client]. [Query] and [Propose] retry while the metadata group has no leader. [Propose] writes in a client session, so a
// write is applied once, however often it is sent. [APIError] converts the errors to those of the API.
package backend
