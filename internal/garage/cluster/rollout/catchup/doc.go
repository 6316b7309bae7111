// Package catchup has the members that stayed send one that has come back what it missed (Garage server facts, 3.9 Repair
// types; docs/adr/0016-a-node-is-sent-what-it-missed.md).
//
// Members of Garage send each other the rows that differ, and none asks for any. One that was away sends what it has 20 seconds
// after its start, which tells it nothing; what it missed comes from each of the others when that one's turn is, every ten
// minutes. Until then what was written has a copy less than is asked for, and what was deleted is still in lists: one object is read from
// a quorum, but listed is whatever any of those that are asked has.
//
// # What it promises
//
// A member has caught up when every other one that runs here has reached it over its own connection, was told to send all that it has, at a
// time when every member saw every other one, and was later seen to be done. A process that has gone since, or a store that was found not to be whole,
// makes all of it void. One that cannot be told, since it runs elsewhere, is not waited for. Nobody is told anything but at the end of a step
// of a rollout.
//
// # Why that holds
//
// What a member missed was acknowledged by a quorum without it, so some member that stayed has it; and what is written once all see each
// other goes to all. To be told twice does no harm, so a crash, or a second leader, is none either: what was told is only
// remembered, and told again by the next one. A member that has just been told may not know yet, and counts as done a moment
// later at the earliest. That it is done is its own word, and without that nothing goes on.
package catchup
