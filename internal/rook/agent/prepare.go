package agent

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
)

const (
	prepareTimeout = 30 * time.Minute
	testBlockBytes = 1 << 20
)

// A PrepareRequest creates an OSD with the ID of a destroyed one on a blank disk.
type PrepareRequest struct {
	FSID string `json:"fsid"`
	OSD  int    `json:"osd"`
	// Disk is the ID of the new disk.
	Disk   string       `json:"disk"`
	Layout disks.Layout `json:"layout"`
	Class  string       `json:"class,omitempty"`
	// StaleUUIDs are the UUIDs that the OSD ID has had.
	StaleUUIDs []string `json:"staleUUIDs"`
}

// A Result is the outcome of a PrepareRequest. It has either a UUID and a BlockPath, or an Error.
type Result struct {
	UUID      string `json:"uuid,omitempty"`
	BlockPath string `json:"blockPath,omitempty"`
	Error     string `json:"error,omitempty"`
	// Faulty is true if the disk failed the write test.
	Faulty bool `json:"faulty,omitempty"`
	// SlotTaken is true if the OSD ID was already in use, so the attempt did not claim it.
	SlotTaken bool `json:"slotTaken,omitempty"`
}

var (
	errFaulty    = errors.New("the disk failed the write test")
	errSlotTaken = errors.New("not a destroyed OSD")
)

func (h host) prepareAndReport(ctx context.Context, request PrepareRequest) error {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	result, err := h.prepare(ctx, request)
	if err != nil {
		result = Result{Error: err.Error(), Faulty: errors.Is(err, errFaulty), SlotTaken: errors.Is(err, errSlotTaken)}
	}
	encoded, encodeErr := json.Marshal(result)
	writeErr := os.WriteFile(h.path(ResultFile), encoded, 0o644)
	return errors.Join(err, encodeErr, writeErr)
}

// prepare checks the request against the node and Ceph before it writes, because a Job can start long after the
// controller created it.
func (h host) prepare(ctx context.Context, request PrepareRequest) (Result, error) {
	if err := h.checkSlot(ctx, request); err != nil {
		return Result{}, err
	}

	disk, inventory, err := h.blankDisk(ctx, request.Disk)
	if err != nil {
		return Result{}, err
	}

	db, err := h.freeDB(ctx, request, inventory)
	if err != nil {
		return Result{}, err
	}
	if err := h.testDisk(ctx, disk); err != nil {
		return Result{}, err
	}

	// Starting the old Deployment after the destroy recreates the OSD's key, which makes the claim fail.
	keyErr := h.ceph().RemoveKey(ctx, request.OSD)
	configErr := h.writeConfig(request.FSID)
	if err := errors.Join(keyErr, configErr); err != nil {
		return Result{}, err
	}

	var result Result
	_, err = h.exec(ctx, nil, request.commandLine(disk, db)...)
	if err == nil {
		result, err = h.verify(ctx, request)
	}
	if err != nil {
		undoErr := h.undo(ctx, request)
		return Result{}, errors.Join(err, undoErr)
	}
	return result, nil
}

func (h host) blankDisk(ctx context.Context, id string) (disks.Disk, disks.Inventory, error) {
	inventory, err := h.scan(ctx)
	disk, _ := inventory.Disk(id)
	if err == nil && !disk.Blank {
		err = fmt.Errorf("disk %s is missing or no longer blank", id)
	}
	return disk, inventory, err
}

// test returns the zero Result if the disk passes, and an error if it could not be tested.
func (h host) test(ctx context.Context, id string) (Result, error) {
	disk, _, err := h.blankDisk(ctx, id)
	if err == nil {
		err = h.testDisk(ctx, disk)
	}
	if errors.Is(err, errFaulty) {
		return Result{Error: err.Error(), Faulty: true}, nil
	}
	return Result{}, err
}

// checkSlot returns errSlotTaken unless the ID is that of a destroyed OSD in the requested Ceph cluster.
func (h host) checkSlot(ctx context.Context, request PrepareRequest) error {
	osdMap, err := h.ceph().OSDMap(ctx)
	if err != nil {
		return err
	}
	if osdMap.FSID != request.FSID || !osdMap.Slots[request.OSD].Destroyed {
		return fmt.Errorf("%s is %w of cluster %s", ceph.Name(request.OSD), errSlotTaken, request.FSID)
	}
	return nil
}

func (r PrepareRequest) commandLine(disk disks.Disk, db string) []string {
	mode := "raw"
	if r.Layout.LVM {
		mode = "lvm"
	}

	argv := []string{cephVolume, mode, "prepare", "--bluestore", "--osd-id", strconv.Itoa(r.OSD), "--data", disk.Path()}
	if db != "" {
		argv = append(argv, "--block.db", db)
	}
	if r.Layout.Encrypted {
		argv = append(argv, "--dmcrypt")
	}
	if r.Class != "" {
		argv = append(argv, "--crush-device-class", r.Class)
	}
	return argv
}

