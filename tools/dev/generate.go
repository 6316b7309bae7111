package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	crdFolder = "config/crd"
	// policyFolder holds the admission policies. Like CRD files, they are named after their API group.
	policyFolder = "config/admission"
)

// groupsOfCharts maps each chart to the API groups whose CRDs and policies it installs.
var groupsOfCharts = map[string][]string{
	"charts/holdfast-backup": {"backup.holdfast.dev"},
	"charts/holdfast-garage": {"garage.rajsingh.info"},
	"charts/holdfast-nats": {
		"auth.nats.mikluko.io", "cluster.nats.mikluko.io", "jetstream.nats.mikluko.io", "nats.mikluko.io",
	},
	"charts/holdfast-rook": nil,
}

// sharedTemplates are copied into every chart, so that each chart is self-contained.
const sharedTemplates = "charts/shared"

// generateCommand writes what is made from the types: deep copies, CRDs, and the charts' copies of those. And their
// copies of the policies and of the templates that they share.
func generateCommand(ctx context.Context, r *repo, args []string) error {
	if err := parse(flag.NewFlagSet("generate", flag.ContinueOnError), args); err != nil {
		return err
	}
	generator, err := r.box.Program(ctx, "controller-gen", "controller-gen")
	if err != nil {
		return err
	}

	// Remove the CRDs of types that no longer exist.
	old, err := filepath.Glob(r.path(crdFolder, "*.yaml"))
	if err != nil {
		return err
	}
	for _, file := range old {
		if err := os.Remove(file); err != nil {
			return err
		}
	}
	if err := r.run(ctx, ".", generator, "object", "crd", "paths=./api/...", "output:crd:dir="+crdFolder); err != nil {
		return err
	}

	steps := []func() error{
		r.narrowSchemas, r.dropForeignDescriptions, r.generateAnnotationPolicies, r.copyToCharts,
		r.generateAnnotationReference,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	if err := r.generateAPIReference(ctx); err != nil {
		return err
	}
	return r.run(ctx, ".", "go", "run", "./test/support/gatecatalog/cmd")
}

// controller-gen's quantity pattern accepts fractional and very long exponents, which the Go parser rejects. One such
// object would make every list request of the operator fail.
const (
	anyExponent  = `([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+)))`
	goodExponent = `([eE](\+|-)?[0-9]{1,3})`
)

// timePattern leaves out what the format date-time accepts and metav1.Time rejects, such as a lowercase T.
const timePattern = `^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$`

// missingBounds returns the keywords that limit a schema to the values that its Go type decodes. line is one keyword
// of the schema, and has reports whether it has another.
func missingBounds(line string, has func(keyword string) bool) []string {
	var bounds []string
	switch intOrString := line == "x-kubernetes-int-or-string: true"; {
	case line == "format: date-time":
		// The API server accepts a list in place of a string that has a format. No list meets both of these limits.
		bounds = []string{"pattern: " + timePattern, "maxItems: 0", "minItems: 1"}
	case intOrString && has("pattern"): // a quantity, which takes quadratic time to parse
		bounds = []string{"maxLength: 64"}
	case intOrString, line == "format: int32": // older API servers ignore this format
		bounds = []string{"maximum: 2147483647", "minimum: -2147483648"}
	}
	return slices.DeleteFunc(bounds, func(bound string) bool { return has(bound[:strings.Index(bound, ":")]) })
}

// withBounds adds missingBounds to every schema of a CRD. Markers cannot do that for embedded Kubernetes types.
func withBounds(crd string) string {
	var out strings.Builder
	lines := slices.Collect(strings.Lines(crd))
	for i, line := range lines {
		out.WriteString(line)
		indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
		has := func(keyword string) bool {
			for _, step := range []int{-1, 1} {
				for j := i; j >= 0 && j < len(lines) && (lines[j] == "\n" || strings.HasPrefix(lines[j], indent)); j += step {
					if strings.HasPrefix(lines[j], indent+keyword+":") {
						return true
					}
				}
			}
			return false
		}
		for _, bound := range missingBounds(strings.TrimSpace(line), has) {
			out.WriteString(indent + bound + "\n")
		}
	}
	return out.String()
}

// narrowSchemas makes the CRDs reject values that cannot be decoded, or cannot work.
func (r *repo) narrowSchemas() error {
	files, err := filepath.Glob(r.path(crdFolder, "*.yaml"))
	if err != nil {
		return err
	}

	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		narrow := strings.ReplaceAll(string(content), anyExponent, goodExponent)
		if strings.Contains(narrow, "numkMGTPE") && !strings.Contains(narrow, goodExponent) {
			return fmt.Errorf("%s: controller-gen's quantity pattern changed: update narrowSchemas", file)
		}
		if err := os.WriteFile(file, []byte(withBounds(withCopiedValues(file, narrow))), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// foreignTypes lists, per API group, the fields with an upstream Kubernetes type. With their nested descriptions the
// CRDs would exceed the size limit of kubectl apply. See ADR 12.
var foreignTypes = map[string][]string{
	"garage.rajsingh.info": {
		"affinity", "conditions", "containerSecurityContext", "env", "envFrom", "imagePullSecrets", "resources",
		"readinessProbe", "securityContext", "selector", "tolerations", "topologySpreadConstraints",
	},
}

// dropForeignDescriptions removes the descriptions nested in foreignTypes. Validation is unchanged.
func (r *repo) dropForeignDescriptions() error {
	for group, fields := range foreignTypes {
		files, err := filepath.Glob(r.path(crdFolder, group+"_*.yaml"))
		if err != nil {
			return err
		}
		for _, file := range files {
			content, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			if err := os.WriteFile(file, []byte(withoutDescriptions(string(content), fields)), 0o644); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutDescriptions returns the CRD without the descriptions nested in the given fields. It relies on
// controller-gen's indentation.
func withoutDescriptions(crd string, fields []string) string {
	var out strings.Builder
	at := position{fields: fields, inside: -1, dropping: -1}
	for line := range strings.Lines(crd) {
		if !at.dropped(line) {
			out.WriteString(line)
		}
	}
	return out.String()
}

// A position tracks the current location in a CRD.
type position struct {
	fields []string
	// inside and dropping are the indentations of the field and of the description that the line is in, -1 for none.
	inside, dropping int
}

// dropped advances to line and reports whether it belongs to a description to remove.
func (p *position) dropped(line string) bool {
	text := strings.TrimLeft(line, " ")
	depth := len(line) - len(text)
	if p.dropping >= 0 && (depth > p.dropping || text == "\n") {
		return true
	}
	p.dropping = -1
	if depth <= p.inside {
		p.inside = -1
	}

	key, value, _ := strings.Cut(strings.TrimSuffix(text, "\n"), ":")
	switch {
	case p.inside < 0 && value == "" && slices.Contains(p.fields, key):
		p.inside = depth
	case p.inside >= 0 && depth > p.inside+2 && key == "description" && value != "":
		p.dropping = depth
	}
	return p.dropping >= 0
}

func (r *repo) copyToCharts() error {
	var folders [3][]string
	for i, pattern := range []string{
		r.path(crdFolder, "*.yaml"), r.path(policyFolder, "*.yaml"), r.path(sharedTemplates, "*.tpl"),
	} {
		var err error
		folders[i], err = filepath.Glob(pattern)
		if err != nil {
			return err
		}
	}

	crds := folders[0]
	policies := folders[1]
	templates := folders[2]
	for chart, groups := range groupsOfCharts {
		err := errors.Join(
			fill(r.path(chart, "files", "crds"), ofGroups(crds, groups)),
			fill(r.path(chart, "files", "admission"), ofGroups(policies, groups)),
			fill(r.path(chart, "templates", "shared"), templates),
		)
		if err != nil {
			return err
		}
	}
	return nil
}

// ofGroups returns the files that are named after one of the API groups.
func ofGroups(files, groups []string) []string {
	return slices.DeleteFunc(slices.Clone(files), func(file string) bool {
		group, _, _ := strings.Cut(filepath.Base(file), "_")
		return !slices.Contains(groups, group)
	})
}

// fill replaces the directory's content with copies of files. If there are none, it removes the directory.
func fill(folder string, files []string) error {
	if err := os.RemoveAll(folder); err != nil || len(files) == 0 {
		return err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}

	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(folder, filepath.Base(file)), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
