//go:build linux

package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/cluster/internal/layout"
)

// anonymousDevice is the udev entry of a device that is not in the node. All nodes see it in sysfs, and ceph-volume
// fails on a partition without an entry.
const anonymousDevice = "E:SUBSYSTEM=block\n"

// A Disk is a sparse, memory-backed loop device in one node. The kernel frees it once this process and the node have
// closed it.
type Disk struct {
	// Path is the device node, such as /dev/loop3.
	Path string

	node               layout.Node
	nodes              []layout.Node
	options            DiskOptions
	backing, loop      *os.File
	files, udevEntries []string
}

// DiskOptions describe a new disk.
type DiskOptions struct {
	// Bay names the disk's link in /dev/disk/by-path.
	Bay   string
	Bytes int64
	// Faulty makes every write fail.
	Faulty bool
	// Serial is the serial number in the node's udev database.
	Serial string
	// Partitions is the number of equal GPT partitions. They need sfdisk.
	Partitions int
}

// InsertDisk adds a blank disk to a node of a cluster with PrivateDevices.
func (c *Cluster) InsertDisk(node string, options DiskOptions) (*Disk, error) {
	if !c.state.PrivateDevices {
		return nil, errors.New("disks need a cluster with PrivateDevices")
	}
	n, err := c.state.Node(node)
	if err != nil {
		return nil, err
	}
	d, err := newDisk(options)
	if err != nil {
		return nil, fmt.Errorf("creating a loop device: %w", err)
	}
	d.node = n
	d.nodes = c.state.AllNodes()
	return d, d.PutBack()
}

// Partition returns the device node of a partition. The first has the number 1.
func (d *Disk) Partition(number int) string { return fmt.Sprint(d.Path, "p", number) }

// PutBack reverses Pull.
func (d *Disk) PutBack() error {
	link := "disk/by-path/" + d.options.Bay
	err := d.publish(d.Path, link)
	for number := 1; number <= d.options.Partitions; number++ {
		err = errors.Join(err, d.publish(d.Partition(number), fmt.Sprint(link, "-part", number)))
	}
	return err
}

// publish creates the files that udev would create in the node for a device.
func (d *Disk) publish(device, link string) error {
	var stat unix.Stat_t
	if err := unix.Stat(device, &stat); err != nil {
		return err
	}

	properties := "S:" + link + "\n"
	if d.options.Serial != "" {
		properties += "E:ID_SERIAL_SHORT=" + d.options.Serial + "\n"
	}

	entry := fmt.Sprintf("udev/data/b%d:%d", unix.Major(stat.Rdev), unix.Minor(stat.Rdev))
	for _, node := range d.nodes {
		if err := os.WriteFile(node.Dir(entry), []byte(anonymousDevice), 0o644); err != nil {
			return err
		}
	}

	udev := d.node.Dir(entry)
	d.udevEntries = append(d.udevEntries, udev)
	d.files = append(d.files, d.node.Dir(device), d.node.Dir("dev", link))
	return errors.Join(
		os.WriteFile(udev, []byte(properties), 0o644),
		os.Symlink("../../"+filepath.Base(device), d.node.Dir("dev", link)),
		unix.Mknod(d.node.Dir(device), unix.S_IFBLK|0o660, int(stat.Rdev)),
	)
}

// Rename gives the disk another kernel name, as a reboot can. Its node must be off.
func (d *Disk) Rename() error {
	old := d.loop
	defer old.Close()

	if err := d.Pull(); err != nil {
		return err
	}
	if err := d.attach(); err != nil {
		return err
	}
	return d.PutBack()
}

func newDisk(options DiskOptions) (*Disk, error) {
	fd, err := unix.MemfdCreate("holdfast-disk", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, err
	}
	d := &Disk{backing: os.NewFile(uintptr(fd), "disk"), options: options}
	err = d.backing.Truncate(options.Bytes)
	if err == nil && options.Partitions > 0 {
		err = d.writePartitionTable()
	}
	if err == nil && options.Faulty {
		_, err = unix.FcntlInt(d.backing.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_WRITE)
	}
	if err != nil {
		return nil, err
	}
	return d, d.attach()
}

func (d *Disk) writePartitionTable() error {
	const tableMiB = 2 // one at each end of the disk
	count := d.options.Partitions
	entry := fmt.Sprintf("size=%dMiB\n", (d.options.Bytes>>20-tableMiB)/int64(count))

	cmd := exec.Command("sfdisk", "--label=gpt", "--no-tell-kernel", "/proc/self/fd/3")
	cmd.ExtraFiles = []*os.File{d.backing}
	cmd.Stdin = strings.NewReader(strings.Repeat(entry, count))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("sfdisk: %w: %s", err, out)
	}
	return nil
}

// attach puts the disk's data on a free loop device.
func (d *Disk) attach() error {
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return err
	}
	defer control.Close()

	number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return err
	}
	d.Path = fmt.Sprintf("/dev/loop%d", number)
	d.loop, err = os.OpenFile(d.Path, os.O_RDWR, 0)
	if err != nil {
		return err
	}

	config := &unix.LoopConfig{Fd: uint32(d.backing.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	isPartitioned := d.options.Partitions > 0
	if isPartitioned {
		config.Info.Flags |= unix.LO_FLAGS_PARTSCAN
	}
	// This fails if another process has taken the device in the meantime.
	if err := unix.IoctlLoopConfigure(int(d.loop.Fd()), config); err != nil || !isPartitioned {
		return err
	}

	// Not every kernel can read a partition table itself.
	if out, err := exec.Command("partx", "--update", d.Path).CombinedOutput(); err != nil {
		return fmt.Errorf("partx: %w: %s", err, out)
	}
	return nil
}

// Fail discards the disk's data and makes all further I/O fail.
func (d *Disk) Fail() error {
	return errors.Join(d.backing.Truncate(0), unix.IoctlSetInt(int(d.loop.Fd()), unix.LOOP_SET_CAPACITY, 0))
}

// Pull takes the disk out of its node, and keeps its data.
func (d *Disk) Pull() (err error) {
	for _, file := range d.files {
		err = errors.Join(err, os.RemoveAll(file))
	}
	for _, file := range d.udevEntries {
		err = errors.Join(err, os.WriteFile(file, []byte(anonymousDevice), 0o644))
	}
	d.files = nil
	d.udevEntries = nil
	return err
}

// Remove takes the disk out of its node for good.
func (d *Disk) Remove() error { return errors.Join(d.Pull(), d.loop.Close(), d.backing.Close()) }
