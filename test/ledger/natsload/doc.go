// Package natsload runs a JetStream workload and verifies every acknowledged write.
//
// It publishes numbered messages, reads them through one durable pull consumer per stream, and increments key-value
// counters. At the end it re-reads every stream. The checks, [Compare] and [CompareTally], are pure functions.
//
// # Messages
//
// Each stream has one publisher with one message in flight. The message ID is both the body and the Nats-Msg-Id, so the
// server deduplicates retries. The ledger records each acknowledged ID with its sequence. A message that was never
// acknowledged is unresolved and may be stored once or not at all.
//
// The consumer uses max_ack_pending 1 and waits for the server to confirm each acknowledgement.
//
// # Fault kinds
//
//   - Lost: an acknowledged ID is missing from the stream at the end.
//   - Doubled: an ID is stored or delivered at several sequences. The acknowledged sequence, or else the first, is the
//     original, and each other one is a finding.
//   - Repeated: a message is delivered again after its acknowledgement was confirmed. A reader that keeps a pull
//     request open may receive a copy of its last message within two seconds, because that can have been on its way.
//   - Out of order: a message is not at its acknowledged sequence, or the sequence of an acknowledgement or first
//     delivery does not increase.
//   - Unseen: an acknowledged, stored message was not delivered before the final timeout.
//   - Foreign: the ledger never sent the message.
//
// Other redeliveries are counted but are not faults, because delivery is at least once. A fault seen in both the stream
// and the consumer is reported once.
//
// # Counters
//
// A counter stores one number per writer, which only that writer increments, using compare-and-set on the revision.
// After a lost reply or a refusal, the writer reads the counter. If its number rose, the write succeeded. If only the
// revision changed, the write can no longer apply. If nothing changed, the writer retries with the same revision, so at
// most one attempt applies. At the end, a number below the writer's successes is lost, and one above is doubled.
//
// A refusal is not trusted, because a leader that has not noticed its successor can refuse a write that also reaches
// that successor. Such a write counts as a success, and is reported as Misreported, with the time of the refusal.
//
// # Other kinds of data
//
// Config.AllKinds adds the following, each with one writer. None has an edit or a limit other than the bucket's
// history, so every acknowledged write is accounted for. The records of a stream take a few hundred bytes per message,
// and those of a key only its current history.
//
//   - <Name>-queue is a work queue with two subjects, and <Name>-interest an Interest stream. Each has a prompt
//     consumer, and a lagging one that stays up to 500 messages behind until Finish. Every fault therefore meets stored
//     messages. An acknowledged message that its consumer never receives is Lost, or Unseen if it is still stored. An
//     unanswered publish is not retried, and may be delivered once or not at all.
//   - <Name>-mirror mirrors <Name>-origin, and must have each acknowledged message at the same sequence. A message is
//     Stale if the mirror has not reached it by the final timeout, and Lost if the mirror has passed it.
//   - <Name>-origin has a lagging consumer too, and a parked one. The parked consumer acknowledges eight of the first
//     ten messages, and is not read again until Finish. It must then deliver the other two and the eleventh, or they
//     are Unseen. Any of the eight is Repeated.
//   - The bucket <Name>-keys keeps five revisions of each key, which is put, deleted and purged. An acknowledged
//     revision is Lost if it is missing although no purge and fewer than five revisions follow it. A revision that
//     should have left is Returned. The writer checks a key before each write, and leaves it alone while it looks
//     wrong, so that the fault is still there at Finish.
//
// All final reads go to the leaders. They do not show a difference on another replica.
//
// # Habits
//
// With [Habits], further clients use JetStream as real applications do, so that a test can look for false alarms. Their
// streams have every retention, limits that are reached, TTLs, key-value history, mirrors, sources, purges and
// watchers. Other streams, consumers and MQTT sessions come and go. Their data is not verified, because the edits
// decide what stays. They continue during a pause and after Finish.
//
// Each stream alternates between a round of random edits under heavy load and a rest, in which a lasting difference
// between its replicas would be reported. The seed fixes the choices, but not what the server answers. The log has each
// edit with its old and new values, and the report counts those that the server accepted. Edits that would trigger a
// known defect of the connected server's version are skipped.
package natsload
