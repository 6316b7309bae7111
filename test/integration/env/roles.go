package env

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// A Release is an installation of a chart, as one of its controllers sees it.
type Release struct {
	// Chart is a directory in charts. Controller is "cluster", "auth" or "jetstream", and empty in the other charts.
	Chart, Controller string
	// Namespace is the release's namespace. It defaults to "default".
	Namespace string
	// Watched is the chart value watchNamespaces.
	Watched []string
	// Values are further values, in the syntax of helm --set.
	Values string
}

// Charts are rendered with these namespaces, so that one rendering serves every test.
const (
	renderedRelease = "release"
	renderedWatched = "watched"
)

// renderings has the output of Helm for each command line.
var renderings sync.Map

// Roles returns the Roles and ClusterRoles that the chart binds to the controller's ServiceAccount.
func (r Release) Roles(tb testing.TB) []client.Object {
	tb.Helper()
	var roles []client.Object
	for _, role := range r.renderRoles(tb) {
		var namespaces []string
		switch role.Namespace {
		case renderedRelease:
			namespaces = []string{cmp.Or(r.Namespace, metav1.NamespaceDefault)}
		case renderedWatched:
			namespaces = r.Watched
		default:
			roles = append(roles, &rbacv1.ClusterRole{Rules: role.Rules})
		}

		for _, namespace := range namespaces {
			roles = append(roles, &rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}, Rules: role.Rules})
		}
	}
	return roles
}

// renderRoles returns the controller's roles. A ClusterRole is returned as a Role without a namespace.
func (r Release) renderRoles(tb testing.TB) []rbacv1.Role {
	tb.Helper()
	byName := map[string]rbacv1.Role{}
	var bindings []rbacv1.RoleBinding
	for _, object := range Decode(tb, r.render(tb)) {
		var role rbacv1.Role
		var binding rbacv1.RoleBinding
		switch object.GetKind() {
		case "Role", "ClusterRole":
			must.Succeed(tb, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &role))
			byName[role.Name] = role
		case "RoleBinding", "ClusterRoleBinding":
			must.Succeed(tb, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &binding))
			bindings = append(bindings, binding)
		}
	}

	var roles []rbacv1.Role
	var accounts []string
	for _, binding := range bindings {
		account := binding.Subjects[0].Name
		if r.Controller == "" || strings.HasSuffix(account, r.Controller+"-controller") {
			roles = append(roles, byName[binding.RoleRef.Name])
			accounts = append(accounts, account)
		}
	}
	if accounts = slices.Compact(accounts); len(accounts) != 1 {
		tb.Fatalf("controller %q of %s matches the ServiceAccounts %v, want one", r.Controller, r.Chart, accounts)
	}
	return roles
}

func (r Release) render(tb testing.TB) []byte {
	tb.Helper()
	// Without policies, a chart leaves out the role that only a policy confines.
	values := []string{"crds.install=false", "policies.install=false", "auth.enabled=true"}
	for _, image := range []string{"controller", "agent", "cluster", "auth", "jetstream"} {
		values = append(values, image+".image.repository=unused")
	}
	if len(r.Watched) > 0 {
		values = append(values, "watchNamespaces={"+renderedWatched+"}")
	}

	chart := filepath.Join(must.Return(repository())(tb), "charts", r.Chart)
	args := []string{
		"template", "test", chart, "--namespace", renderedRelease, "--skip-schema-validation",
		"--set", strings.Join(values, ","), "--set", r.Values,
	}
	helm := sync.OnceValues(exec.Command(os.Getenv("HOLDFAST_HELM"), args...).CombinedOutput)
	rendering, _ := renderings.LoadOrStore(strings.Join(args, " "), helm)
	output, err := rendering.(func() ([]byte, error))()
	if err != nil {
		tb.Fatalf("rendering %s: %v\n%s", r.Chart, err, output)
	}
	return output
}

// ControllerUser returns a user with exactly the RBAC permissions of the controller's ServiceAccount.
func (e *Env) ControllerUser(tb testing.TB, r Release) *rest.Config {
	tb.Helper()
	return e.UserWithRole(tb, r.Roles(tb)...)
}

// ChartUser is ControllerUser for a release in the fixture's namespace that watches all namespaces.
func (f *Fixture) ChartUser(chart, controller string) *rest.Config {
	f.Helper()
	return f.Env.ControllerUser(f.TB, Release{Chart: chart, Controller: controller, Namespace: f.Namespace})
}
