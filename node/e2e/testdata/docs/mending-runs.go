package page

import "github.com/hupe1980/rivven-cluster/ringactor/workflow"

var checkout *workflow.Workflow[int, bool]

func _() {
	// insert: rewound, err :=
	use(rewound, err)
}
