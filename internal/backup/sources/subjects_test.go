package sources

import (
	"os"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// Users build their own logins from this list.
func TestSecurityPolicyListsTheSubjectsOfAJob(t *testing.T) {
	page := string(must.Return(os.ReadFile("../../../SECURITY.md"))(t))

	for job, restored := range map[string][]task.Target{"Backup": nil, "Restore": {{As: "*", Overwrite: true}}} {
		want := "| " + job + " | `" + strings.Join(allowedSubjects("", restored), "`, `") + "` |"
		if !strings.Contains(page, want) {
			t.Errorf("SECURITY.md lacks this row:\n%s", want)
		}
	}
}
