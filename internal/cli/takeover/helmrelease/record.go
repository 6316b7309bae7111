package helmrelease

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
)

// A record is one revision of a release, which Helm stores in a Secret or ConfigMap. helm uninstall deletes what the
// record's manifest lists, whatever the annotations of the live objects say. Unknown fields are kept as they are.
type record map[string]json.RawMessage

// IsRecord reports whether the object stores a revision of a release.
func IsRecord(object *unstructured.Unstructured) bool { return object.GetLabels()["owner"] == "helm" }

// FindRecords looks in other namespaces too, because Flux stores a release beside its HelmRelease.
func (r Release) FindRecords(ctx context.Context) (Objects, error) {
	for _, namespace := range []string{r.Namespace, metav1.NamespaceAll} {
		for _, kind := range []string{kindSecret, kindConfigMap} {
			found, err := kube.List(ctx, r.Client, corev1.SchemeGroupVersion.WithKind(kind), client.InNamespace(namespace),
				client.MatchingLabels{"owner": "helm", "name": r.Name})
			isDeniedElsewhere := namespace == metav1.NamespaceAll && apierrors.IsForbidden(err)
			if err != nil && !isDeniedElsewhere {
				return nil, fmt.Errorf("listing the records of the Helm release: %w", err)
			}

			found = slices.DeleteFunc(found, func(object unstructured.Unstructured) bool {
				release, err := decodeRecord(&object)
				return err == nil && release.text("namespace") != r.Namespace
			})
			if len(found) > 0 {
				return found, nil
			}
		}
	}
	return nil, nil
}

// HasDependencies reports whether the chart of any of the records declares a subchart.
func HasDependencies(records Objects) bool {
	return slices.ContainsFunc(records, func(object unstructured.Unstructured) bool {
		var chart struct {
			Metadata struct{ Dependencies []json.RawMessage }
		}
		release, _ := decodeRecord(&object)          // CheckRecords reports an error
		_ = json.Unmarshal(release["chart"], &chart) // a missing field is empty
		return len(chart.Metadata.Dependencies) > 0
	})
}

// CheckRecords blocks unless the records among the objects are readable, and Helm is idle.
func (r Release) CheckRecords(plan *takeover.Plan, set client.Object, all Objects) {
	records := all.Where(IsRecord)
	if len(records) == 0 && set.GetAnnotations()[AnnotationRelease] != "" {
		plan.Block("Helm manages StatefulSet %s, but no Secret or ConfigMap of release %s is readable, so helm "+
			"uninstall could not be made safe. Use an account that can list them", set.GetName(), r.Name)
	}

	for _, object := range records {
		status := object.GetLabels()["status"]
		if _, err := decodeRecord(&object); err != nil {
			plan.Block("%v. Delete it", err)
		} else if strings.HasPrefix(status, "pending") || status == "uninstalling" {
			plan.Block("The release is %s. Wait for Helm, or run helm rollback %s -n %s", status, r.Name, r.Namespace)
		}
	}
}

// decodeRecord returns the record in a Secret or ConfigMap. It hides the decoders' errors, which can quote secrets.
func decodeRecord(object *unstructured.Unstructured) (record, error) {
	invalid := fmt.Errorf("%s %s is not a Helm release record", object.GetKind(), object.GetName())
	text, _, _ := unstructured.NestedString(object.Object, "data", "release")
	data, err := base64.StdEncoding.DecodeString(text)
	if err == nil && object.GetKind() == kindSecret {
		data, err = base64.StdEncoding.DecodeString(string(data))
	}
	if err != nil {
		return nil, invalid
	}

	zip, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, invalid
	}

	var release record
	if err := json.NewDecoder(zip).Decode(&release); err != nil {
		return nil, invalid
	}
	return release, nil
}

func (rec record) text(field string) (text string) {
	_ = json.Unmarshal(rec[field], &text) // a missing field is empty
	return text
}

