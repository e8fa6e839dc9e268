// Package schema describes what the kinds of a program store, and compares two such descriptions. CheckSchema
// keeps one in a file, and nodes send theirs to each other and to the command "deploy check". The metadata
// keeps those that each kind has accepted.
package schema

import (
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"
)

const (
	// MaxFields is where the description of a type is cut off. A struct counts once for each place that uses it.
	MaxFields = 4096
	// MaxBytes bounds the encoded kinds of a program.
	MaxBytes = 1 << 20
)

// Programs lists the programs that the nodes of a cluster run, beginning with the one that has run the longest.
type Programs struct {
	Programs []Program `json:"programs"`
	// Unknown lists the nodes that have not described their program.
	Unknown []uint64 `json:"unknown" openapi:"[]NodeID"`
	// Accepted lists the kinds whose types the cluster has recorded.
	Accepted []AcceptedOfKind `json:"accepted,omitempty"`
}

// AcceptedOfKind has the versions of a kind's types that the cluster has accepted.
type AcceptedOfKind struct {
	Kind string `json:"kind"`
	// Types has the versions as the metadata stores them.
	Types []byte `json:"types"`
}

// Program is a description that several nodes may share.
type Program struct {
	Nodes []uint64 `json:"nodes" openapi:"[]NodeID"`
	Kinds []Kind   `json:"kinds"`
}

// Kind describes a kind in one program. Nodes of different versions exchange its JSON.
type Kind struct {
	Name string `json:"name"`
	// Version is that of the states that the program writes, or of the runs that it starts.
	Version  int    `json:"version,omitempty" jsonschema:"minimum=1"`
	Workflow bool   `json:"workflow,omitempty"`
	Types    []Type `json:"types,omitempty"`
	// Removed lists the paths that were given to ringactor.Removed.
	Removed []string `json:"removed,omitempty"`
	// Renames lists the old and the new names that were given to ringactor.Renamed.
	Renames [][2]string `json:"renames,omitempty"`
	// Keeps says for how long the kind keeps unchanged keys, ended runs, events and request ids.
	Keeps Retention `json:"keeps,omitzero"`
	// TooLarge says that the kind had no room in the 1 MiB of its program's description, so only its name is set.
	TooLarge bool `json:"too_large,omitempty"`

	Own `json:"-"`
}

// Retention has times in milliseconds. Nodes of 0.5 leave them all at 0.
type Retention struct {
	KeysMs       int64 `json:"keys_ms,omitempty"` // 0 if keys don't expire
	RunsMs       int64 `json:"runs_ms,omitempty"`
	EventsMs     int64 `json:"events_ms,omitempty"`
	RequestIDsMs int64 `json:"request_ids_ms,omitempty"`
}

// Own is the part of a description that doesn't leave its program. It is zero unless the kind is durable.
type Own struct {
	Durable bool
	// Indexes and Uniques map names to versions. A unique index that the program removes has version 0.
	Indexes, Uniques map[string]uint32
	// Handles and Runs report whether the kind has a handler or an activity for the full name of a message.
	Handles, Runs func(message string) bool
	// Replay reads the export of a workflow, and reports each open run and each schedule. It also reports
	// the ended runs that would refuse queries.
	Replay func(export io.Reader, report func(Replayed)) error
}

// Replayed is what a program would do with a run or a schedule.
type Replayed struct {
	ID string
	// Problem is empty if all would go well.
	Problem string
	Fate    Fate
	Step    int // the first one that the run would not get past
	// IsSchedule says that ID names a schedule.
	IsSchedule bool
}

// Fate classifies the problem of a run.
type Fate uint8

// The fates.
const (
	Parks          Fate = iota // or, for a schedule, starts no runs
	StaysParked                // it is parked already
	GoesWrong                  // it goes on, but may misread a value or repeat work
	Incomplete                 // it has changed while it was exported
	RefusesQueries             // it has ended, and the function no longer matches its journal
)

// Type is a state, a message, an item or an event.
type Type struct {
	// Name is unique within the kind. That of a plain state is made by [StateName].
	Name   string  `json:"name"`
	Fields []Field `json:"fields"`
}

// Field is a place within a type, and what is stored there.
type Field struct {
	// Path has the names of fields with dots between them. It is empty for the type itself.
	Path string `json:"path"`
	// Numbers is the same path in field numbers, if the value is stored in protobuf's binary format.
	Numbers string `json:"numbers,omitempty"`
	// Form is written like a Go type, such as "[]map[string]int64". A struct is an "object".
	Form string `json:"form"`
}

// The names of types are part of the files that apps have committed.
const (
	// ProtoState is the name of a state that is a protobuf message.
	ProtoState  = "State"
	statePrefix = "State@"
	itemsPrefix = "items."
)

// StateName returns the name of a version of a plain state.
func StateName(version int) string { return statePrefix + strconv.Itoa(version) }

// StateVersion is the inverse of [StateName], and 0 for other types.
func (t Type) StateVersion() int {
	version, _ := strconv.Atoi(strings.TrimPrefix(t.Name, statePrefix))
	return version
}

// IsState reports whether the type is any version of a state.
func (t Type) IsState() bool { return t.Name == ProtoState || t.StateVersion() > 0 }

// IsItem reports whether the type is that of a collection.
func (t Type) IsItem() bool { return strings.HasPrefix(t.Name, itemsPrefix) }

// Find returns the kind with a name, or nil.
func Find(kinds []Kind, name string) *Kind {
	if i := slices.IndexFunc(kinds, func(k Kind) bool { return k.Name == name }); i >= 0 {
		return &kinds[i]
	}
	return nil
}

// Type returns the type that has or used to have a name, or nil.
func (k *Kind) Type(name string) *Type {
	names := []string{name}
	for _, r := range k.Renames {
		if isWithin(name, r[0]) {
			names = append(names, r[1]+name[len(r[0]):])
		}
	}
	if i := slices.IndexFunc(k.Types, func(t Type) bool { return slices.Contains(names, t.Name) }); i >= 0 {
		return &k.Types[i]
	}
	return nil
}

func isWithin(path, outer string) bool { return strings.HasPrefix(path+".", outer+".") }

// Encode returns the JSON of kinds, in at most MaxBytes.
func Encode(kinds []Kind) []byte {
	const stubBytes = 100 // of a kind that is too large
	all, room := make([]json.RawMessage, len(kinds)), MaxBytes-stubBytes*len(kinds)
	for i := range kinds {
		all[i], _ = json.Marshal(&kinds[i]) // it has only texts and numbers
		if len(all[i]) <= room {
			room -= len(all[i])
		} else {
			all[i], _ = json.Marshal(Kind{Name: kinds[i].Name, TooLarge: true})
		}
	}
	encoded, _ := json.Marshal(all)
	return encoded
}
