package manager

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	authorization "k8s.io/client-go/kubernetes/typed/authorization/v1"
	"k8s.io/client-go/rest"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

// namespaceAccess tracks watched namespaces that the operator cannot access. Deleting a namespace also deletes its
// Role, and waiting for that namespace's cache would block all other namespaces.
type namespaceAccess struct {
	api    authorization.SelfSubjectAccessReviewInterface
	probe  schema.GroupResource
	denied []string
}

const (
	// accessPollInterval is how often denied namespaces are checked again.
	accessPollInterval = time.Minute
	// rbacPropagationTimeout allows a newly created Role to reach the API server's authorizer.
	rbacPropagationTimeout = 10 * time.Second
	// rbacPollInterval is how often access is checked during that time.
	rbacPollInterval = 500 * time.Millisecond
)

// dropDeniedNamespaces removes inaccessible namespaces from o.WatchNamespaces. It fails if none remain.
func (o *Options) dropDeniedNamespaces(cluster *rest.Config) (*namespaceAccess, error) {
	api, err := authorization.NewForConfig(cluster)
	if err != nil {
		return nil, fmt.Errorf("creating the access review client: %w", err)
	}

	ctx, stop := context.WithTimeout(context.Background(), reconcileTimeout)
	defer stop()
	a := &namespaceAccess{api: api.SelfSubjectAccessReviews(), probe: o.AccessProbe, denied: o.WatchNamespaces}

	var allowed []string
	var reviewErr error
	// It uses ctx instead of the poll's context, so that the last review may outlast the poll.
	reviewDenied := func(context.Context) (done bool, err error) {
		var stillDenied []string
		for _, namespace := range a.denied {
			canList, err := a.canList(ctx, namespace)
			if isUnavailable(err) {
				reviewErr = err
				return true, nil
			}
			if canList || err != nil { // after another error, let the cache sync decide
				allowed = append(allowed, namespace)
			} else {
				stillDenied = append(stillDenied, namespace)
			}
		}
		a.denied = stillDenied
		return len(a.denied) == 0, nil
	}

	// The poll fails only when its time is up, which leaves the denied namespaces in a.denied.
	_ = wait.PollUntilContextTimeout(ctx, rbacPollInterval, rbacPropagationTimeout, true /* immediate */, reviewDenied)
	switch {
	case reviewErr != nil:
		return nil, fmt.Errorf("checking RBAC permissions: %w", reviewErr)
	case len(a.denied) == 0:
		return a, nil
	case len(allowed) == 0:
		return nil, fmt.Errorf("the operator has RBAC permissions in none of its namespaces: %s",
			msgfmt.Names(a.denied))
	}

	slog.Error("Skipping namespaces that do not exist or where RBAC permissions are missing", "namespaces", a.denied)
	o.WatchNamespaces = allowed
	return a, nil
}

// canList reports whether the operator may list the probed resource.
func (a *namespaceAccess) canList(ctx context.Context, namespace string) (bool, error) {
	answer, err := a.api.Create(ctx, &authorizationv1.SelfSubjectAccessReview{
		Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &authorizationv1.ResourceAttributes{
			Namespace: namespace,
			Verb:      "list",
			Group:     a.probe.Group,
			Resource:  cmp.Or(a.probe.Resource, "configmaps"),
		}},
	}, metav1.CreateOptions{})
	if err != nil {
		return false, fmt.Errorf("checking RBAC permissions in namespace %s: %w", namespace, err)
	}
	return answer.Status.Allowed, nil
}

// Start returns an error when a skipped namespace becomes accessible. This restarts the process, which is necessary
// because caches are configured only at startup.
func (a *namespaceAccess) Start(ctx context.Context) error {
	for len(a.denied) > 0 {
		if sleep.For(ctx, accessPollInterval) != nil {
			return nil //nolint:nilerr // the context has ended
		}
		for _, namespace := range a.denied {
			if canList, err := a.canList(ctx, namespace); err == nil && canList {
				return fmt.Errorf("namespace %s is now accessible; restarting to watch it", namespace)
			}
		}
	}
	return nil
}

// NeedLeaderElection returns false, so that every replica checks its access.
func (a *namespaceAccess) NeedLeaderElection() bool { return false }