func (rec record) storeIn(object *unstructured.Unstructured) error {
	var data bytes.Buffer
	zip := gzip.NewWriter(&data)
	encodeErr := json.NewEncoder(zip).Encode(rec)
	closeErr := zip.Close()
	if err := cmp.Or(encodeErr, closeErr); err != nil {
		return err
	}

	text := base64.StdEncoding.EncodeToString(data.Bytes())
	if object.GetKind() == kindSecret {
		text = base64.StdEncoding.EncodeToString([]byte(text))
	}
	return unstructured.SetNestedField(object.Object, text, "data", "release")
}

var documentStart = regexp.MustCompile(`(?m)^---[ \t]*\n`)

// without returns a manifest without the documents of the given objects.
func without(manifest string, kept Objects) string {
	documents := slices.DeleteFunc(documentStart.Split(manifest, -1), func(document string) bool {
		var head metav1.PartialObjectMetadata
		err := yaml.Unmarshal([]byte(document), &head)
		return err == nil && kept.Get(head.Kind, head.Name) != nil
	})
	return strings.Join(documents, "---\n")
}

// A Document is one object in the manifest of a release.
type Document struct {
	metav1.PartialObjectMetadata
	// Template is the file that rendered it. A post-renderer, such as Flux's, removes that information.
	Template string
}

var templateComment = regexp.MustCompile(`(?m)^# Source: (.*)$`)

// Uninstalled returns what helm uninstall would delete with the release of the object. If the release has no readable
// record, that is the object itself, unless its own resource policy keeps it.
func Uninstalled(ctx context.Context, c client.Client, object *unstructured.Unstructured) ([]Document, error) {
	marks := object.GetAnnotations()
	if marks[AnnotationRelease] == "" {
		return nil, nil
	}

	owner := Release{Client: c, Namespace: marks[annotationReleaseNamespace], Name: marks[AnnotationRelease]}
	records, err := owner.FindRecords(ctx)
	var all []Document
	if len(records) == 0 {
		if marks[annotationPolicy] != "keep" {
			all = append(all, Document{PartialObjectMetadata: *kube.Typed[metav1.PartialObjectMetadata](object)})
		}
		return all, err
	}

	revision := func(o unstructured.Unstructured) int {
		number, _ := strconv.Atoi(o.GetLabels()["version"]) // Helm writes a number
		return number
	}

	last := slices.MaxFunc(records, func(a, b unstructured.Unstructured) int { return revision(a) - revision(b) })
	release, err := decodeRecord(&last)
	for _, text := range documentStart.Split(release.text("manifest"), -1) {
		var document Document
		if match := templateComment.FindStringSubmatch(text); match != nil {
			document.Template = match[1]
		}
		if err := yaml.Unmarshal([]byte(text), &document.PartialObjectMetadata); err != nil {
			continue
		}
		if document.Kind != "" && document.Annotations[annotationPolicy] != "keep" {
			all = append(all, document)
		}
	}
	return all, err
}

// UninstallDeletes reports whether helm uninstall would delete the object, which can belong to any release.
func UninstallDeletes(ctx context.Context, c client.Client, object *unstructured.Unstructured) (bool, error) {
	all, err := Uninstalled(ctx, c, object)
	return slices.ContainsFunc(all, func(document Document) bool {
		return document.Kind == object.GetKind() && document.Name == object.GetName()
	}), err
}

// writeRecords sets each revision's manifest to the saved one without the given objects. Every revision is changed, so
// that helm rollback cannot bring the objects back.
func (r Release) writeRecords(ctx context.Context, originals, kept Objects) error {
	for _, saved := range originals.Where(IsRecord) {
		original, err := decodeRecord(&saved)
		if err != nil {
			return err
		}

		manifest := original.text("manifest")
		if len(kept) > 0 {
			manifest = without(manifest, kept)
		}
		var changeErr error
		err = takeover.Edit(ctx, r.Client, &saved, func(live *unstructured.Unstructured) {
			changeErr = setManifest(live, manifest)
		})
		if changeErr != nil {
			return changeErr
		}
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// setManifest replaces the manifest in the object's record, if it differs.
func setManifest(object *unstructured.Unstructured, manifest string) error {
	release, err := decodeRecord(object)
	if err != nil {
		return err
	}
	if release.text("manifest") == manifest {
		return nil
	}
	release["manifest"], _ = json.Marshal(manifest) // cannot fail for a string
	return release.storeIn(object)
}
