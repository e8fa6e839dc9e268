// Package entry defines the command with which a leader replicates the results of a batch of turns.
//
// An entry contains results, not requests. So followers never run an app's code, and a changed handler can't make
// replicas diverge. The types of records from the first releases each have fields of their own, as in the logs
// that those have stored. All later types share Entry.Records.
package entry
