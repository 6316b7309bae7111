// Package agent is the part of rook-osd-controller that runs in its Jobs. An init container copies the binary into a
// Pod with the cluster's own Ceph image, which provides ceph, ceph-volume, LVM and cryptsetup. The agent does not
// access the Kubernetes API.
package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

// Paths in the Pods.
const (
	// Dir is an emptyDir volume that receives the binary.
	Dir = "/holdfast"
	// Program runs the commands below.
	Program = Dir + "/agent"
	// Ceph is the same binary under a name that makes it a wrapper of the ceph CLI.
	Ceph = Dir + "/ceph"
	// ConfigDir holds the files keyring, mon_host and, optionally, config.
	ConfigDir = "/etc/holdfast"
	// ResultFile receives the Result of CommandPrepare. It is the container's termination message.
	ResultFile = Dir + "/result"
)

// The agent's commands. A request is one JSON argument.
const (
	// CommandInstall copies the binary to Dir.
	CommandInstall = "install"
	// CommandWait waits for SIGTERM, so that the controller can exec into the Pod.
	CommandWait = "wait"
	// CommandScan prints a disks.Inventory.
	CommandScan = "scan"
	// CommandRelease takes a ReleaseRequest.
	CommandRelease = "release"
	// CommandPrepare takes a PrepareRequest.
	CommandPrepare = "prepare"
	// CommandTest takes the ID of a blank disk, runs the write test and prints a Result.
	CommandTest = "test"
	// CommandKeepKey takes the UUID of an encrypted OSD, and copies its passphrase to ceph.KeptKey.
	CommandKeepKey = "keep-key"
	// CommandPing does nothing. It shows that the node is running.
	CommandPing = "ping"
	// CommandExamine takes a WipeRequest and prints disks.Findings. It only reads.
	CommandExamine = "examine"
	// CommandWipeUsed takes a WipeRequest, makes the disk blank and prints a Result.
	CommandWipeUsed = "wipe-used"
	// CommandWipe is for the user. It takes a device and the UUIDs of the OSDs on it, and makes the disk blank.
	CommandWipe = "wipe"
)

// maxErrorBytes limits the standard error that is quoted in an error, so that it fits in an event.
const maxErrorBytes = 400

// commandTimeout ends a command that takes only seconds unless a disk hangs.
const commandTimeout = 30 * time.Second

// Handles reports whether the command line, including the program name, is meant for Main.
func Handles(argv []string) bool {
	isInstall := len(argv) == 2 && argv[1] == CommandInstall
	return argv[0] == Program || argv[0] == Ceph || isInstall
}

// Main runs the command line, which includes the program name.
func Main(ctx context.Context, argv []string) error {
	if argv[0] == Ceph {
		return execCeph(argv[1:])
	}
	if len(argv) < 2 {
		return errors.New("missing command")
	}

	h := host{root: "/", exec: execute}
	request := []byte(argv[len(argv)-1])
	switch argv[1] {
	case CommandInstall:
		return install()
	case CommandWait:
		<-ctx.Done()
		return nil
	case CommandScan:
		return printJSON(h.scan(ctx))
	case CommandTest:
		return printJSON(h.test(ctx, string(request)))
	case CommandKeepKey:
		return h.keepKey(ctx, string(request))
	case CommandRelease:
		return handle(ctx, request, h.release)
	case CommandPrepare:
		return handle(ctx, request, h.prepareAndReport)
	case CommandPing:
		return nil
	case CommandExamine:
		return answer(ctx, request, h.examine)
	case CommandWipeUsed:
		return answer(ctx, request, h.wipeUsed)
	case CommandWipe:
		return h.wipe(ctx, argv[2:])
	}
	return fmt.Errorf("unknown command %q", argv[1])
}

func printJSON(value any, err error) error {
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(value)
}

func handle[T any](ctx context.Context, encoded []byte, handler func(context.Context, T) error) error {
	var request T
	if err := json.Unmarshal(encoded, &request); err != nil {
		return fmt.Errorf("parsing the request: %w", err)
	}
	return handler(ctx, request)
}

