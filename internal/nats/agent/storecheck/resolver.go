package storecheck

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

// ChartResolverDir is where the init container mounts the Helm chart's PVC with the account JWTs during a takeover.
const ChartResolverDir = "/chart-resolver"

// copyResolver replaces the directory to with the account JWTs in from, if that exists. A server needs them before it
// loads its streams, when it cannot ask its peers yet.
//
// A file beside the directory records what was copied. The copy is repeated only if the source has changed, which means
// that the chart's server has run since. A restart therefore undoes no revocation or deletion.
func copyResolver(ctx context.Context, from, to string) error {
	entries, err := os.ReadDir(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	tokens := map[string][]byte{}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".jwt" {
			continue
		}
		tokens[entry.Name()], err = os.ReadFile(filepath.Join(from, entry.Name()))
		if err != nil {
			return err
		}
	}

	record := to + ".copied"
	source := digest.Of(tokens)
	if copied, _ := os.ReadFile(record); string(copied) == source { // without a record, copy
		return nil
	}

	slog.InfoContext(ctx, "Copying the account JWTs of the Helm chart", "accounts", len(tokens), "to", to)
	if err := errors.Join(os.RemoveAll(record), os.RemoveAll(to), os.Mkdir(to, 0o750)); err != nil {
		return err
	}
	for name, token := range tokens {
		if err := writeDurably(ctx, filepath.Join(to, name), token); err != nil {
			return err
		}
	}
	return writeDurably(ctx, record, []byte(source))
}

func writeDurably(_ context.Context, name string, content []byte) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_SYNC, 0o640)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Close())
}
