package agent

import (
	"context"
	"io"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const secretsFile = "secrets.json"

func storeIdentities(ctx context.Context, draft *repository.Draft, item repository.Item) (*repository.Item, error) {
	digest, err := draft.PutBytes(ctx, item.Path(draft.Run, secretsFile), item.Settings)
	item.Settings, item.Files = nil, map[string]repository.Digest{secretsFile: digest}
	item.Bytes, item.Weight = digest.Size, item.Entries
	return &item, err
}

func (a *agent) readIdentities(ctx context.Context, name task.Item) (content []byte, _ error) {
	item, err := a.repo.Record(ctx, name)
	if err != nil {
		return nil, err
	}
	err = failure.Retry(ctx, func() error { // not through the scratch directory, which is on the Node's disk
		file, err := a.repo.Open(ctx, item.Path(item.Run, secretsFile), item.Files[secretsFile])
		if err == nil {
			defer file.Close()
			content, err = io.ReadAll(file)
		}
		return err
	})
	return content, err
}

func (a *agent) reportIdentities(ctx context.Context, name task.Item) error {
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
