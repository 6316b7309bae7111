package env

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

// Namespace creates a namespace with a default ServiceAccount and returns its name. It enforces the restricted Pod
// Security Standard.
func (e *Env) Namespace(tb testing.TB) string {
	tb.Helper()
	return e.namespace(tb, "restricted")
}

// PrivilegedNamespace is like Namespace, but allows hostPath volumes.
func (e *Env) PrivilegedNamespace(tb testing.TB) string {
	tb.Helper()
	return e.namespace(tb, "privileged")
}

func (e *Env) namespace(tb testing.TB, podSecurity string) string {
	tb.Helper()
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		GenerateName: "t-", Labels: map[string]string{"pod-security.kubernetes.io/enforce": podSecurity},
	}}
	if err := e.Client.Create(tb.Context(), ns); err != nil {
		tb.Fatal("creating a namespace:", err)
	}
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: ns.Name, Name: "default"}}
	if err := e.Client.Create(tb.Context(), account); err != nil {
		tb.Fatal("creating the namespace's ServiceAccount:", err)
	}
	return ns.Name
}

var users atomic.Int64

// UserWithRole returns the client configuration of a new user who is bound to copies of the given Roles and
// ClusterRoles. ClusterRoles are bound cluster-wide.
func (e *Env) UserWithRole(tb testing.TB, roles ...client.Object) *rest.Config {
	tb.Helper()
	user := fmt.Sprintf("user-%d", users.Add(1))
	subject := []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: user}}
	for i, role := range roles {
		gvk, err := e.Client.GroupVersionKindFor(role)
		if err != nil {
			tb.Fatal("a role is needed:", err)
		}
		own := role.DeepCopyObject().(client.Object)
		own.SetName(fmt.Sprintf("%s-%d", user, i))
		meta := metav1.ObjectMeta{Namespace: own.GetNamespace(), Name: own.GetName()}
		ref := rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: gvk.Kind, Name: own.GetName()}
		var binding client.Object = &rbacv1.ClusterRoleBinding{ObjectMeta: meta, Subjects: subject, RoleRef: ref}
		if gvk.Kind == "Role" {
			binding = &rbacv1.RoleBinding{ObjectMeta: meta, Subjects: subject, RoleRef: ref}
		}

		for _, object := range []client.Object{own, binding} {
			if err := e.Client.Create(tb.Context(), object); err != nil {
				tb.Fatalf("giving %s the %s %s: %v", user, gvk.Kind, role.GetName(), err)
			}
		}
	}

	e.users.Lock()
	defer e.users.Unlock()
	added, err := e.plane.AddUser(envtest.User{Name: user}, &rest.Config{QPS: e.Config.QPS, Burst: e.Config.Burst})
	if err != nil {
		tb.Fatal("creating a user:", err)
	}
	return added.Config()
}

// Samples returns the objects in config/samples, keyed by file name.
func Samples(tb testing.TB) map[string][]*unstructured.Unstructured {
	tb.Helper()
	root, err := repository()
	if err != nil {
		tb.Fatal(err)
	}

	paths, err := filepath.Glob(filepath.Join(root, "config", "samples", "*.yaml"))
	if err != nil || len(paths) == 0 {
		tb.Fatal("config/samples has no manifests", err)
	}

	samples := map[string][]*unstructured.Unstructured{}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			tb.Fatal(err)
		}
		samples[filepath.Base(path)] = Decode(tb, content)
	}
	return samples
}

// shown matches a complete manifest in Markdown. Fragments have no apiVersion and do not match.
var shown = regexp.MustCompile("(?ms)^```yaml\n(apiVersion: .*?)^```$")

// Pages returns the objects of the manifests in the README and docs, keyed by file name.
func Pages(tb testing.TB) map[string][]*unstructured.Unstructured {
	tb.Helper()
	root, err := repository()
	if err != nil {
		tb.Fatal(err)
	}
	paths, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	if err != nil {
		tb.Fatal(err)
	}

	nested, err := filepath.Glob(filepath.Join(root, "docs", "*", "*.md"))
	if err != nil {
		tb.Fatal(err)
	}
	paths = append(append(paths, nested...), filepath.Join(root, "README.md"))
	pages := map[string][]*unstructured.Unstructured{}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			tb.Fatal(err)
		}
		for _, manifest := range shown.FindAllSubmatch(content, -1) {
			pages[filepath.Base(path)] = append(pages[filepath.Base(path)], Decode(tb, manifest[1])...)
		}
	}

	if len(pages) == 0 {
		tb.Fatal("no page shows a manifest")
	}
	return pages
}

// Decode reads a YAML stream of Kubernetes objects.
func Decode(tb testing.TB, manifests []byte) []*unstructured.Unstructured {
	tb.Helper()
	var objects []*unstructured.Unstructured
	decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(manifests), 4096)
	for {
		object := &unstructured.Unstructured{}
		err := decoder.Decode(&object.Object)
		if errors.Is(err, io.EOF) {
			return objects
		}
		if err != nil {
			tb.Fatalf("not a Kubernetes object: %v in\n%s", err, strings.TrimSpace(string(manifests)))
		}
		if len(object.Object) > 0 {
			objects = append(objects, object)
		}
	}
}

// CRDs returns the file names in config/crd.
func CRDs(tb testing.TB) []string {
	tb.Helper()
	root, err := repository()
	if err != nil {
		tb.Fatal(err)
	}
	paths, err := filepath.Glob(filepath.Join(root, "config", "crd", "*.yaml"))
	if err != nil || len(paths) == 0 {
		tb.Fatal("config/crd has no files", err)
	}
	names := make([]string, 0, len(paths))
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	return names
}

// readConfig returns the contents of config/<folder>/<file>.
func readConfig(tb testing.TB, folder, file string) []byte {
	tb.Helper()
	root, err := repository()
	if err != nil {
		tb.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(root, "config", folder, file))
	if err != nil {
		tb.Fatal(err)
	}
	return content
}

// CRD returns the decoded file from config/crd and its size in bytes as compact JSON, which kubectl apply stores.
func CRD(tb testing.TB, file string) (crd *unstructured.Unstructured, size int) {
	tb.Helper()
	crd = Decode(tb, readConfig(tb, "crd", file))[0]
	content, err := crd.MarshalJSON()
	if err != nil {
		tb.Fatal(err)
	}
	return crd, len(content)
}

// WildcardUser returns a client that a Role allows everything in the fixture's namespace.
func (f *Fixture) WildcardUser() client.Client {
	f.Helper()
	anything := []string{"*"}
	role := &rbacv1.Role{Rules: []rbacv1.PolicyRule{{APIGroups: anything, Resources: anything, Verbs: anything}}}
	role.Namespace = f.Namespace
	user, err := client.New(f.Env.UserWithRole(f.TB, role), client.Options{})
	f.Must(err)
	return user
}
