package backups

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

func TestKeysArePrintedAsShellWords(t *testing.T) {
	for key, want := range map[string]string{
		"contracts/a,b.pdf": "contracts/a,b.pdf",
		" it's é $(x) ":     `' it'\''s é $(x) '`,
		"two  spaces":       `$'two\x20\x20spaces'`,
		"a\n\x1b[2J'\\":     `$'a\x0a\x1b[2J\x27\x5c'`,
		"fdp.\u202eexe":     `$'fdp.\xe2\x80\xaeexe'`,
	} {
		var out strings.Builder
		listing := v1alpha1.ObjectListing{Versions: []v1alpha1.ObjectVersion{{Key: key}}, ContinueAfter: key}

		Objects{ObjectListing: listing}.Print(view.New(&out))

		for _, part := range []string{"\n  " + want + "   ", "--after " + want + "\n"} {
			if !strings.Contains(out.String(), part) {
				t.Errorf("%q: output = %q, want it to contain %q", key, out.String(), part)
			}
		}
	}
}

// A flag that is ignored would restore more than the user has asked for.
func TestObjectFlagsThatCannotApplyAreRefused(t *testing.T) {
	bucket := []v1alpha1.GarageTarget{{}}
	for name, c := range map[string]struct {
		flags ObjectFlags
		spec  v1alpha1.HoldfastRestoreSpec
	}{
		"no bucket":    {flags: ObjectFlags{OnlyMissing: true}},
		"empty prefix": {flags: ObjectFlags{Prefixes: []string{""}}, spec: v1alpha1.HoldfastRestoreSpec{Garage: bucket}},
		"not UTF-8":    {flags: ObjectFlags{Keys: []string{"\xff"}}, spec: v1alpha1.HoldfastRestoreSpec{Garage: bucket}},
		"with a stream": {
			flags: ObjectFlags{OnlyMissing: true},
			spec:  v1alpha1.HoldfastRestoreSpec{Garage: bucket, NATS: []v1alpha1.NATSTarget{{}}},
		},
	} {
		if err := c.flags.Narrow(&c.spec); err == nil {
			t.Errorf("%s: err = nil, want an error", name)
		}
	}
}

func TestProgressLogNamesTheStepThatFailed(t *testing.T) {
	status := &v1alpha1.OperationStatus{
		Phase:   v1alpha1.PhasePruning,
		Failure: v1alpha1.Failure{Reason: v1alpha1.ReasonDestinationFailed, Message: "No route."},
	}
	var out strings.Builder
	var log ProgressLog

	for range 3 {
		log.Print(view.New(&out), status, time.Time{})
	}

	const want = "  00:00:00       Copying to the destination has failed: No route.\n" +
		"  00:00:00       Cleaning up after DestinationFailed\n"
	if out.String() != want {
		t.Errorf("output = %q, want %q", out.String(), want)
	}
}
