// Package rookosd tests the OSD replacement controller on a real API server, under its shipped RBAC rules. Ceph, the
// agent and the kubelet are fakes; test/e2e/rook and test/e2e/rooklvm use the real ones.
package rookosd