// answer is like handle, and prints the handler's result.
func answer[T, R any](ctx context.Context, encoded []byte, handler func(context.Context, T) (R, error)) error {
	return handle(ctx, encoded, func(ctx context.Context, request T) error { return printJSON(handler(ctx, request)) })
}

// CommandLine returns the command line that passes a request to the agent.
func CommandLine[T ReleaseRequest | PrepareRequest | WipeRequest](command string, request T) []string {
	encoded, _ := json.Marshal(request) // these types always encode
	return []string{Program, command, string(encoded)}
}

// install copies the running binary to Program, and links Ceph to it.
func install() error {
	self, err := os.Open("/proc/self/exe")
	if err != nil {
		return err
	}
	defer self.Close()

	target, err := os.OpenFile(Program, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}

	_, copyErr := io.Copy(target, self)
	closeErr := target.Close()
	unlinkErr := os.RemoveAll(Ceph)
	linkErr := os.Symlink(Program, Ceph)
	return errors.Join(copyErr, closeErr, unlinkErr, linkErr)
}

// A host gives access to a Kubernetes node's files and tools.
type host struct {
	root string
	exec func(ctx context.Context, stdin []byte, argv ...string) ([]byte, error)
}

func (h host) path(elements ...string) string {
	return filepath.Join(h.root, filepath.Join(elements...))
}

// run runs a command without input, for at most commandTimeout.
func (h host) run(ctx context.Context, argv ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	return h.exec(ctx, nil, argv...)
}

// execute runs a program and returns its standard output. It returns when ctx ends even if the process cannot be
// killed, which happens during I/O to a failing disk.
func execute(ctx context.Context, stdin []byte, argv ...string) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdin = bytes.NewReader(stdin)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr

	// The container cannot synchronize with the host's udev.
	cmd.Env = append(os.Environ(), "DM_DISABLE_UDEV=1")
	if argv[0] == cephVolume {
		log := &maskingWriter{to: os.Stderr}
		defer log.flush()
		cmd.Stderr = log
		cmd.Env = append(cmd.Env, "PATH="+Dir+":"+os.Getenv("PATH"), "CEPH_CONF="+configFile,
			"CEPH_VOLUME_SKIP_RESTORECON=1", "CEPH_VOLUME_ALLOW_LOOP_DEVICES=1")
	}

	done := make(chan error, 1)
	go func() { done <- cmd.Run() }()
	select {
	case <-ctx.Done():
		return nil, fmt.Errorf("%s: %w", argv[0], ctx.Err())
	case err := <-done:
		switch {
		case err == nil:
			return stdout.Bytes(), nil
		case argv[0] == cephVolume:
			// Its output can include the new OSD's keys, and masking them is only a best effort.
			return nil, fmt.Errorf("%s: %w; see the log of the Job", argv[0], err)
		}
		return nil, CommandError(argv[0], err, stderr.String())
	}
}

// keys matches a cephx key, and anything as long as the base64 form of a dm-crypt key.
var keys = regexp.MustCompile(`AQ[A-Za-z0-9+/]{36,}=*|[A-Za-z0-9+/]{128,}=*`)

// A maskingWriter copies complete lines without the keys in them.
type maskingWriter struct {
	to io.Writer
	// mu protects pending from a process that outlives its context.
	mu      sync.Mutex
	pending []byte
}

// Write implements io.Writer.
func (w *maskingWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = append(w.pending, p...)
	end := bytes.LastIndexByte(w.pending, '\n') + 1
	_, err := w.to.Write(keys.ReplaceAll(w.pending[:end], []byte(redact.Placeholder)))
	w.pending = w.pending[end:]
	return len(p), err
}

func (w *maskingWriter) flush() { _, _ = w.Write([]byte("\n")) }

// CommandError returns an error that ends with the last part of a failed program's standard error, on one line.
func CommandError(program string, err error, stderr string) error {
	text := strings.Join(strings.Fields(stderr), " ")
	text = strings.ToValidUTF8(text[max(0, len(text)-maxErrorBytes):], "")
	return fmt.Errorf("%s: %w: %s", filepath.Base(program), err, text)
}
