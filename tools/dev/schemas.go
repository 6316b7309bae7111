package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

type jsonSchema = map[string]any

// crdSchemas has the parts of a CustomResourceDefinition that its JSON schemas need.
type crdSchemas struct {
	Spec struct {
		Group    string
		Names    struct{ Kind string }
		Versions []struct {
			Name   string
			Schema struct {
				OpenAPI jsonSchema `yaml:"openAPIV3Schema"`
			}
		}
	}
}

// writeSchemas writes a JSON schema for each version of each kind, as <group>/<kind>_<version>.json below dir.
// kubeconform and editors use them to check manifests without a cluster. They cannot express the CEL rules.
func (r *repo) writeSchemas(dir string) error {
	files, err := filepath.Glob(r.path(crdFolder, "*.yaml"))
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := writeSchemasOf(file, dir); err != nil {
			return fmt.Errorf("converting %s: %w", file, err)
		}
	}
	return nil
}

func writeSchemasOf(crdFile, dir string) error {
	content, err := os.ReadFile(crdFile)
	if err != nil {
		return err
	}
	var crd crdSchemas
	if err := yaml.Unmarshal(content, &crd); err != nil {
		return err
	}
	dir = filepath.Join(dir, crd.Spec.Group)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	for _, version := range crd.Spec.Versions {
		schema := version.Schema.OpenAPI
		convertSchema(schema)
		// OpenAPI 3.0 is based on this draft. Later ones define exclusiveMinimum differently.
		schema["$schema"] = "http://json-schema.org/draft-04/schema#"
		text, err := json.MarshalIndent(schema, "", "  ")
		if err != nil {
			return err
		}
		name := strings.ToLower(crd.Spec.Names.Kind) + "_" + version.Name + ".json"
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// convertSchema states in plain JSON Schema what the API server does implicitly: it rejects unknown fields, and fills
// in a required field that has a default.
func convertSchema(schema jsonSchema) {
	for _, keyword := range []string{"items", "additionalProperties"} {
		if element, ok := schema[keyword].(jsonSchema); ok {
			convertSchema(element)
		}
	}
	properties, ok := schema["properties"].(jsonSchema)
	if !ok {
		return
	}
	if schema["x-kubernetes-preserve-unknown-fields"] != true {
		schema["additionalProperties"] = false
	}

	required, _ := schema["required"].([]any)
	for name, value := range properties {
		property, _ := value.(jsonSchema)
		convertSchema(property)
		if property["default"] != nil {
			required = slices.DeleteFunc(required, func(field any) bool { return field == name })
		}
	}
	delete(schema, "required")
	if len(required) > 0 {
		schema["required"] = required
	}
}
