package main

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
)

// generateAPIReference writes docs/reference/<system>-api.md from the API types.
func (r *repo) generateAPIReference(ctx context.Context) error {
	generator, err := r.box.Program(ctx, "crd-ref-docs", "crd-ref-docs")
	if err != nil {
		return err
	}

	for _, op := range operators {
		if !op.hasCRDs() {
			continue
		}
		file := r.path("docs", "reference", op.system+"-api.md")
		err := r.run(ctx, ".", generator, "--config=tools/crd-ref-docs/config.yaml", "--renderer=markdown",
			"--log-level=ERROR", "--max-depth=20", "--source-path=api/"+op.system, "--output-path="+file)
		if err != nil {
			return err
		}
		page, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(tidyReference(string(page))), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// tidyReference makes crd-ref-docs output readable on GitHub.
func tidyReference(page string) string {
	page = strings.NewReplacer(
		`Optional: \{\}`, "Optional", `Required: \{\}`, "Required", `\{`, "{", `\}`, "}",
		// These types belong to no API group.
		"(#waits)", "(waits.md#fields)", "(#verificationstatus)", "(kubectl-holdfast.md#verification-status)",
		"(#recreations)", "(waits.md#recreations-that-do-not-help)",
		"(#automaticrecoveryspec)", "(kubectl-holdfast.md#automatic-recovery-fields)",
		"(#automaticrecoverystatus)", "(kubectl-holdfast.md#automatic-recovery-fields)",
		"(#maintenance)", "(kubectl-holdfast.md#maintenance-fields)",
		"(#poddisruptionbudget)", "(kubectl-holdfast.md#maintenance-fields)",
		"[SecretReference](#secretreference)", "object with a name", "[WholeDuration](#wholeduration)", "duration",
		// Keep the breaks between validation rules, and drop those that come from wrapped comments.
		" <br />", "<br />", "<br />", " ",
	).Replace(page)

	page = regexp.MustCompile(`(?m)(^\|.*\n)+`).ReplaceAllStringFunc(page, separateInternalFields)

	// A placeholder such as <name> would be hidden as an HTML tag.
	page = regexp.MustCompile(`<([\w -]+)>`).ReplaceAllString(page, "&lt;$1&gt;")
	page = regexp.MustCompile(`\n{3,}`).ReplaceAllString(page, "\n\n")
	return "<!-- Generated from api/ by `make generate`. Do not edit. -->\n\n" + strings.TrimSpace(page) + "\n"
}

// internalMark is the sentence in a doc comment that declares a field internal.
const internalMark = " This field is internal."

// separateInternalFields moves the internal fields of a Markdown table to a second table.
func separateInternalFields(table string) string {
	var stable, internal []string
	for row := range strings.Lines(table) {
		if strings.Contains(row, internalMark) {
			internal = append(internal, strings.Replace(row, internalMark, "", 1))
		} else {
			stable = append(stable, row)
		}
	}
	if len(internal) == 0 {
		return table
	}

	const headerRows = 2
	caption := []string{"\n**Internal fields.** These and their contents [can change in any release](stability.md).\n\n"}
	return strings.Join(slices.Concat(stable, caption, stable[:headerRows], internal), "")
}