// freeDB checks that the DB volume still belongs to the OSD, closes it and returns its name. With the old dm-crypt
// mapping open, ceph-volume would write through it and create an OSD that cannot be unlocked after a reboot.
func (h host) freeDB(ctx context.Context, request PrepareRequest, inventory disks.Inventory) (string, error) {
	if !request.Layout.HasDB() {
		return "", nil
	}

	db, _ := inventory.Volume(request.Layout.DB)
	if !db.IsDBOf(request.FSID, request.OSD) {
		return "", fmt.Errorf("DB volume %s is missing or does not belong to this OSD", request.Layout.DB)
	}
	if err := h.release(ctx, ReleaseRequest{OSDUUIDs: request.StaleUUIDs, DB: db.UUID}); err != nil {
		return "", err
	}

	all, err := h.mappings(ctx)
	if err == nil && !slices.ContainsFunc(all, func(m mapping) bool { return m.isVolume(db.UUID) && !m.open }) {
		return "", fmt.Errorf("DB volume %s is inactive or in use", db.Name)
	}
	return db.Name, err
}

// testDisk writes and reads the start, middle and end of a blank disk, and leaves zeros there.
func (h host) testDisk(ctx context.Context, disk disks.Disk) error {
	lock, err := h.lock(disk.Path())
	if err != nil {
		return err
	}
	defer lock.Close()

	random := make([]byte, testBlockBytes)
	_, _ = rand.Read(random) // never fails
	last := disk.Bytes/testBlockBytes - 1
	for _, block := range []int64{0, last / 2, last} {
		for _, pattern := range [][]byte{random, make([]byte, testBlockBytes)} {
			if err := h.testBlock(ctx, disk.Path(), strconv.FormatInt(block, 10), pattern); err != nil {
				return fmt.Errorf("%w: %w", errFaulty, err)
			}
		}
	}
	return nil
}

// testBlock writes the pattern at an offset in MiB, and reads it back.
func (h host) testBlock(ctx context.Context, path, block string, pattern []byte) error {
	_, err := h.exec(ctx, pattern, "dd", "of="+path, "seek="+block, "bs=1M", "count=1", "iflag=fullblock",
		"oflag=direct", "conv=fsync,nocreat,notrunc", "status=none")
	if err != nil {
		return err
	}

	read, err := h.exec(ctx, nil, "dd", "if="+path, "skip="+block, "bs=1M", "count=1", "iflag=direct", "status=none")
	if err != nil {
		return err
	}
	if !bytes.Equal(read, pattern) {
		return fmt.Errorf("the data at %s MiB differs from what was written", block)
	}
	return nil
}

// readClaim returns the UUID that has claimed the OSD ID and a new inventory. It fails unless the OSD is on the
// requested disk and has never started.
func (h host) readClaim(ctx context.Context, request PrepareRequest) (string, disks.Inventory, error) {
	osdMap, err := h.ceph().OSDMap(ctx)
	if err != nil {
		return "", disks.Inventory{}, err
	}

	inventory, err := h.scan(ctx)
	if err != nil {
		return "", disks.Inventory{}, err
	}

	slot := osdMap.Slots[request.OSD]
	disk, _ := inventory.Disk(request.Disk)
	if !slot.New || slot.Destroyed || !slices.Equal(disk.OSDs, []string{slot.UUID}) {
		return "", disks.Inventory{}, errNotCreated
	}
	return slot.UUID, inventory, nil
}

var errNotCreated = errors.New("ceph-volume did not create the OSD on the disk")

// verify checks the new OSD. The exit code of ceph-volume is not enough: it is zero for a skipped disk, and after some
// cryptsetup errors.
func (h host) verify(ctx context.Context, request PrepareRequest) (Result, error) {
	uuid, inventory, err := h.readClaim(ctx, request)
	if err != nil {
		return Result{}, err
	}
	if !request.Layout.LVM {
		disk, _ := inventory.DiskOf(uuid)
		return Result{UUID: uuid, BlockPath: disk.Path()}, nil
	}

	data, _ := inventory.VolumeOf(uuid, disks.RoleData)
	if db, _ := inventory.VolumeOf(uuid, disks.RoleDB); db.UUID != request.Layout.DB {
		return Result{}, errors.New("ceph-volume did not reuse the DB volume")
	}
	if request.Layout.Encrypted {
		err = h.verifyKey(ctx, uuid, inventory.Volumes)
	}
	return Result{UUID: uuid, BlockPath: "/dev/" + data.Name}, err
}

func (h host) verifyKey(ctx context.Context, uuid string, volumes []disks.Volume) error {
	key, err := h.ceph().LUKSKey(ctx, uuid)
	if err != nil {
		return err
	}

	for _, volume := range volumes {
		if volume.OSDUUID != uuid {
			continue
		}
		_, err := h.exec(ctx, bytes.TrimSpace(key),
			"cryptsetup", "open", "--test-passphrase", "--key-file", "-", "/dev/"+volume.Name)
		if err != nil {
			return fmt.Errorf("the OSD's key does not unlock %s: %w", volume.Name, err)
		}
	}
	return nil
}

// undo makes the new disk blank again, but only if it holds nothing except the unfinished OSD.
func (h host) undo(ctx context.Context, request PrepareRequest) error {
	uuid, inventory, err := h.readClaim(ctx, request)
	if errors.Is(err, errNotCreated) {
		return nil
	}
	if err != nil {
		return err
	}

	disk, _ := inventory.DiskOf(uuid)
	if request.Layout.LVM {
		err := h.release(ctx, ReleaseRequest{OSDUUIDs: []string{uuid}, DB: request.Layout.DB, Deactivate: true})
		if err != nil {
			return err
		}
	}
	return h.erase(ctx, disk)
}
