package repository

import (
	"hash/crc32"
	"slices"
	"time"
)

// A Rotation divides the files of an item into shares by their names, and has the time in Unix microseconds at which
// each share was last read back.
type Rotation struct {
	Shares [shareCount]int64 `json:"shares"`
	// Oldest is a time since which every file of the copy has been read.
	Oldest time.Time `json:"oldest"`

	now int64
}

const (
	// shareCount makes a share one percent.
	shareCount = 100
	// neverRead is the time of a share that no verification has read.
	neverRead = 0
)

// Advance makes the shares due that have waited longest, and any that was never read.
func (r *Rotation) Advance(percent int, now time.Time) {
	r.Oldest = now
	r.now = now.UnixMicro()
	for i := range r.Shares {
		oldest := slices.Min(r.Shares[:])
		if i < percent || oldest == neverRead {
			r.Shares[slices.Index(r.Shares[:], oldest)] = r.now
		}
	}
}

// SkipUnlessDue reports whether an inherited file need not be read this time.
// It moves Oldest back to that file's last read.
func (r *Rotation) SkipUnlessDue(name string) bool {
	share := crc32.ChecksumIEEE([]byte(name)) % uint32(len(r.Shares))
	read := r.Shares[share]
	if read < r.Oldest.UnixMicro() {
		r.Oldest = time.UnixMicro(read)
	}
	return read < r.now
}
