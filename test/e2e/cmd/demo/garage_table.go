package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// concludeGarage prints the table and says whether the changes were what they promise to be.
func concludeGarage(out io.Writer, report ledger.Report, acts []*storeAct) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "\nCHANGE\tNODE\tIDENTITY\tVERSION\tPOD BEFORE\tPOD AFTER\tPARTITIONS BEFORE\tPARTITIONS AFTER\n")
	var wrong []string
	for _, a := range acts {
		wrong = append(wrong, a.rows(table)...)
	}
	fmt.Fprintln(table)
	if err := errors.Join(table.Flush(), ledger.WriteTable(out, report)); err != nil {
		return err
	}
	if wrong = append(wrong, judge(report, len(acts), minimumWrites)...); len(wrong) > 0 {
		return errors.New(strings.Join(wrong, "; "))
	}
	return nil
}

// rows prints a line for each node, and says what is wrong.
func (a *storeAct) rows(table io.Writer) (wrong []string) {
	for _, name := range slices.Sorted(maps.Keys(a.after)) {
		before, there := a.before[name]
		after := a.after[name]
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", a.name, name, brief(after.Status.NodeID), version(after),
			pod(before), pod(after), partitions(before), partitions(after))
		if there {
			wrong = append(wrong, a.changed(name, before.Status, after.Status)...)
		}
		if ptr.Deref(after.Status.Partitions, 0) == 0 {
			wrong = append(wrong, fmt.Sprintf("%s: %s holds nothing", a.name, name))
		}
		if version(after) != a.version {
			wrong = append(wrong, fmt.Sprintf("%s: %s runs %s, want %s", a.name, name, version(after), a.version))
		}
	}
	if len(a.after) != len(a.before)+a.more {
		wrong = append(wrong, fmt.Sprintf("%s: %d nodes became %d", a.name, len(a.before), len(a.after)))
	}
	return wrong
}

// changed says what of a node is not as it is to be after the change.
func (a *storeAct) changed(name string, before, after v1beta1.GarageNodeStatus) (wrong []string) {
	if before.NodeID != after.NodeID {
		wrong = append(wrong, fmt.Sprintf("%s: %s is not who it was", a.name, name))
	}
	switch renewed := before.ObservedPodUID != after.ObservedPodUID; {
	case a.renewed && !renewed:
		wrong = append(wrong, fmt.Sprintf("%s: %s was not restarted", a.name, name))
	case renewed && !a.renewed:
		wrong = append(wrong, fmt.Sprintf("%s: %s is not in the Pod that it had", a.name, name))
	}
	return wrong
}

// pod is enough of the UID of a node's Pod to tell two apart.
func pod(node v1beta1.GarageNode) string {
	return cmp.Or(brief(string(node.Status.ObservedPodUID)), "-")
}

// partitions are how many of the store's 256 a node has a copy of.
func partitions(node v1beta1.GarageNode) string {
	if node.Status.Partitions == nil {
		return "-"
	}
	return fmt.Sprint(*node.Status.Partitions)
}

// version is Garage's, without what it was built of; empty where it is not known.
func version(node v1beta1.GarageNode) string {
	found, known := adminapi.ParseVersion(node.Status.Version).Get()
	if !known {
		return ""
	}
	return found.String()
}
