package main

import (
	_ "embed"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"text/template"
)

//go:embed annotationpolicy.yaml.tpl
var annotationPolicyText string

// peerAnnotations maps the annotations that only another operator of our API groups implements to the advice in their
// warning.
var peerAnnotations = map[string]string{
	"garage.rajsingh.info/acknowledge-legacy-config-migration":    noLegacyMigration,
	"garage.rajsingh.info/cleanup-mpu":                            useLifecycleRule,
	"garage.rajsingh.info/cleanup-mpu-older-than":                 useLifecycleRule,
	"garage.rajsingh.info/force-delete-unrevoked-operator-tokens": "Holdfast creates no such tokens.",
	"garage.rajsingh.info/migrate-legacy-rpc-secret":              noLegacyMigration,
	"garage.rajsingh.info/pause-reconcile":                        "Set spec.maintenance.suspended.",
	"garage.rajsingh.info/purge-blocks": "To delete the objects of a lost block permanently, " +
		"run /garage block purge HASH in a Pod.",
	"garage.rajsingh.info/retry-block-resync": "Run /garage block retry-now --all in the Pod of the node.",
	"garage.rajsingh.info/retry-migration":    noLegacyMigration,
	"garage.rajsingh.info/verify-redundancy":  "Use holdfast.dev/verify.",
}

const (
	noLegacyMigration = "Finish that migration with garage-operator, before the takeover."
	useLifecycleRule  = "Use abortIncompleteMultipartUploadDays in spec.lifecycle."
)

// kindList matches an "On:" item that names kinds. Any other item describes them, and then every kind is accepted.
var kindList = regexp.MustCompile(`^[A-Z]\w+(, [A-Z]\w+)*$`)

// An annotationPolicy has the values for annotationPolicyText.
type annotationPolicy struct {
	// Group names the policy and its file. It is the shortest of Groups.
	Group  string
	Groups []string
	// Requests are the annotations that users set, and Records the other keys that the code declares.
	Requests map[string]annotationUse
	Records  []string
	Peers    map[string]string
}

// An annotationUse describes an annotation that users set.
type annotationUse struct {
	// Kinds lists the kinds on which it has an effect, or is empty for all.
	Kinds string
	// Typo is a pattern for keys that probably mean it.
	Typo string
}

// generateAnnotationPolicies writes each chart's admission policy that warns about annotations without effect.
func (r *repo) generateAnnotationPolicies() error {
	keys, err := scanKeys(r.path("."))
	if err != nil {
		return err
	}
	text, err := template.New("policy").Delims("<<", ">>").Parse(annotationPolicyText)
	if err != nil {
		return err
	}

	for _, groups := range groupsOfCharts {
		if len(groups) == 0 {
			continue
		}
		policy := newAnnotationPolicy(groups, keys)
		var out strings.Builder
		if err := text.Execute(&out, policy); err != nil {
			return err
		}
		file := r.path(policyFolder, policy.Group+"_annotations.yaml")
		if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func newAnnotationPolicy(groups []string, keys []keyConstant) annotationPolicy {
	policy := annotationPolicy{
		Group:    slices.MinFunc(groups, func(a, b string) int { return len(a) - len(b) }),
		Groups:   groups,
		Requests: map[string]annotationUse{},
		Peers:    map[string]string{},
	}

	for _, key := range keys {
		full := key.prefix + "/" + key.name
		isShared := strings.HasSuffix(key.prefix, "holdfast.dev")
		switch {
		case !isShared && !slices.Contains(groups, key.prefix):
		case key.isSetByUsers():
			policy.Requests[full] = annotationUse{Kinds: kindList.FindString(key.usage["On"]), Typo: typoPattern(key.name)}
		case key.isAnnotation() || strings.HasPrefix(key.constant, "Label"): // a label's long value is an annotation
			policy.Records = append(policy.Records, full)
		}
	}

	for key, advice := range peerAnnotations {
		if strings.HasPrefix(key, policy.Group+"/") {
			policy.Peers[key] = advice
		}
	}
	return policy
}

// typoPattern matches keys that have the first or the second half of a name. One typing error leaves either intact.
func typoPattern(name string) string {
	half := len(name) / 2
	return fmt.Sprintf("/%s|%s$", name[:half], name[len(name)-half:])
}
