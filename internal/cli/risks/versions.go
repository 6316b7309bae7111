package risks

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// A Server is what Holdfast knows about the versions of nats-server or Garage.
type Server struct {
	name string
	// tested is the newest tested minor version, and beyond says what changes with a newer one.
	tested *version.Version
	beyond string
	// defects are the known security defects.
	defects []defect
}

type defect struct {
	fixedIn *version.Version
	effect  string
}

// The servers that Holdfast runs. Keep them in step with "Supported versions" in docs/install.md.
var (
	NATS = Server{
		name:   "nats-server",
		tested: version.MajorMinor(2, 15),
		beyond: "Settings and certificates that were reloaded need a restart. Scans report a damaged replica only as " +
			"Unverified, so repairs and removals cannot rely on them. A stream that a power cut leaves without a leader " +
			"needs a repair by hand.",
		defects: []defect{
			{
				fixedIn: version.MustParseGeneric("2.15.3"),
				effect:  "a user who may acknowledge messages can delete any stream of its account",
			},
			{
				fixedIn: version.MustParseGeneric("2.15.3"),
				effect:  "clients in the account of an auth callout can read the credentials of other clients",
			},
			{
				fixedIn: version.MustParseGeneric("2.15.4"),
				effect:  "a user who may subscribe only to foo.* can subscribe to foo.> and receive its messages",
			},
		},
	}
	Garage = Server{
		name:   "Garage",
		tested: version.MajorMinor(2, 6),
		beyond: "No feature is turned off, but drains, rollouts and verification can stop if Garage has changed its " +
			"Admin API, its workers or its files. A node cannot return to an earlier minor version.",
	}
)

// Untested returns sentences about a minor version that is newer than any tested one. It returns "" for any other
// version, and for text that it cannot parse.
func (s Server) Untested(text string) string {
	parsed, err := version.ParseGeneric(text)
	if err != nil {
		return ""
	}
	minor := version.MajorMinor(parsed.Major(), parsed.Minor())
	if !minor.GreaterThan(s.tested) {
		return ""
	}
	return fmt.Sprintf("%s %s is newer than %s, the last version that Holdfast is tested with. %s",
		s.name, minor, s.tested, s.beyond)
}

// SecurityDefects returns a sentence for each known security defect of a version. A suffix such as -alpine is ignored.
func (s Server) SecurityDefects(text string) (sentences []string) {
	parsed, err := version.ParseGeneric(text)
	if err != nil {
		return nil
	}
	for _, d := range s.defects {
		if parsed.LessThan(d.fixedIn) {
			sentences = append(sentences, fmt.Sprintf("Before %s %s, %s.", s.name, d.fixedIn, d.effect))
		}
	}
	return sentences
}

// OfGarageVersion returns why to upgrade from a version of Garage. It returns nil if it cannot parse the text.
func OfGarageVersion(text string) []string {
	if parsed, known := adminapi.ParseVersion(text).Get(); !known || parsed.KeepsOverwrittenObjects() {
		return nil
	}
	return []string{"Garage before 2.6 can delete an object whose overwrite fails."}
}

// UpgradeGarage is the remedy for what OfGarageVersion returns.
const UpgradeGarage = "To upgrade, set spec.image to Garage 2.6.0 or later."
