package statefile

import (
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// mergedBelow is the size up to which bbolt merges a page that has lost an element.
const mergedBelow = boltfile.PageSize * fill / 2

// neighbours verifies the pages that bbolt may merge after deletions. It would copy their damage
// into sound pages, and a child that is also an ancestor overflows its stack, which ends the process.
type neighbours struct {
	tree *tree
	root boltfile.Page
	seen map[uint64]place // by id

	// The leaf that was read last. Where many keys are deleted, it is the next one to lose a record.
	leafID uint64
	leaf   boltfile.Page
}

// place is where a page was found.
type place struct {
	height int
	first  string
	branch boltfile.Page // nil for a leaf
}

// verifyInner is verify for a leaf that has both neighbours in its own branch, which was verified before.
func (n *neighbours) verifyInner(branch boltfile.Page, i int, leaf boltfile.Page) error {
	parent := place{height: 1, branch: branch}
	if err := n.checkChild(parent, i); err != nil {
		return err
	}
	n.seen[branch.Child(i)] = place{first: string(leaf.Key(0))}
	_, err := n.child(parent, i-1)
	if err == nil {
		_, err = n.child(parent, i+1)
	}
	return err
}

// verify reads the pages on both sides of those that lead to a key. A branch may be merged again
// and again, until it has met one that is not small.
func (n *neighbours) verify(key string) error {
	for height := range n.tree.height {
		p, next, err := n.at(key, false, height)
		for more := true; more && err == nil && p.first != stored.Lowest; more = p.isSmallBranch() {
			p, _, err = n.at(p.first, true, height)
		}
		for more := true; more && err == nil && next != ""; more = p.isSmallBranch() {
			first := next
			if p, next, err = n.at(first, false, height); err == nil && p.first != first {
				err = errors.New("a branch has a key that begins no page")
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p place) isSmallBranch() bool {
	if p.branch == nil {
		return false
	}
	size := 0
	for i := range p.branch.Len() {
		size += elementBytes + len(p.branch.Key(i))
	}
	return float64(size) <= mergedBelow || p.branch.Len() <= 2
}

// at returns the page of a height that leads to a key, or with before to the record before it. next
// is the first key of the following page, "" if there is none.
func (n *neighbours) at(key string, before bool, height int) (p place, next string, err error) {
	for p = (place{height: n.tree.height, branch: n.root}); p.height > height && err == nil; {
		i := p.branch.Search(key)
		if before || i == p.branch.Len() || string(p.branch.Key(i)) != key {
			i--
		}
		if i+1 < p.branch.Len() {
			next = string(p.branch.Key(i + 1))
		}
		p, err = n.child(p, i)
	}
	return p, next, err
}

func (n *neighbours) child(parent place, i int) (place, error) {
	id := parent.branch.Child(i)
	if p, ok := n.seen[id]; ok {
		return p, n.checkChild(parent, i)
	}
	page, err := n.tree.child(parent.branch, i, parent.height-1, access{from: n.tree.file.data, again: true})
	if err != nil {
		return place{}, err
	}
	p := place{height: parent.height - 1, first: string(page.Key(0))}
	if page.Leaf() {
		n.leafID, n.leaf = id, page
	} else {
		p.branch = page
	}
	n.seen[id] = p
	return p, nil
}

// read returns a child of a branch from the file, unless it is the leaf that was just read from there.
func (n *neighbours) read(branch boltfile.Page, i, height int) (boltfile.Page, error) {
	if n.leaf != nil && n.leafID == branch.Child(i) {
		return n.leaf, n.checkChild(place{height: height + 1, branch: branch}, i)
	}
	return n.tree.child(branch, i, height, access{from: n.tree.file.data, again: true})
}

// checkChild returns an error if a child is the root, or was seen at another place.
func (n *neighbours) checkChild(parent place, i int) error {
	id := parent.branch.Child(i)
	if p, ok := n.seen[id]; id == n.tree.rootID || ok && (p.height != parent.height-1 || p.first != string(parent.branch.Key(i))) {
		return fmt.Errorf("page %d has two places in the tree", id)
	}
	return nil
}

// checkBranches is called after the last deletion: bbolt gives all children of a merged branch
// another parent, also those that nothing has read.
func (n *neighbours) checkBranches() error {
	for _, p := range n.seen {
		for i := 0; p.branch != nil && i < p.branch.Len(); i++ {
			if err := n.checkChild(p, i); err != nil {
				return err
			}
		}
	}
	return nil
}
