package joining_test

import (
	"github.com/hupe1980/rivven-cluster/node/internal/joining"
	"github.com/hupe1980/rivven-cluster/node/internal/joining/registry"
)

func init() { joining.MetadataRegistry = registry.Metadata{} }
