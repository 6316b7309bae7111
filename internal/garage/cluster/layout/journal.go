package layout

import (
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// maxRefused is the length limit of status.layoutChange.refused.
const maxRefused = 1024

// JournalToStatus converts a journal to status.layoutChange. A nil journal clears the field.
func JournalToStatus(journal *Journal) v1beta2.LayoutChange {
	if journal == nil {
		return v1beta2.LayoutChange{}
	}
	return v1beta2.LayoutChange{
		Version: int64(journal.Version),
		Hash:    journal.Hash,
		Refused: msgfmt.Truncate(journal.Refused, maxRefused),
	}
}

// JournalFromStatus reads the journal from status.layoutChange. It returns nil if no change is recorded.
func JournalFromStatus(stored v1beta2.LayoutChange) *Journal {
	if stored.Version == 0 {
		return nil
	}
	return &Journal{Version: uint64(stored.Version), Hash: stored.Hash, Refused: stored.Refused}
}
