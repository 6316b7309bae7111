// Package mistakes tests the promise that a mistake can be undone. It installs the manifests in its directory, writes
// data, and then makes one seeded mistake after another with kubectl: a deletion, or an edit. After each, it applies
// the earlier manifests once, and expects every resource to be Ready, the inventory to be the same, and every client
// to have exactly its earlier access.
//
// The same code runs on the simulated kubelet and on real ones. It reads the resources as a user does, and shares no
// code with the operators.
//
// HOLDFAST_SEED selects the mistakes, and HOLDFAST_MISTAKES their number. A mistake depends only on the seed and on its
// own number, which is the name of its subtest. To repeat one, select that subtest.
package mistakes
