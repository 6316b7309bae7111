// Package recordformat versions the records that the operators keep with a member's data, on its PVC or Node.
//
// The JSON record of each member has a field "format", which also applies to the recorded annotations beside it,
// except for those that name the owner. An operator that finds a newer format, after its own downgrade or a restore,
// must not overwrite any of them.
package recordformat

import (
	"encoding/json"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Current is the format that this version writes. Raise it if an older operator would endanger data by misreading a
// record, or by dropping the fields that it does not know.
const Current = 1

// Gate waits for an operator that can read the records which a newer one has kept with the data.
var Gate = wait.Gate{Name: "RecordFormatSupported", Reason: "NewerRecordFormat"}

// Of returns the format of a JSON record, whatever its other fields are. It returns 0 if the record states none.
func Of(record string) int {
	var header struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal([]byte(record), &header); err != nil {
		return 0
	}
	return header.Format
}

// IsNewer reports whether a JSON record has a format that this version cannot read.
func IsNewer(record string) bool { return Of(record) > Current }

// Check blocks if a JSON record has a newer format. subject names what the record belongs to, such as "PVC data-0".
func Check(subject, record string) wait.Wait {
	if !IsNewer(record) {
		return wait.Wait{}
	}
	return Gate.Closedf("The records of %s have format %d, and this operator supports only format %d",
		subject, Of(record), Current).With(
		wait.Do("Upgrade the operator to the version that last ran this cluster, or a later one"))
}
