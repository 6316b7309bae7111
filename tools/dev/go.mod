module github.com/holdfast-dev/holdfast/tools/dev

go 1.26.8

require github.com/holdfast-dev/holdfast/tools/toolbox v0.0.0

require (
	github.com/santhosh-tekuri/jsonschema/v6 v6.0.3
	go.yaml.in/yaml/v3 v3.0.5
	golang.org/x/sync v0.24.0
)

require golang.org/x/text v0.43.0 // indirect

replace github.com/holdfast-dev/holdfast/tools/toolbox => ../toolbox
