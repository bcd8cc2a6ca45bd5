module rutile.test/tidb

go 1.27

require (
	github.com/pingcap/br v5.0.0-nightly.0.20210329063924-86407e1a7324+incompatible
	github.com/pingcap/tidb v1.1.0-beta.0.20210407104700-3d8084e972d1
)

// That release of br keeps its requirements in a file that Go does not read. These are the ones that TiDB lacks.
require (
	github.com/cheynewallace/tabby v1.1.0
	github.com/cockroachdb/pebble v0.0.0-20201023120638-f1224da22976
)
