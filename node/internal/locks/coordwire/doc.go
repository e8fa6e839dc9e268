// Package coordwire has the JSON of the admin API's requests for transactions, changes, leases and
// locks, for its server, its Go client and the commands. openapi.yaml describes it.
package coordwire
