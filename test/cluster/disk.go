//go:build linux

package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A Disk is a sparse, memory-backed loop device in one node. The kernel frees it once this process and the node have
// closed it.
type Disk struct {
	// Path is the device node, such as /dev/loop3.
	Path string
	// PutBack reverses Pull.
	PutBack func() error

	backing, loop *os.File
	files         []string
}

// DiskOptions describe a new disk.
type DiskOptions struct {
	// Bay names the disk's link in /dev/disk/by-path.
	Bay   string
	Bytes int64
	// Faulty makes every write fail.
	Faulty bool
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
	var stat unix.Stat_t
	if err := unix.Fstat(int(d.loop.Fd()), &stat); err != nil {
		return nil, err
	}
	link := "disk/by-path/" + options.Bay
	udev := n.Dir("udev", "data", fmt.Sprintf("b%d:%d", unix.Major(stat.Rdev), unix.Minor(stat.Rdev)))
	d.files = []string{n.Dir(d.Path), n.Dir("dev", link), udev}
	d.PutBack = func() error {
		return errors.Join(
			os.WriteFile(udev, []byte("S:"+link+"\n"), 0o644),
			os.Symlink("../../"+filepath.Base(d.Path), n.Dir("dev", link)),
			unix.Mknod(n.Dir(d.Path), unix.S_IFBLK|0o660, int(stat.Rdev)),
		)
	}
	return d, d.PutBack()
}

func newDisk(options DiskOptions) (*Disk, error) {
	fd, err := unix.MemfdCreate("holdfast-disk", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, err
	}
	d := &Disk{backing: os.NewFile(uintptr(fd), "disk")}
	err = d.backing.Truncate(options.Bytes)
	if err == nil && options.Faulty {
		_, err = unix.FcntlInt(d.backing.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_WRITE)
	}
	if err != nil {
		return nil, err
	}
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, err
	}
	defer control.Close()
	number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return nil, err
	}
	d.Path = fmt.Sprintf("/dev/loop%d", number)
	d.loop, err = os.OpenFile(d.Path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	// This fails if another process has taken the device in the meantime.
	config := &unix.LoopConfig{Fd: uint32(fd), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	return d, unix.IoctlLoopConfigure(int(d.loop.Fd()), config)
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
	return err
}

// Remove takes the disk out of its node for good.
func (d *Disk) Remove() error { return errors.Join(d.Pull(), d.loop.Close(), d.backing.Close()) }
