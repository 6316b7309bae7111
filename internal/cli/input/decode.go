package input

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/yaml"
)

var (
	separator = regexp.MustCompile(`(?m)^---[ \t]*(?:#.*)?\r?$\n?`)
	// syntaxError matches the errors of the YAML scanner, which have a fixed text.
	syntaxError = regexp.MustCompile(`yaml: line (\d+): (.*)`)

	errNoManifest = errors.New("each document must be valid YAML or JSON, with apiVersion and kind")
)

// split decodes each YAML document of a file on its own.
func split(file, text string) (documents []Document) {
	line := 1
	for _, part := range separator.Split(text, -1) {
		documents = append(documents, decode(Document{File: file, Line: line}, part)...)
		line += strings.Count(part, "\n") + 1
	}
	return documents
}

// decode returns the objects of one YAML document, or of a sequence of JSON values.
func decode(at Document, text string) (documents []Document) {
	const lookAhead = 4096
	decoder := yaml.NewYAMLOrJSONDecoder(strings.NewReader(text), lookAhead)
	for {
		var raw json.RawMessage
		err := decoder.Decode(&raw)
		if errors.Is(err, io.EOF) {
			return documents
		}
		if err != nil {
			return append(documents, undecodable(at, err))
		}

		var value any
		_ = utiljson.Unmarshal(raw, &value) // it is JSON, or empty for a document that has only comments
		if value != nil {
			documents = append(documents, documentsOf(at, value)...)
		}
	}
}

func undecodable(at Document, err error) Document {
	at.Object = &unstructured.Unstructured{}
	at.Err = errNoManifest
	if match := syntaxError.FindStringSubmatch(err.Error()); match != nil {
		offset, _ := strconv.Atoi(match[1])
		at.Err = fmt.Errorf("invalid YAML near line %d: %s", at.Line+offset-1, match[2])
	}
	return at
}

// documentsOf returns the document for a decoded value, or one for each item of a List.
func documentsOf(at Document, value any) (documents []Document) {
	fields, _ := value.(map[string]any)
	at.Object = &unstructured.Unstructured{Object: fields}
	kind := at.Object.GetKind()
	items, hasItems := fields["items"].([]any)
	if !strings.HasSuffix(kind, "List") || !hasItems {
		at.Err = checkHeader(at.Object)
		return []Document{at}
	}

	for _, item := range items {
		// The API server leaves the type out of the items of a list such as SecretList.
		if fields, isObject := item.(map[string]any); isObject && fields["kind"] == nil && fields["apiVersion"] == nil {
			fields["kind"] = strings.TrimSuffix(kind, "List")
			fields["apiVersion"] = at.Object.GetAPIVersion()
		}
		documents = append(documents, documentsOf(at, item)...)
	}
	return documents
}

// checkHeader validates the fields that all kinds share. The accessors of an Unstructured ignore a wrong type.
func checkHeader(object *unstructured.Unstructured) error {
	version, err := schema.ParseGroupVersion(object.GetAPIVersion())
	if err != nil || version.Version == "" || object.GetKind() == "" {
		return errNoManifest
	}
	return CheckTypes(object, &metav1.PartialObjectMetadata{})
}

// CheckTypes decodes the object into typed. If a value has the wrong type, the error names its field.
func CheckTypes(object *unstructured.Unstructured, typed any) error {
	encoded, err := object.MarshalJSON()
	if err != nil {
		return err
	}

	err = json.Unmarshal(encoded, typed)
	if wrong, isWrongType := errors.AsType[*json.UnmarshalTypeError](err); isWrongType {
		found, _, _ := strings.Cut(wrong.Value, " ") // a number follows with its value
		return fmt.Errorf("%s has a value of the wrong type (%s)", wrong.Field, found)
	}
	return err
}
