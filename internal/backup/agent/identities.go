package agent

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const secretsFile = "secrets.json"

// storeIdentities writes the Secrets to the run. A replaced seed counts as a loss until the earlier seed returns. A
// Secret that has disappeared does not, because a revocation has that effect.
func storeIdentities(ctx context.Context, draft *repository.Draft, item repository.Item) (*repository.Item, error) {
	var list struct {
		Items []struct {
			Metadata struct{ Name string }
			Data     struct{ Seed []byte }
		}
	}

	earlier, _ := draft.Earlier(item)
	base, err := draft.Base(ctx, earlier)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(item.Settings, &list); err != nil {
		return nil, err
	}

	item.Seeds = map[string][]string{}
	item.Weight = min(item.Entries, 1)
	maps.Copy(item.Seeds, base.Seeds)
	for _, secret := range list.Items {
		name := secret.Metadata.Name
		if secret.Data.Seed == nil || !strings.HasSuffix(name, "-identity") {
			continue
		}
		hash := fmt.Sprintf("%.8x", sha256.Sum256(secret.Data.Seed))
		if !slices.Contains(item.Seeds[name], hash) {
			item.Seeds[name] = append(item.Seeds[name], hash)
		}

		if predecessors := slices.Index(item.Seeds[name], hash); predecessors > 0 {
			item.Gaps += predecessors
			item.Replaced = append(item.Replaced, name)
		}
	}

	digest, err := draft.PutBytes(ctx, item.Path(draft.Run, secretsFile), item.Settings)
	item.Settings = nil
	item.Bytes = digest.Size
	item.Files = map[string]task.Digest{secretsFile: digest}
	return &item, err
}

func (a *agent) readIdentities(ctx context.Context, name task.Item) ([]byte, error) {
	item, err := a.repo.Record(ctx, name)
	if err != nil {
		return nil, err
	}
	var content bytes.Buffer
	err = failure.Retry(ctx, func() error { // not through the scratch directory, which is on the Node's disk
		content.Reset()
		return a.repo.Download(ctx, item.Path(item.Run, secretsFile), item.Files[secretsFile], &content)
	})
	return content.Bytes(), err
}

// reportIdentities seals a copy of the Secrets into the result. It ignores an unencrypted copy, which any writer of the
// destination could have forged.
func (a *agent) reportIdentities(ctx context.Context, name task.Item) error {
	if name.IsData() || a.ReportKey == nil || a.Destination.Password == "" {
		return nil
	}
	cipher, err := a.Cipher()
	if err != nil {
		return err
	}
	content, err := a.readIdentities(ctx, name)
	if err != nil {
		return err
	}
	a.result.Sealed = cipher.Seal(nil, nil, content, nil)
	return nil
}

// explain returns the problem of a copy: the doubt about it and, for identities, the Secrets that are affected.
func explain(c *repository.Copy, doubt string) string {
	if c.IsData() {
		return doubt
	}
	clauses := []string{c.Problem}
	if doubt != "" && len(c.Replaced) > 0 {
		clauses = append(clauses, "the seed was replaced in "+msgfmt.Names(c.Replaced))
	}
	clauses = append(clauses, doubt)
	clauses = slices.DeleteFunc(clauses, func(clause string) bool { return clause == "" })
	return strings.Join(clauses, "; ")
}
