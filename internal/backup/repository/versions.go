package repository

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// A fileVersion is a version of a file, or a delete marker.
type fileVersion struct {
	entry
	modified            time.Time
	isLatest, isDeleted bool
}

// eachVersion is like each, for the files that existed at b.asOf. It also visits the folders of other times.
func (b *bucketStore) eachVersion(ctx context.Context, prefix string, delimiter *string, visit func(entry)) error {
	input := &s3.ListObjectVersionsInput{Bucket: &b.bucket, Prefix: &prefix, Delimiter: delimiter}
	decided := "" // the versions of this key can continue on the next page
	for {
		page, err := b.client.ListObjectVersions(ctx, input)
		if needsEncoding(err, input.EncodingType) {
			input.EncodingType = types.EncodingTypeUrl
			continue
		}
		if err != nil {
			return b.explain(err)
		}

		for _, version := range versionsOf(page) {
			if version.key == decided || version.modified.After(b.asOf) {
				continue
			}
			decided = version.key
			if !version.isDeleted {
				visit(version.entry)
			}
		}
		for _, folder := range page.CommonPrefixes {
			visit(entry{key: decodeKey(folder.Prefix, page.EncodingType)})
		}
		if !aws.ToBool(page.IsTruncated) {
			return nil
		}

		next := decodeKey(page.NextKeyMarker, page.EncodingType)
		isStuck := next == aws.ToString(input.KeyMarker) &&
			aws.ToString(page.NextVersionIdMarker) == aws.ToString(input.VersionIdMarker)
		if next == "" || isStuck {
			return errNoNextPage
		}
		input.KeyMarker = &next
		input.VersionIdMarker = nil
		if aws.ToString(page.NextVersionIdMarker) != "" {
			input.VersionIdMarker = page.NextVersionIdMarker
		}
	}
}

// versionsOf merges the versions and the delete markers of a page, by key and with the newest first.
func versionsOf(page *s3.ListObjectVersionsOutput) (all []fileVersion) {
	for _, file := range page.Versions {
		all = append(all, fileVersion{
			entry: entry{
				key: decodeKey(file.Key, page.EncodingType), version: aws.ToString(file.VersionId), size: aws.ToInt64(file.Size),
			},
			modified: aws.ToTime(file.LastModified), isLatest: aws.ToBool(file.IsLatest),
		})
	}
	for _, marker := range page.DeleteMarkers {
		all = append(all, fileVersion{
			entry:    entry{key: decodeKey(marker.Key, page.EncodingType)},
			modified: aws.ToTime(marker.LastModified), isLatest: aws.ToBool(marker.IsLatest), isDeleted: true,
		})
	}

	rank := map[bool]int{true: 0, false: 1} // the times can be in seconds
	slices.SortStableFunc(all, func(a, b fileVersion) int {
		return cmp.Or(strings.Compare(a.key, b.key), b.modified.Compare(a.modified), rank[a.isLatest]-rank[b.isLatest])
	})
	return all
}
