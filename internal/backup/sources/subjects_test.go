package sources

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

// Users build their own logins from this list.
func TestSecurityPolicyListsTheSubjectsOfAJob(t *testing.T) {
	page := string(must.Return(os.ReadFile("../../../SECURITY.md"))(t))

	for job, restored := range map[string][]task.Target{
		"Backup":                       nil,
		"Restore":                      {{As: "*", Overwrite: true}},
		"Restore of key-value entries": {{As: "*", OnlyMissing: true}},
	} {
		want := "| " + job + " | `" + strings.Join(allowedSubjects("", restored), "`, `") + "` |"
		if !strings.Contains(page, want) {
			t.Errorf("SECURITY.md lacks this row:\n%s", want)
		}
	}
}

// nats-server before 2.15.4 refuses a longer login by default.
func TestLoginOfARestoreFitsInFourKiB(t *testing.T) {
	const (
		limit = 4096
		// The client's own fields, and the claims that the auth controller adds.
		otherFields = 700
	)
	account := testjwt.NewOperator("main").Account("shop", nil)

	for _, domain := range []string{"", "hub"} {
		var restored []task.Target
		for i := range 40 {
			restored = append(restored, task.Target{As: fmt.Sprint("ORDERS-", i), Overwrite: true})
			permissions := jwt.Permissions{Pub: jwt.Permission{Allow: allowedSubjects(domain, restored)}}
			token := must.Return(jwt.ParseDecoratedJWT(account.User("restore", permissions)))(t)
			if len(token)+otherFields > limit {
				t.Errorf("with %d streams in domain %q, the JWT has %d bytes", len(restored), domain, len(token))
			}
		}
	}
}
