// Package inspection declares the answers in which the admin API describes durable kinds and limits.
// Package node/client exports each type under the same name, so client.Pending is [Pending]. Apps need
// this package only as a reference.
//
// The types have a package of their own because ringactor fills them and the client decodes them,
// and neither imports the other. [Payload] and [Item] are also part of the lines of an export, which
// users keep in files.
package inspection
