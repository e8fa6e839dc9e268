package schema

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// MaxAccepted is the number of versions of its types that a kind remembers.
	MaxAccepted = 32
	// MaxAcceptedBytes bounds those versions when they are encoded.
	MaxAcceptedBytes = 64 << 10
	// maxAcceptedJSON bounds them before they are compressed.
	maxAcceptedJSON = 8 * MaxBytes

	// acceptedFormat is the first byte of the stored form. The JSON of the versions follows, compressed with DEFLATE.
	acceptedFormat = 1
)

// Accepted lists the versions of a kind's types that have been allowed to write its data, the oldest first.
//
// A program may serve the kind if its types are among them, so a rollback always works. Other types must fit the newest
// version. They needn't fit the older ones, because that would forbid to replace a field in two deployments: {Cents},
// then {Cents, Amount}, and finally {Amount}.
//
// A rollback makes its version the newest again, because that is the one whose values the next program will find.
type Accepted []Kind

// Conflict is a reason why a program would misread what a kind stores.
type Conflict struct {
	// What names the change, and Advice has the sentences that say how to avoid it.
	What, Advice string
}

func (c Conflict) String() string { return c.What + ". " + c.Advice }

// Format says what sort of values the kind stores.
func (k *Kind) Format() string {
	switch {
	case k.Workflow:
		return "the runs of a workflow"
	case k.Version > 0:
		return "plain Go values"
	}
	return "protobuf messages"
}

// Conflicts returns what keeps one version of a kind from reading the data of an earlier one.
func Conflicts(old, next *Kind) (all []Conflict) {
	if old.Format() != next.Format() {
		what := fmt.Sprintf("it stores %s, and this program expects %s", old.Format(), next.Format())
		return []Conflict{{what, "Give the new kind another name."}}
	}
	for _, c := range Compare(old, next) {
		if c.Breaks() {
			all = append(all, Conflict{c.String(), c.Advice()})
		}
	}
	return all
}

// Has reports whether the types of a kind have been accepted.
func (a Accepted) Has(k *Kind) bool { return slices.ContainsFunc(a, k.hasTypesOf) }

// EndsWith reports whether they are the newest version.
func (a Accepted) EndsWith(k *Kind) bool { return len(a) > 0 && k.hasTypesOf(a[len(a)-1]) }

func (k *Kind) hasTypesOf(known Kind) bool {
	isSame := func(t, u Type) bool { return t.Name == u.Name && slices.Equal(t.Fields, u.Fields) }
	return known.Workflow == k.Workflow && known.Version == k.Version && slices.EqualFunc(known.Types, k.Types, isSame)
}

// Conflicts returns why a program must not serve the kind, or nil if it may.
func (a Accepted) Conflicts(k *Kind) []Conflict {
	if len(a) == 0 || len(k.Types) == 0 || a.Has(k) {
		return nil
	}
	// A type may be missing in the newest version, such as a collection that a program has left out. Its data is still
	// there, so a program that has the type again must fit the last version of it.
	newest := a[len(a)-1]
	newest.Types = slices.Clone(newest.Types)
	for _, earlier := range slices.Backward(a) {
		for _, t := range earlier.Types {
			if earlier.Format() == newest.Format() && newest.Type(t.Name) == nil && k.Type(t.Name) != nil {
				newest.Types = append(newest.Types, t)
			}
		}
	}
	return append(Conflicts(&newest, k), a.returningFields(k)...)
}

// returningFields finds the fields that the newest version lacks, and that a program has again with another type. Say
// that Bonus was a number until a rollback. Some states still have it, so it can't come back as a text.
func (a Accepted) returningFields(k *Kind) (all []Conflict) {
	isLater := map[[2]string]bool{} // by a type's name and a field's place
	for i, earlier := range slices.Backward(a) {
		if i < len(a)-1 && earlier.Format() == k.Format() {
			for _, c := range Compare(&earlier, k) {
				if c.Sort == Retyped && !isLater[[2]string{c.Type.Name, c.Old.place()}] {
					all = append(all, Conflict{c.String(), c.Advice()})
				}
			}
		}
		for _, t := range earlier.Types {
			for _, f := range t.Fields {
				isLater[[2]string{t.Name, f.place()}] = true
			}
		}
	}
	return all
}

// With returns the versions with the types of a kind as the newest.
func (a Accepted) With(k *Kind) Accepted {
	others := slices.DeleteFunc(slices.Clone(a), k.hasTypesOf)
	return append(others, Kind{Workflow: k.Workflow, Version: k.Version, Types: k.Types})
}

// Encode returns the stored form of as many of the newest versions as the limits allow. It returns nil if even the
// newest one is too large.
func (a Accepted) Encode() []byte {
	var out bytes.Buffer
	compressor, _ := flate.NewWriter(&out, flate.DefaultCompression) // the level is valid
	for kept := a[max(len(a)-MaxAccepted, 0):]; len(kept) > 0; kept = kept[1:] {
		text, _ := json.Marshal(kept) // it has only texts and numbers
		if len(text) > maxAcceptedJSON {
			continue
		}
		out.Reset()
		out.WriteByte(acceptedFormat)
		compressor.Reset(&out)
		_, _ = compressor.Write(text) // a buffer doesn't fail
		_ = compressor.Close()
		if out.Len() <= MaxAcceptedBytes {
			return out.Bytes()
		}
	}
	return nil
}

// DecodeAccepted is the inverse of [Accepted.Encode]. Without data there are no versions.
func DecodeAccepted(data []byte) (a Accepted, _ error) {
	if len(data) == 0 {
		return nil, nil
	}
	if data[0] != acceptedFormat {
		return nil, fmt.Errorf("the accepted types have format %d, and this version knows %d", data[0], acceptedFormat)
	}
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(data[1:])), maxAcceptedJSON))
	if err = errors.Join(err, json.Unmarshal(text, &a)); err != nil {
		return nil, fmt.Errorf("the accepted types can't be read: %w", err)
	}
	return a, nil
}
