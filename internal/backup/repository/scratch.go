package repository

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

const (
	// evictionPercent is the highest of the kubelet's default thresholds for free disk space, that of imagefs.
	evictionPercent = 15
	// modestBytes may be used even below that threshold, because the Node evidently has a lower one.
	modestBytes = 256 << 20
	// logBytes is the part of an ephemeral storage limit that is left for the Pod's log and for small files.
	logBytes = 16 << 20
	// roomPoll is the interval at which a worker checks whether the others have released scratch space.
	roomPoll = 100 * time.Millisecond
)

// ScratchDir returns the directory for temporary data.
func (r *Repository) ScratchDir() string { return r.scratch }

// A ScratchFile is a temporary file. It keeps its name while it is open, so that the kubelet counts it for this Pod.
type ScratchFile struct{ *os.File }

// TempFile returns a new file in the scratch directory.
func (r *Repository) TempFile() (*ScratchFile, error) {
	file, err := os.CreateTemp(r.scratch, "")
	if err != nil {
		return nil, err
	}
	return &ScratchFile{file}, nil
}

// Close closes and removes the file, which may be nil.
func (f *ScratchFile) Close() error {
	if f == nil {
		return nil
	}
	closeErr := f.File.Close()
	removeErr := os.Remove(f.Name())
	return errors.Join(closeErr, removeErr)
}

// room is the scratch space that the workers share, in bytes.
type room struct {
	mutex              sync.Mutex
	capacity, reserved int64
}

// MeasureScratch determines how much Reserve can grant. See ScratchLimit and ScratchOnNode of task.Task.
func (r *Repository) MeasureScratch(limit int64, isOnNode bool) error {
	free, total, err := diskSpace(r.scratch)
	if err != nil {
		return fmt.Errorf("measuring the scratch volume: %w", err)
	}
	r.room.capacity = usableBytes(free, total, limit, isOnNode)
	return nil
}

func usableBytes(free, total, limit int64, isOnNode bool) int64 {
	usable := free
	if isOnNode {
		usable = max(free-total/100*evictionPercent, min(free, modestBytes))
	}
	if limit > 0 {
		usable = min(usable, max(limit-logBytes, limit/2))
	}
	return usable
}

// A Reservation is scratch space that no other worker counts on.
type Reservation struct {
	room *room
	size int64
}

// Reserve waits until other workers have left size bytes of scratch space. It returns task.NoRoom if the volume is too
// small. A caller that has a reservation must not wait for another: it can reserve 0 bytes, and call Grow.
func (r *Repository) Reserve(ctx context.Context, size int64) (*Reservation, error) {
	reservation := &Reservation{room: &r.room}
	for {
		err := reservation.Grow(size)
		if err == nil || size > r.room.capacity {
			return reservation, err
		}
		if err := sleep.For(ctx, roomPoll); err != nil {
			return nil, err
		}
	}
}

// Grow adds size bytes without waiting, or returns task.NoRoom.
func (r *Reservation) Grow(size int64) error {
	r.room.mutex.Lock()
	defer r.room.mutex.Unlock()
	if size > r.room.capacity-r.room.reserved {
		return failure.New(task.NoRoom, "the Job needs at least %s of scratch space, and may use %s. "+
			"Set or raise spec.job.scratchVolume.size", msgfmt.Size(r.room.reserved+size), msgfmt.Size(r.room.capacity))
	}
	r.room.reserved += size
	r.size += size
	return nil
}

// Release returns the space to the other workers.
func (r *Reservation) Release() {
	r.room.mutex.Lock()
	defer r.room.mutex.Unlock()
	r.room.reserved -= r.size
	r.size = 0
}
