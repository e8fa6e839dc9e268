package page

import "github.com/hupe1980/rivven-cluster/ringactor"

type (
	Room struct{ Count uint64 }
	Line struct{ Text string }
)

var rooms = ringactor.Define[Room]("room")

// insert: var lines

func init() { validate(rooms.Kind) }

func _(t *ringactor.Turn, room *Room, text string) {
	// insert: lines.Put(
}
