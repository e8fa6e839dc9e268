package joining

import (
	"bytes"
	"testing"
)

// A node that has lost its disk is another voter, so it must not agree with a configuration that has its former self.
func TestTheDigestCoversEachVotersDirectory(t *testing.T) {
	digestWith := func(directory byte) []byte {
		c, err := configurationOf("rivven", []*Candidate{
			{NodeId: 1, Address: "node1:9093", DirectoryId: []byte{1}},
			{NodeId: 2, Address: "node2:9093", DirectoryId: []byte{directory}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return c.digest()
	}
	if bytes.Equal(digestWith(2), digestWith(3)) {
		t.Error("two directories of node 2 give the same digest")
	}
}
