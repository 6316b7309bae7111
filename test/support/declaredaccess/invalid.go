package declaredaccess

// Unusual is a valid permissions.jetstream, without its braces, whose names have rare characters.
const Unusual = `inboxPrefix: _INBOX.team-a.app_1, domain: eu-1, streams: [{name: "$MQTT_msgs", ` +
	`publish: ["a", "a.*.$b.>", "ä:b.{{name()}}"], consumers: ["a:b@ä"]}], objectStores: [{name: A-b_1, access: Read}]`

// Invalid has values of permissions.jetstream, without their braces, that the schema and the controllers must reject.
var Invalid = []string{
	`streams: [{name: A}]`,
	`inboxPrefix: orders`,
	`inboxPrefix: "_INBOX.*"`,
	`inboxPrefix: "_INBOX a"`,
	`inboxPrefix: _INBOX, domain: "*"`,
	`inboxPrefix: _INBOX, domain: API.STREAM`,
	`inboxPrefix: _INBOX, streams: [{name: ""}]`,
	`inboxPrefix: _INBOX, streams: [{name: "*"}]`,
	`inboxPrefix: _INBOX, streams: [{name: ">"}]`,
	`inboxPrefix: _INBOX, streams: [{name: A.b}]`,
	`inboxPrefix: _INBOX, streams: [{name: "A b"}]`,
	`inboxPrefix: _INBOX, streams: [{name: "A\n"}]`,
	`inboxPrefix: _INBOX, streams: [{name: "{{name()}}"}]`,
	`inboxPrefix: _INBOX, streams: [{name: A, consumers: ["*"]}]`,
	`inboxPrefix: _INBOX, streams: [{name: A, consumers: [a.b]}]`,
	`inboxPrefix: _INBOX, streams: [{name: A, publish: [">"]}]`,
	`inboxPrefix: _INBOX, streams: [{name: A, publish: ["*.API.>"]}]`,
	`inboxPrefix: _INBOX, streams: [{name: A, publish: ["$JS.API.>"]}]`,
	`inboxPrefix: _INBOX, streams: [{name: A, publish: ["a.>.b"]}]`,
	`inboxPrefix: _INBOX, keyValueBuckets: [{name: "*", access: Read}]`,
	`inboxPrefix: _INBOX, keyValueBuckets: [{name: a.b, access: Read}]`,
	`inboxPrefix: _INBOX, objectStores: [{name: ">", access: Read}]`,
}
