// Package input reads the manifests that the flags -f and -k select. Unlike kubectl, it continues after a document that
// it cannot decode, and its errors never quote a document, which can be a Secret.
package input

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

// A Document is one object of the input.
type Document struct {
	// File is a path, a URL or STDIN. Line is where the document starts, or 0 in a kustomization.
	File string
	Line int
	// Object is empty if the document cannot be decoded.
	Object *unstructured.Unstructured
	// Err explains why the document is not a usable manifest.
	Err error
}

// Place returns the file and the line.
func (d Document) Place() string {
	if d.Line == 0 {
		return d.File
	}
	return fmt.Sprintf("%s:%d", d.File, d.Line)
}

// Wrap returns err with the document's place, kind and name.
func (d Document) Wrap(err error) error {
	if object := strings.TrimSpace(d.Object.GetKind() + " " + d.Object.GetName()); object != "" {
		return fmt.Errorf("%s: %s: %w", d.Place(), object, err)
	}
	return fmt.Errorf("%s: %w", d.Place(), err)
}

// Objects returns the objects of the documents, or an error that names every bad document.
func Objects(documents []Document) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	var problems []string
	for _, document := range documents {
		objects = append(objects, document.Object)
		if document.Err != nil {
			problems = append(problems, document.Wrap(document.Err).Error())
		}
	}

	if len(problems) > 0 {
		return nil, errors.New(strings.Join(problems, "; "))
	}
	return objects, nil
}

// Read returns the documents in kubectl's order, with Lists flattened. If namespace is not empty, a document in another
// one is bad. Read fails only if a file cannot be read, or if there is no document.
func Read(ctx context.Context, files resource.FilenameOptions, stdin io.Reader, namespace string) ([]Document, error) {
	documents, err := readAll(ctx, files, stdin)
	if err != nil {
		return nil, err
	}
	if len(documents) == 0 {
		return nil, errors.New("the input contains no objects")
	}

	for i, document := range documents {
		own := document.Object.GetNamespace()
		if document.Err == nil && namespace != "" && own != "" && own != namespace {
			documents[i].Err = fmt.Errorf("it is in namespace %s, but --namespace is %s", own, namespace)
		}
	}
	return documents, nil
}

func readAll(ctx context.Context, files resource.FilenameOptions, stdin io.Reader) (documents []Document, err error) {
	if files.Kustomize != "" {
		infos, err := resource.NewLocalBuilder().Unstructured().FilenameParam(false, &files).Flatten().Do().Infos()
		for _, info := range infos {
			object := info.Object.(*unstructured.Unstructured).Object
			documents = append(documents, documentsOf(Document{File: files.Kustomize}, object)...)
		}
		return documents, err
	}

	for _, name := range files.Filenames {
		var found []Document
		switch {
		case name == "-":
			found, err = readStream("STDIN", stdin)
		case strings.HasPrefix(name, "http://") || strings.HasPrefix(name, "https://"):
			found, err = readURL(ctx, name)
		default:
			found, err = readPaths(name, files.Recursive)
		}
		if err != nil {
			return nil, err
		}
		documents = append(documents, found...)
	}
	return documents, nil
}

func readURL(ctx context.Context, url string) ([]Document, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("reading %s: %s", redact.URL(url), response.Status)
	}
	return readStream(redact.URL(url), response.Body)
}

// readPaths reads a file, a directory, or whatever a pattern matches.
func readPaths(pattern string, recursive bool) (documents []Document, err error) {
	paths := []string{pattern}
	if _, err := os.Stat(pattern); errors.Is(err, os.ErrNotExist) {
		paths, _ = filepath.Glob(pattern) // a malformed pattern matches nothing
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("the path %q does not exist", pattern)
	}

	for _, path := range paths {
		files, err := resource.ExpandPathsToFileVisitors(nil, path, recursive, resource.FileExtensions, nil)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			found, err := readFile(file.(*resource.FileVisitor).Path)
			if err != nil {
				return nil, err
			}
			documents = append(documents, found...)
		}
	}
	return documents, nil
}

func readFile(path string) ([]Document, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readStream(path, file)
}

// readStream accepts UTF-8, and UTF-16 with a byte order mark.
func readStream(name string, stream io.Reader) ([]Document, error) {
	text, err := io.ReadAll(transform.NewReader(stream, unicode.BOMOverride(unicode.UTF8.NewDecoder())))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", name, err)
	}
	return split(name, string(text)), nil
}
