// Package segments stores the logs of package topiclog in files. DESIGN.md describes the format, and why it survives crashes.
package segments
