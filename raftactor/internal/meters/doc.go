// Package meters has the metrics of one replica of a group. [New] registers them; [Meters.Refuse]
// counts messages that were refused, by reason, and limits the log lines about them.
package meters
