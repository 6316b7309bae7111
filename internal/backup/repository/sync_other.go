//go:build !linux

package repository

import (
	"errors"
	"math"
)

func syncVolume(string) error { return errors.ErrUnsupported }

func startWriteback(string) {}

func diskSpace(string) (free, total int64, err error) { return math.MaxInt64, math.MaxInt64, nil }
