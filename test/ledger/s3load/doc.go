// Package s3load creates, overwrites, deletes and reads S3 objects, and verifies every acknowledged write.
//
// # Writes
//
// Each key belongs to one writer, which has one PUT, multipart upload or DELETE in flight. The writes to a key are
// numbered. A body is derived from the key and number and starts with both, so every byte can be verified without
// storing it. Sizes cover Garage's storage paths: inline (below 3072 bytes), one block, several 1 MiB blocks, and
// multipart. Every fourth key is written only once, so that the final check also covers objects from each earlier time.
//
// A write is acknowledged if the server confirms it, and refused if every attempt gets a 4xx or fails to connect.
// Otherwise it is unanswered and may be applied at any later time, so both the old and the new state are valid. A key
// with an unanswered attempt is never written again, because that attempt could overwrite the later write and cause a
// false finding.
//
// A read must return a state in the valid range: from the last write acknowledged before the read started, to the last
// write sent before it ended.
//
// Garage can delete an object when a PUT that overwrites it fails in its last step
// (see test/contract/garage/README.md).
// That needs a single PUT of at least 3072 bytes whose whole body was sent. From such an attempt until a write is
// acknowledged, a missing key is counted but is not a fault. Nor is a download that ends early, if the old object had
// blocks. If no retry succeeds, that would hide another cause of losing that key, so the report counts the objects that
// are still missing at the end.
//
// # Habits
//
// With Config.Habits, one more client behaves like an untidy application. It aborts and abandons multipart uploads to
// the writers' keys, and cuts off PUTs to them, none of which may change an object. Under <Name>-scratch/, which is not
// verified, it disconnects before the replies to PUTs, deletes objects in batches, and writes objects that a lifecycle
// rule expires. Garage applies that rule once a day, so a test must move the servers' date to see objects expire.
//
// # Verification
//
// During the run, readers sample keys through each member in turn. At the end, every member must return every object
// and a paginated list of all keys. A member is one IP address, so a headless Service stands for its current Pods.
//
// # Fault kinds
//
//   - Lost: the key, or at the end the bucket, does not exist, and the range has no deletion.
//   - Stale: the body is from a write before the range, or the listed size matches no write in it.
//   - Corrupted: the body is truncated or matches no write to this key.
//   - Returned: a deleted key has the body of an earlier write.
//   - Still listed: a deleted key cannot be read but is listed. This happens in Garage while a member has missed the
//     deletion, because a list includes keys that any queried replica has.
//   - Unreadable: at the end, a member serves other keys but keeps failing for this one. Read errors during the run are
//     only counted.
//   - Unlisted: the key is missing from a list, and the range has no deletion.
//   - Doubled: the key is listed twice.
//   - Foreign: the ledger never sent the key or write.
//
// Each fault is reported once, with the time and member of its first observation, even if it later heals. A key that a
// member served incorrectly is not reported again for that member's list.
package s3load
