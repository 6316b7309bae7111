package backups

import (
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

// OutOfReach returns what an edit means for the runs that a schedule has, or "" if a restore still finds them.
func OutOfReach(live, edited *v1alpha1.HoldfastBackupSchedule) string {
	runs := live.Status.Runs
	if len(runs) == 0 || live.Spec.Destination.HasSameRuns(edited.Spec.Destination) {
		return ""
	}
	return fmt.Sprintf("the change of spec.destination puts the earlier runs, up to %s, out of reach: a restore from "+
		"this schedule will not find them, and retention will not delete them. Keep the Secrets that they need, and back "+
		"up after the change. \"kubectl holdfast backups -n %s\" then shows how to restore them",
		runs[len(runs)-1].Name, live.Namespace)
}

// printPrevious writes the manifest that reaches the runs at a schedule's previous destination.
func (l Listing) printPrevious(p *view.Printer) {
	if l.Previous.Path == "" {
		return
	}
	manifest, _ := yaml.Marshal(map[string]any{ // API types always have an encoding
		"apiVersion": v1alpha1.GroupVersion.String(), "kind": v1alpha1.KindRestore,
		"spec": map[string]any{"destination": l.Previous.Destination, "path": l.Previous.Path},
	})

	p.Heading("Runs at the previous destination")
	p.Line("  The newest is " + l.Previous.NewestRun.Name + ". The schedule neither restores nor deletes these runs.")
	p.Line("  To list or restore them, save this manifest, and pass it to the command backups or restore with -f:")
	p.Line("")
	for line := range strings.Lines(string(manifest)) {
		p.Line("    " + strings.TrimSuffix(line, "\n"))
	}
}
