package logretention_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/backups/logretention"
)

func Example() {
	logs := logretention.New(true)
	fmt.Println("before the first point:", logs.Unneeded("meta", 90))
	logs.SetSaved(map[string]uint64{"meta": 70})
	fmt.Println("after it:", logs.Unneeded("meta", 90))
	release := logs.Keep("meta")
	fmt.Println("while a backup reads:", logs.Unneeded("meta", 90))
	release()
	release()
	fmt.Println("afterwards:", logs.Unneeded("meta", 60))
	// Output:
	// before the first point: 0
	// after it: 70
	// while a backup reads: 0
	// afterwards: 60
}
