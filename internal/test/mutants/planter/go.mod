// This command has its own module, because the requirements of the main one also bind programs that use the client.
module github.com/leasecache/leasecache/internal/test/mutants/planter

go 1.27.0

require (
	github.com/stretchr/testify v1.12.1
	golang.org/x/tools v0.54.0
)

require go.yaml.in/yaml/v3 v3.0.5 // indirect
