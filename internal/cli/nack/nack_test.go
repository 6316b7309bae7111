package nack

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

// convert converts objects that are given as "Kind name spec".
func convert(t *testing.T, options Options, lines ...string) (Result, error) {
	t.Helper()
	var objects []*unstructured.Unstructured
	for _, line := range lines {
		parts := strings.SplitN(strings.ReplaceAll(line, "\t", ""), " ", 3)
		object := &unstructured.Unstructured{}
		if err := utilyaml.Unmarshal(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, metadata: {name: %s}, spec: {%s}}",
			GroupVersion, parts[0], parts[1], parts[2]), &object.Object); err != nil {
			t.Fatal(err)
		}
		objects = append(objects, object)
	}
	return Convert(objects, options)
}

func canonical(t *testing.T, document []byte) string {
	t.Helper()
	text, err := yaml.YAMLToJSON(document)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestConvert(t *testing.T) {
	const (
		adopts = "adoptionPolicy: Adopt, deletionPolicy: Retain, "
		global = adopts + "connectionRef: {name: nats}, "
		stream = "name: S, storage: file, "
	)
	for name, tc := range map[string]struct {
		options Options
		in      []string
		// want has specs by kind and name. An empty one must be absent.
		want              map[string]string
		warnings, omitted []string
	}{
		"NACK's defaults": {
			in: []string{"Stream s name: S", "Consumer c streamName: S, durableName: C", "KeyValue k bucket: K"},
			want: map[string]string{
				"NatsStream s":   global + "name: S, storage: Memory, recreateOnLoss: true",
				"NatsConsumer c": global + "name: C, stream: S, ackPolicy: None, ackWait: 1ns",
				"NatsKeyValue k": global + "name: K", "NatsConnection nats": "",
			},
			warnings: []string{"--nats-url", "preventDelete is not set on 3"},
		},
		"empty values and other notations": {
			in: []string{"Stream s " + stream + `maxAge: .5h, duplicateWindow: 0s, compression: "", maxBytes: 1e+10,
			 noAck: false, servers: [], creds: "", placement: {}, mirror: null`},
			want: map[string]string{
				"NatsStream s": global + "name: S, storage: File, maxAge: 30m0s, maxBytes: 10000000000",
			},
		},
		"fields that the server does not store": {
			in: []string{`Consumer c streamName: S, durableName: C, ackPolicy: all, flowControl: true, optStartSeq: 3`},
			want: map[string]string{
				"NatsConsumer c": global + "name: C, stream: S, ackPolicy: All, ackWait: 1ns",
			},
			warnings: []string{"redelivered at once", "left out flowControl", "left out optStartSeq"},
		},
		"no counterpart": {
			options: Options{CreateMissing: true},
			in: []string{
				"Stream a " + stream + "preventUpdate: true, placement: {zone: x}", "Stream b " + stream + "account: other",
				"StreamTemplate t name: T",
			},
			want: map[string]string{
				"NatsStream a": global + "name: S, storage: File",
				"NatsStream b": "name: S, storage: File, adoptionPolicy: AdoptOrCreate, deletionPolicy: Retain, " +
					"connectionRef: {name: other}",
			},
			omitted: []string{"StreamTemplate t", "spec.placement.zone", "spec.preventUpdate", "Account other"},
		},
		"accounts": {
			options: Options{URL: "nats://global"},
			in: []string{
				"Stream s " + stream + "account: a", "Stream t " + stream + "account: b, jsDomain: hub",
				`Account a servers: ["tls://x:1,tls://y"], tlsFirst: true, creds: {secret: {name: c}, file: f},
				 token: {secret: {name: t}, token: k}, tls: {secret: {name: pki}, ca: ca, cert: crt, key: key}`,
				"Account b user: {secret: {name: l}, user: u, password: p}", "Account c nkey: {secret: {name: k}, seed: s}",
			},
			want: map[string]string{
				"NatsStream s": adopts + "name: S, storage: File, connectionRef: {name: a}",
				"NatsConnection a": `servers: ["tls://x:1", "tls://y"], credentials: {secretKeyRef: {name: c, key: f}},
				 tls: {handshakeFirst: true, ca: {secretKeyRef: {name: pki, key: ca}},
				 clientCertificate: {secretRef: {name: pki}, certificateKey: crt, privateKeyKey: key}}`,
				"NatsConnection c": `servers: ["nats://global"], nkey: {secretKeyRef: {name: k, key: s}}`,
				"NatsConnection stream-t": `servers: ["nats://global"], jetStreamDomain: hub,
				 password: {usernameKey: u, secretKeyRef: {name: l, key: p}}`,
			},
			omitted: []string{"left out token"},
		},
		"inline settings": {
			in: []string{
				"Stream a " + stream + "servers: [x], creds: /one, tls: {rootCas: [/ca], clientCert: /c, clientKey: /k}",
				"Stream b " + stream + "servers: [x], creds: /one, tls: {rootCas: [/ca], clientCert: /c, clientKey: /k}",
				"Stream c " + stream + `servers: ["nats://u:p@x", "nats://u:p@z"]`,
			},
			want: map[string]string{
				"NatsStream b": adopts + "name: S, storage: File, connectionRef: {name: stream-a}",
				"NatsConnection stream-a": `servers: [x], credentials: {secretKeyRef: {name: stream-a-nats}},
				 tls: {ca: {secretKeyRef: {name: stream-a-nats}}, clientCertificate: {secretRef: {name: stream-a-nats}}}`,
				"NatsConnection stream-c": `servers: ["nats://x", "nats://z"], password: {secretKeyRef: {name: stream-c-nats}}`,
			},
			warnings: []string{"create Secret stream-a-nats with the keys user.creds", "username and password"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			tc.options.Connection = "nats"
			result, err := convert(t, tc.options, tc.in...)
			if err != nil {
				t.Fatalf("err = %v, want nil", err)
			}
			if len(result.Omitted) != len(tc.omitted) {
				t.Fatalf("len(result.Omitted) = %v, want %v: %q", len(result.Omitted), len(tc.omitted), result.Omitted)
			}

			got := map[string][]byte{}
			for _, manifest := range result.Manifests {
				got[fmt.Sprint(manifest.Kind, " ", manifest.Metadata["name"])], _ = yaml.Marshal(manifest.Spec)
			}

			for object, spec := range tc.want {
				if spec != "" {
					spec = "{" + strings.ReplaceAll(spec, "\t", "") + "}"
				}
				if diff := cmp.Diff(canonical(t, []byte(spec)), canonical(t, got[object])); diff != "" {
					t.Errorf("%s (-want +got):\n%s", object, diff)
				}
			}

			expectParts(t, result.Warnings, tc.warnings)
			expectParts(t, result.Omitted, tc.omitted)
		})
	}
}

func expectParts(t *testing.T, lines, parts []string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(lines, "\n"), part) {
			t.Errorf("%q does not contain %q", lines, part)
		}
	}
}

