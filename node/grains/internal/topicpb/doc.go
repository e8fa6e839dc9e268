// Package topicpb has the messages and the stored state of the topics of package grains.
package topicpb
