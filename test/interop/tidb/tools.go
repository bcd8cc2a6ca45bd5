//go:build tools

// Package tools names the programs that test/support/interop.ts builds from this module.
package tools

import (
	_ "github.com/pingcap/br/cmd/br"
	_ "github.com/pingcap/br/cmd/tidb-lightning"
	_ "github.com/pingcap/tidb/tidb-server"
)
