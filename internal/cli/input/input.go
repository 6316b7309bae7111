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

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/resource"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"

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
// one is bad. Read fails only if a file cannot be read, if the input exceeds 32 MiB, or if there is no
// document.
func Read(ctx context.Context, files resource.FilenameOptions, stdin io.Reader, namespace string) ([]Document, error) {
	documents, err := new(budget).readAll(ctx, files, stdin)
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

func (b *budget) readAll(
	ctx context.Context, files resource.FilenameOptions, stdin io.Reader,
) (documents []Document, err error) {
	if files.Kustomize != "" && (len(files.Filenames) > 0 || files.Recursive) {
		return nil, errors.New("-k cannot be used with -f or -R")
	}
	if files.Kustomize != "" {
		return b.readKustomization(files.Kustomize)
	}

	for _, name := range files.Filenames {
		var found []Document
		switch {
		case name == "-":
			found, err = b.readStream("STDIN", stdin)
		case strings.HasPrefix(name, "http://") || strings.HasPrefix(name, "https://"):
			found, err = b.readURL(ctx, name)
		default:
			found, err = b.readPaths(name, files.Recursive)
		}
		if err != nil {
			return nil, err
		}
		documents = append(documents, found...)
	}
	return documents, nil
}

// readKustomization builds a directory with the options of kubectl apply -k.
func (b *budget) readKustomization(directory string) (documents []Document, err error) {
	options := krusty.MakeDefaultOptions()
	options.Reorder = krusty.ReorderOptionLegacy
	files := limitedFiles{FileSystem: filesys.MakeFsOnDisk(), budget: b}
	built, err := krusty.MakeKustomizer(options).Run(files, directory)
	if b.used > maxBytes { // kustomize tries other ways to read the file, and reports those
		return nil, fmt.Errorf("reading %s: %w", directory, errTooLarge)
	}
	if err != nil {
		return nil, err
	}

	for _, object := range built.Resources() {
		encoded, err := object.MarshalJSON()
		if err != nil {
			return nil, err
		}
		documents = append(documents, decode(Document{File: directory}, string(encoded))...)
	}
	return documents, nil
}

func (b *budget) readURL(ctx context.Context, url string) ([]Document, error) {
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
	return b.readStream(redact.URL(url), response.Body)
}

// readPaths reads a file, a directory, or whatever a pattern matches.
func (b *budget) readPaths(pattern string, recursive bool) (documents []Document, err error) {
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
			name := file.(*resource.FileVisitor).Path
			text, err := b.readFile(name)
			if err != nil {
				return nil, err
			}
			documents = append(documents, split(name, text)...)
		}
	}
	return documents, nil
}

func (b *budget) readStream(name string, stream io.Reader) ([]Document, error) {
	text, err := b.read(name, stream)
	return split(name, text), err
}
