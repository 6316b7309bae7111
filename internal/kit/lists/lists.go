// Package lists has the slice functions that package slices lacks. None of them modifies its input, and a new slice
// without items is nil.
package lists

import (
	"cmp"
	"slices"
	"strings"
)

// Map returns the result of convert for each item.
func Map[T, R any](items []T, convert func(T) R) []R {
	results := slices.Grow([]R(nil), len(items))
	for _, item := range items {
		results = append(results, convert(item))
	}
	return results
}

// FlatMap concatenates the results of convert for each item.
func FlatMap[T any, S ~[]R, R any](items []T, convert func(T) S) S {
	return slices.Concat(Map(items, convert)...)
}

// Filter returns the items that match.
func Filter[S ~[]T, T any](items S, matches func(T) bool) (found S) {
	for _, item := range items {
		if matches(item) {
			found = append(found, item)
		}
	}
	return found
}

// Find returns a pointer to the first item that matches, or nil. It points into items.
func Find[T any](items []T, matches func(T) bool) *T {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return &items[i]
	}
	return nil
}

// Lookup returns the first item that matches, and whether there is one.
func Lookup[T any](items []T, matches func(T) bool) (item T, found bool) {
	if match := Find(items, matches); match != nil {
		return *match, true
	}
	return item, false
}

// FirstOrZero returns the first item that matches, or the zero value.
func FirstOrZero[T any](items []T, matches func(T) bool) T {
	item, _ := Lookup(items, matches)
	return item
}

// All reports whether every item matches, which is true of an empty slice.
func All[T any](items []T, matches func(T) bool) bool {
	return !slices.ContainsFunc(items, func(item T) bool { return !matches(item) })
}

// Count returns the number of items that match.
func Count[T any](items []T, matches func(T) bool) (count int) {
	for _, item := range items {
		if matches(item) {
			count++
		}
	}
	return count
}

// Unique returns the distinct items in ascending order.
func Unique[T cmp.Ordered](items []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(items)))
}

// AfterPrefix returns the rest of the first item that has the prefix, or "".
func AfterPrefix(items []string, prefix string) string {
	for _, item := range items {
		if rest, found := strings.CutPrefix(item, prefix); found {
			return rest
		}
	}
	return ""
}
