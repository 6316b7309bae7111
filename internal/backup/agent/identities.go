package agent

import (
	"bytes"
	"cmp"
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

// storeIdentities counts a replaced seed as a loss until it returns. Fewer Secrets are none, as after a revocation.
func storeIdentities(ctx context.Context, draft *repository.Draft, item repository.Item) (*repository.Item, error) {
	var list struct {
		Items []struct {
			Metadata struct{ Name string }
			Data     struct{ Seed []byte }
		}
	}
	earlier, _ := draft.Earlier(item)
	base, err := draft.Base(ctx, earlier)
	if err := cmp.Or(err, json.Unmarshal(item.Settings, &list)); err != nil {
		return nil, err
	}
	item.Seeds, item.Weight = map[string][]string{}, min(item.Entries, 1)
	maps.Copy(item.Seeds, base.Seeds)
	for _, secret := range list.Items {
		if name := secret.Metadata.Name; secret.Data.Seed != nil && strings.HasSuffix(name, "-identity") {
			hash := fmt.Sprintf("%.8x", sha256.Sum256(secret.Data.Seed))
			if !slices.Contains(item.Seeds[name], hash) {
				item.Seeds[name] = append(item.Seeds[name], hash)
			}
			if predecessors := slices.Index(item.Seeds[name], hash); predecessors > 0 {
				item.Gaps, item.Replaced = item.Gaps+predecessors, append(item.Replaced, name)
			}
		}
	}
	digest, err := draft.PutBytes(ctx, item.Path(draft.Run, secretsFile), item.Settings)
	item.Settings, item.Bytes, item.Files = nil, digest.Size, map[string]task.Digest{secretsFile: digest}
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

// reportIdentities ignores those without encryption, which any writer of the destination could have forged.
func (a *agent) reportIdentities(ctx context.Context, name task.Item) error {
	if name.IsData() || a.ReportKey == nil || a.Destination.Password == "" {
		return nil
	}
	cipher, err := a.Cipher()
	if err != nil {
		return err
	}
	content, err := a.readIdentities(ctx, name)
	if err == nil {
		a.result.Sealed = cipher.Seal(nil, nil, content, nil)
	}
	return err
}

// explain adds to a doubt about identities which Secrets it concerns.
func explain(c *repository.Copy, doubt string) string {
	if c.IsData() {
		return doubt
	}
	clauses := []string{c.Problem}
	if doubt != "" && len(c.Replaced) > 0 {
		clauses = append(clauses, "the seed was replaced in "+msgfmt.Names(c.Replaced))
	}
	return strings.Join(slices.DeleteFunc(append(clauses, doubt), func(clause string) bool { return clause == "" }), "; ")
}
