package kube

import (
	"slices"
	"testing"
)

func TestSharedOptionsSkipUnknownFlags(t *testing.T) {
	args := []string{"--newer", "--other=1", "--leader-elect", "--owner-id", "east", "--watch-namespaces=a,b"}

	got := sharedOptions(args)

	if got.OwnerID != "east" {
		t.Errorf("OwnerID = %q, want east", got.OwnerID)
	}
	if !slices.Equal(got.WatchNamespaces, []string{"a", "b"}) {
		t.Errorf("WatchNamespaces = %q, want a and b", got.WatchNamespaces)
	}
}
