package kube

import (
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestOnlyRBACDenialsNameAPermission(t *testing.T) {
	forbidden := func(cause string) error {
		return apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New(cause))
	}
	const listing = `User "a \"b\"" cannot list resource "pods" in API group ""`

	for name, tc := range map[string]struct {
		err  error
		want string
	}{
		"no error":       {},
		"admission":      {err: forbidden("exceeded quota")},
		"all namespaces": {err: forbidden(listing + " at the cluster scope"), want: "list pods in all namespaces"},
		"wrapped": {
			err:  fmt.Errorf("dialing: %w", forbidden(listing+` in the namespace "a"`)),
			want: "list pods in namespace a",
		},
	} {
		if got := MissingPermission(tc.err); got != tc.want {
			t.Errorf("%s: permission = %q, want %q", name, got, tc.want)
		}
	}
}
