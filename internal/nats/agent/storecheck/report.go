package storecheck

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// ReceiptFile is the termination message of the init container. Check writes its Report there.
const ReceiptFile = "/dev/termination-log"

// The records of a Report. A running Pod keeps its report, and its image, while the controller is upgraded.
const (
	UsedRecord     = "[used-disk]"
	BoundRecord    = "[bound]"
	CompleteRecord = "[complete]"
	PartialRecord  = "[partial]"
	RetiredRecord  = "[retired-disk]"

	diskPrefix = "disk="
)

// refusalRecord matches the end of RefusalError.Error.
var refusalRecord = regexp.MustCompile(`\[store-account=(\S{0,128})\]`)

// A Report is what the init container has found on a volume. It is zero until the container has exited.
type Report struct {
	// Refusal is set if the server must not start, because it would delete the streams on the volume.
	Refusal *RefusalError
	// IsRetired is true if the server must not start, because it has run on another disk since it used this one.
	IsRetired bool

	// IsAccepted is true if the server starts. The fields below are set only then.
	IsAccepted bool
	// DiskID is empty if the disk cannot have an ID.
	DiskID string
	// IsUsed is true if a server has run on the disk before.
	IsUsed bool
	// IsBound is true if the Pod's server cannot start on another disk, even after a restart of its container.
	IsBound bool
	// Comparison is CompleteRecord if the disk has the expected Contents, PartialRecord if it lacks some, or empty.
	Comparison string
	// Receipt is the Request.Receipt of the repair that was carried out, and AsideBytes is the size of AsideDir.
	Receipt    string
	AsideBytes int64
}

// encode returns the termination message for an accepted volume.
func (r Report) encode() []byte {
	message := fmt.Appendln(nil, r.AsideBytes, r.Receipt, diskPrefix+r.DiskID)
	if r.IsUsed {
		message = fmt.Appendln(message, UsedRecord+r.Comparison)
	}
	if r.IsBound {
		message = fmt.Appendln(message, BoundRecord)
	}
	return message
}

// ParseReport reads the termination message of the init container, and ignores the words that it does not know. After
// a failure, that message is the end of the container's output.
func ParseReport(exitCode int32, message string) Report {
	if exitCode != 0 {
		report := Report{IsRetired: strings.Contains(message, RetiredRecord)}
		if found := refusalRecord.FindStringSubmatch(message); found != nil {
			report.Refusal = &RefusalError{SystemAccount: found[1]}
		}
		return report
	}

	report := Report{IsAccepted: true}
	for i, word := range strings.Fields(strings.ReplaceAll(message, "][", "] [")) {
		id, isDisk := strings.CutPrefix(word, diskPrefix)
		switch {
		case isDisk && validID.MatchString(id):
			report.DiskID = id
		case word == UsedRecord:
			report.IsUsed = true
		case word == BoundRecord:
			report.IsBound = true
		case word == CompleteRecord || word == PartialRecord:
			report.Comparison = word
		case i == 0:
			report.AsideBytes, _ = strconv.ParseInt(word, 10, 64) // anything else counts as no files
		case i == 1:
			report.Receipt = word
		}
	}
	return report
}
