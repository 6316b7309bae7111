//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// reportGarage prints the result tables and returns an error if any check failed.
func reportGarage(out io.Writer, report ledger.Report, changes []*garageChange) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "\nCHANGE\tNODE\tID\tVERSION\tPOD BEFORE\tPOD AFTER\tPARTITIONS BEFORE\tPARTITIONS AFTER\n")
	var problems []string
	for _, a := range changes {
		a.rows(table)
		problems = append(problems, a.check()...)
	}
	fmt.Fprintln(table)
	if err := errors.Join(table.Flush(), ledger.WriteTable(out, report)); err != nil {
		return err
	}
	return asError(append(problems, checkReport(report, len(changes), minimumWrites)...))
}

// rows prints one line per node.
func (a *garageChange) rows(table io.Writer) {
	for _, name := range slices.Sorted(maps.Keys(a.after)) {
		before := a.before[name]
		after := a.after[name]
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", a.name, name, brief(after.Status.NodeID), version(after),
			pod(before), pod(after), partitions(before), partitions(after))
	}
}

// check returns the failed checks.
func (a *garageChange) check() (problems []string) {
	for _, name := range slices.Sorted(maps.Keys(a.after)) {
		after := a.after[name]
		if before, there := a.before[name]; there {
			problems = append(problems, a.changed(name, before.Status, after.Status)...)
		}
		if ptr.Deref(after.Status.Partitions, 0) == 0 {
			problems = append(problems, fmt.Sprintf("%s: %s stores no partitions", a.name, name))
		}
	}

	if a.joins != "" && !hasMemberOn(a.after, a.joins) {
		problems = append(problems, fmt.Sprintf("%s: %s has no member", a.name, a.joins))
	}
	if a.leaves != "" && hasMemberOn(a.after, a.leaves) {
		problems = append(problems, fmt.Sprintf("%s: %s still has a member", a.name, a.leaves))
	}
	if len(a.after) != a.wantedNodes() {
		problems = append(problems, fmt.Sprintf("%s: %d nodes became %d", a.name, len(a.before), len(a.after)))
	}
	return problems
}

func hasMemberOn(members garageNodes, kubernetesNode string) bool {
	for _, member := range members {
		if member.Spec.KubernetesNodeName == kubernetesNode {
			return true
		}
	}
	return false
}

// changed returns the unexpected differences in a node's status.
func (a *garageChange) changed(name string, before, after v1beta1.GarageNodeStatus) (problems []string) {
	if before.NodeID != after.NodeID {
		problems = append(problems, fmt.Sprintf("%s: %s changed its node ID", a.name, name))
	}
	switch restarted := before.ObservedPodUID != after.ObservedPodUID; {
	case a.restarted && !restarted:
		problems = append(problems, fmt.Sprintf("%s: %s was not restarted", a.name, name))
	case restarted && !a.restarted:
		problems = append(problems, fmt.Sprintf("%s: %s was restarted unexpectedly", a.name, name))
	}
	return problems
}

// pod returns the abbreviated UID of the node's Pod.
func pod(node v1beta1.GarageNode) string {
	return cmp.Or(brief(string(node.Status.ObservedPodUID)), "-")
}

// partitions returns how many of the 256 partitions the node stores.
func partitions(node v1beta1.GarageNode) string {
	if node.Status.Partitions == nil {
		return "-"
	}
	return fmt.Sprint(*node.Status.Partitions)
}

// version returns the node's version number, or "-" if it reports none, as the prebuilt Garage does.
func version(node v1beta1.GarageNode) string {
	found, known := adminapi.ParseVersion(node.Status.Version).Get()
	if !known {
		return "-"
	}
	return found.String()
}