func TestInvalidObjects(t *testing.T) {
	for line, want := range map[string]string{
		"Stream s name: S, maxAge: 7d":               "Stream s: spec.maxAge must be a duration",
		"Stream s name: S, storage: disk":            "spec.storage must be one of File, Memory",
		"Stream s name: S, maxBytes: 1Gi":            "spec.maxBytes must be an integer",
		"Stream s name: S, sources: [{name: [a]}]":   "spec.sources[0].name must be a string",
		"Stream s name: S, mirror: {optStartSeq: 1}": "has no name",
		"Stream s name: S, metadata: {a: 1}":         "mapping of strings",
		"KeyValue k ":                                "no name",
		"Consumer c durableName: C":                  "streamName is required",
		"Account first name: again":                  "Account first appears twice",
	} {
		_, err := convert(t, Options{}, "Account first ", line)
		expectParts(t, []string{fmt.Sprint(err)}, []string{want})
	}
}

func TestNoSecretIsRepeated(t *testing.T) {
	user, _ := nkeys.CreateUser()
	seed, _ := user.Seed()
	lines := []string{
		"Stream s name: S, servers: [x], creds: CANARY, nkey: CANARY, password: CANARY, tls: {clientKey: CANARY}",
		"Stream s name: S, servers: nats://u:p,CANARY@x", "Stream s name: S, x: nats://u:p,CANARY@x",
		"Account a servers: [x], token: CANARY", "Account a servers: [x], user: {user: CANARY, password: CANARY}",
		"Account a servers: [x], nkey: {secret: {name: k}, seed: " + string(seed) + "}",
		`Account a servers: [x], creds: {secret: {name: k}, file: "-----BEGIN CANARY"}`,
	}

	for _, url := range []string{
		"nats://CANARY@x", "CANARY:CANARY@x:1", "nats://u:CANARY,CANARY@x", "nats://u:a@CANARY,CANARY/#@x",
		`nats://u:CANARY", "CANARY@x`, "nats://u:CANARY@x,nats://u:CANARY@y", "ws://x?token=CANARY", "nats://u:CANARY",
	} {
		lines = append(lines, `Stream s name: S, servers: ["`+url+`"]`, `Account a servers: ["`+url+`"]`)
	}

	for _, line := range lines {
		result, err := convert(t, Options{Connection: "nats", URL: "nats://u:CANARY@x"}, line, "KeyValue k bucket: K")
		printed := fmt.Sprint(result, err)
		if strings.Contains(printed, "CANARY") {
			t.Errorf(`%s: printed = %q, want it not to contain "CANARY"`, line, printed)
		}
		if strings.Contains(printed, string(seed)) {
			t.Errorf("%s: printed = %q, want it not to contain %q", line, printed, string(seed))
		}
	}
}
