// Package storecheck keeps a clustered nats-server from starting on a JetStream directory whose streams it would
// delete. It runs in an init container, because a PVC does not show what is on its volume. It also gives
// each disk an ID, binds the Pod to that disk, compares a copy with what the server had stored, and moves the accounts
// of the Helm chart and the files of a repair. On request, it advances a deadlocked stream.
//
// nats-server stores the meta group under the name of the system account. If that directory is missing, it founds an
// empty group, and deletes each stream that it loads as an orphan.
package storecheck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

const (
	// Command is the first argument of the controller's program that runs Check, and the name of the init container.
	Command = "check-store"
	// DefaultAccount is the system account of a server that is configured with none.
	DefaultAccount = "$SYS"
)

// A RefusalError describes the server that wrote a volume.
type RefusalError struct {
	// SystemAccount is empty for a standalone server.
	SystemAccount string
}

// IsStandalone reports whether a standalone server wrote the volume.
func (e *RefusalError) IsStandalone() bool { return e.SystemAccount == "" }

// Error implements error. It ends with the record that ParseReport reads.
func (e *RefusalError) Error() string {
	text := "the volume has another system account; restore it"
	if e.IsStandalone() {
		text = "the volume has the streams of a standalone server; restore spec.replicas"
	}
	return text + " or bind another volume [store-account=" + e.SystemAccount + "]"
}

// Check returns an error unless a server can start with the configuration file. It then carries out the Request next
// to that file, if there is one. root is the root directory of the container.
func Check(ctx context.Context, root, configFile string) error {
	text, err := os.ReadFile(filepath.Join(root, configFile))
	if err != nil {
		return fmt.Errorf("reading the configuration: %w", err)
	}

	var config struct {
		SystemAccount string    `json:"system_account"`
		PIDFile       string    `json:"pid_file"`
		Cluster       *struct{} `json:"cluster"`
		JetStream     struct {
			StoreDir string `json:"store_dir"`
		} `json:"jetstream"`
		Resolver struct {
			Dir string `json:"dir"`
		} `json:"resolver"`
	}

	if err := json.Unmarshal(natsconf.JSON(text), &config); err != nil {
		slog.WarnContext(ctx, "The volume is not checked, because the configuration was edited")
		return nil //nolint:nilerr // nats-server also reads files that are not JSON
	}
	if config.JetStream.StoreDir == "" {
		return nil
	}

	dir := filepath.Join(root, config.JetStream.StoreDir)
	system := cmp.Or(config.SystemAccount, DefaultAccount)
	check := func(store string) error { return checkStore(ctx, store, system) }
	if config.Cluster == nil { // a standalone server deletes no stream
		check = func(string) error { return nil }
	}

	if err := adoptAccounts(ctx, dir, check); err != nil {
		return err
	}

	store := filepath.Join(dir, "jetstream")
	if err := checkNotMoved(os.DirFS(store)); err != nil {
		return err
	}
	if err := check(store); err != nil {
		return err
	}

	leftBehind := filepath.Join(store, system) // by every server
	if config.Cluster == nil {
		leftBehind = dir
	}
	_, err = os.Stat(leftBehind)
	isUsed := !errors.Is(err, fs.ErrNotExist)

	var disk string
	if strings.HasPrefix(config.JetStream.StoreDir, VolumeDir) {
		disk = identifyDisk(ctx, filepath.Join(root, VolumeDir), isUsed)
	}

	configDir := filepath.Join(root, filepath.Dir(configFile))
	if err := checkNotRetired(filepath.Join(configDir, RetiredKey), disk); err != nil {
		return err
	}

	if config.Resolver.Dir != "" {
		err := copyResolver(ctx, filepath.Join(root, ChartResolverDir), filepath.Join(root, config.Resolver.Dir))
		if err != nil {
			return fmt.Errorf("copying the account JWTs of the Helm chart: %w", err)
		}
	}

	request, err := repair(ctx, filepath.Join(configDir, RequestKey), dir, system)
	if err != nil {
		return err
	}

	settings, _ := os.ReadFile(filepath.Join(root, KeyDir, KeyFile)) // it exists only with encryption
	streams := scrub.Store{Dir: store, Keys: scrub.ParseKeys(settings)}
	advanceAll(ctx, filepath.Join(configDir, AdvanceKey), streams, system)

	report := Report{DiskID: disk, Receipt: request.Receipt(), AsideBytes: sizeOf(filepath.Join(dir, AsideDir))}
	if disk != "" && isUsed {
		report.IsUsed = true
		report.Comparison = compareContents(ctx, filepath.Join(configDir, ContentsKey), streams)
	}

	if err := bindToDisk(root, config.PIDFile, config.JetStream.StoreDir, disk); err != nil {
		slog.WarnContext(ctx, "A restart of the container will not check the disk", "error", err)
	} else {
		report.IsBound = true
	}

	_ = os.WriteFile(filepath.Join(root, ReceiptFile), report.encode(), 0o600) // the controller reports a missing receipt
	return nil
}

// checkStore returns a *RefusalError if dir was written by a standalone server or under another system account.
func checkStore(ctx context.Context, dir, system string) error {
	_, err := os.Stat(filepath.Join(dir, system)) // a system account has no streams, so only Raft creates this
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission): // without runAsUser, the two images can have different users
		slog.WarnContext(ctx, "The volume is not checked, because it is unreadable. Set runAsUser in spec.podTemplate")
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("reading the volume: %w", err)
	}

	store := os.DirFS(dir)
	if groups, _ := fs.Glob(store, "*/_js_"); len(groups) > 0 { // the patterns are valid
		return &RefusalError{SystemAccount: filepath.Dir(groups[0])}
	}
	if streams, _ := fs.Glob(store, "*/streams/*"); len(streams) > 0 {
		return &RefusalError{}
	}
	return nil
}
