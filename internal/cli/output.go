package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/cli/export"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

// outputFormat is the value of --output.
type outputFormat string

// defaultFormat means that --output is not set. Most commands then print text for people.
const defaultFormat outputFormat = ""

var outputFormats = []string{"json", "yaml"}

// String implements pflag.Value.
func (f *outputFormat) String() string { return string(*f) }

// Type implements pflag.Value.
func (*outputFormat) Type() string { return "format" }

// Set implements pflag.Value.
func (f *outputFormat) Set(value string) error {
	if !slices.Contains(outputFormats, value) {
		return errors.New("use json or yaml")
	}
	*f = outputFormat(value)
	return nil
}

func (a *app) withOutput(command *cobra.Command) *cobra.Command {
	command.Flags().VarP(&a.output, "output", "o", "Output format: json or yaml")
	_ = command.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions(outputFormats, cobra.ShellCompDirectiveNoFileComp))
	return command
}

// print writes a result in the selected format.
func (a *app) print(result interface{ Print(p *view.Printer) }) error {
	if a.output != defaultFormat {
		return a.encode(result)
	}
	result.Print(a.printer)
	return nil
}

// printManifests writes YAML documents, or one JSON List.
func (a *app) printManifests(manifests []export.Manifest) error {
	if a.output == "json" {
		return a.encode(map[string]any{"apiVersion": "v1", "kind": "List", "items": manifests})
	}
	var err error
	for _, manifest := range manifests {
		encodeErr := a.encode(manifest)
		err = cmp.Or(err, encodeErr)
	}
	return err
}

// encode writes one document of a JSON or YAML stream.
func (a *app) encode(value any) error {
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return err
	}

	text := view.EscapeJSON(encoded.Bytes())
	if a.output != "json" {
		converted, err := yaml.JSONToYAML(text)
		if err != nil {
			return err
		}
		escaped, err := view.EscapeYAML(converted)
		if err != nil {
			return err
		}
		text = append([]byte("---\n"), escaped...)
	}

	_, err := a.Out.Write(text)
	return err
}
