package main

import "context"

// generateAPIReference writes docs/reference/<system>-api.md from the API types.
func (r *repo) generateAPIReference(ctx context.Context) error {
	generator, err := r.box.Program(ctx, "crd-ref-docs", "crd-ref-docs")
	if err != nil {
		return err
	}
	for _, op := range operators {
		err := r.run(ctx, ".", generator, "--config=tools/crd-ref-docs/config.yaml", "--renderer=markdown",
			"--log-level=ERROR", "--max-depth=20",
			"--source-path=api/"+op.system, "--output-path=docs/reference/"+op.system+"-api.md")
		if err != nil {
			return err
		}
	}
	return nil
}
