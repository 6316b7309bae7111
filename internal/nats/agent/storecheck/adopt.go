package storecheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// stagingDir collects the accounts while adoptAccounts moves them, so that it can resume after a crash.
const stagingDir = "jetstream.adopting"

// adoptAccounts checks the accounts that are in storeDir itself, and moves them to its subdirectory "jetstream" if that
// is empty. A volume of the NATS Helm chart has them there, because the chart's store_dir is the root of the volume.
// It changes nothing on a volume that it refuses.
//
// nats-server would move them too, but only once, and only the accounts that it knows at that time.
func adoptAccounts(ctx context.Context, storeDir string, check func(store string) error) error {
	target := filepath.Join(storeDir, "jetstream")
	staging := filepath.Join(storeDir, stagingDir)
	present, _ := os.ReadDir(target) // the move fails if it is unreadable and not empty
	accounts := accountsIn(os.DirFS(storeDir))
	_, err := os.Stat(staging)
	isResuming := err == nil
	isInUse := len(present) > 0 && !isAccount(os.DirFS(storeDir), "jetstream")
	if isInUse || (len(accounts) == 0 && !isResuming) {
		return nil
	}

	if !isResuming {
		if err := check(storeDir); err != nil {
			return err
		}
	}

	if err := moveAccounts(ctx, storeDir, accounts, staging, target); err != nil {
		return fmt.Errorf("moving the accounts of another installation: %w", err)
	}
	return nil
}

// isAccount reports whether dir is that of an account with streams. An account can have the name "jetstream".
func isAccount(store fs.FS, dir string) bool {
	streams, _ := fs.Glob(store, dir+"/streams/*/meta.inf") // the pattern is valid
	return len(streams) > 0
}

// checkNotMoved returns an error if a server with the chart's store_dir would miss accounts that have been moved.
func checkNotMoved(store fs.FS) error {
	nested, _ := fs.Sub(store, "jetstream") // the name is valid
	if len(accountsIn(store)) > 0 || len(accountsIn(nested)) == 0 {
		return nil
	}
	return errors.New("the volume no longer has the layout of the Helm chart; remove the annotation " +
		"cluster.nats.mikluko.io/predecessor from its PVC")
}

// accountsIn returns the directories that have streams or Raft groups.
func accountsIn(store fs.FS) []string {
	streams, _ := fs.Glob(store, "*/streams") // the patterns are valid
	groups, _ := fs.Glob(store, "*/_js_")
	return lists.Unique(lists.Map(append(streams, groups...), filepath.Dir))
}

func moveAccounts(ctx context.Context, storeDir string, accounts []string, staging, target string) error {
	slog.InfoContext(ctx, "Moving the accounts of another installation", "accounts", accounts, "to", target)
	if err := os.MkdirAll(staging, 0o750); err != nil {
		return err
	}
	for _, account := range accounts {
		if err := os.Rename(filepath.Join(storeDir, account), filepath.Join(staging, account)); err != nil {
			return err
		}
	}

	if err := os.Remove(target); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(staging, target)
}
