//go:build integration

package speed

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

const (
	connectionRef = "connectionRef: {name: demo}"
	deleteData    = "deletionPolicy: Delete"
)

// newNATS configures a cluster, and does not start it.
func (l *lab) newNATS(size int, settings func(dir string) map[string]any) []*realnats.Server {
	return must.Return(realnats.Make(must.Return(realnats.Program())(l), l.TempDir(), size, settings))(l)
}

// startNATS runs a server, and adds it to the meter.
func (l *lab) startNATS(server *realnats.Server) {
	l.Must(server.Start())
	l.Cleanup(func() { _ = server.Kill() })
	l.servers = append(l.servers, server.PID())
	l.Eventually(receivedMessages).WithArguments(server).Should(gomega.BeNumerically(">=", 0))
	l.messages = append(l.messages, func() int { return must.Get(receivedMessages(server)) })
}

func receivedMessages(server *realnats.Server) (int, error) {
	response, err := http.Get(server.URL + "/varz")
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	var varz struct {
		Messages int `json:"in_msgs"`
	}
	err = json.NewDecoder(response.Body).Decode(&varz)
	return varz.Messages, err
}

func (l *lab) connect(server *realnats.Server, options ...nats.Option) (conn *nats.Conn) {
	l.Eventually(func() (err error) {
		conn, err = nats.Connect(server.Client, options...)
		return err
	}).Should(gomega.Succeed())
	l.Cleanup(conn.Close)
	return conn
}

// A bareJetStream is the bare client, which has a server of its own.
type bareJetStream struct {
	*lab
	js jetstream.JetStream
	// managed is the controller's server.
	managed *realnats.Server
}

// withJetStream starts the controller with its server and the NatsConnection demo, and returns the bare client.
func (l *lab) withJetStream(flags ...string) *bareJetStream {
	noSettings := func(string) map[string]any { return nil }
	ours := l.newNATS(1, noSettings)[0]
	bare := l.newNATS(1, noSettings)[0]
	l.startNATS(ours)
	l.startNATS(bare)
	l.Create("NatsConnection", "demo", fmt.Sprintf("servers: [%q]", ours.Client))
	l.startController("nats-jetstream-controller", flags...)
	l.awaitReady("NatsConnection", "demo")

	js := must.Return(jetstream.New(l.connect(bare), jetstream.WithDefaultTimeout(time.Minute)))(l)
	return &bareJetStream{lab: l, js: js, managed: ours}
}

// A jetStreamKind has the bare client's requests for the object with an index.
type jetStreamKind struct {
	manifest func(i int) *object
	// put creates the object, or updates it if there is a description.
	put    func(i int, description string) error
	remove func(name string) error
}

func (k jetStreamKind) create(i int) change {
	return changeOf(func() error { return k.put(i, "") }, k.manifest(i))
}

func (k jetStreamKind) run(l *lab, size int) {
	all := times(size, k.create)
	l.step("create", creation, all...)
	l.step("edit", edit(`{"description":"edited"}`),
		changeOf(func() error { return k.put(0, "edited") }, all[0].objects...))
	l.step("delete", deletion, times(size, func(i int) change {
		return changeOf(func() error { return k.remove(all[i].objects[0].GetName()) }, all[i].objects...)
	})...)
}

func (j *bareJetStream) streams() jetStreamKind {
	return jetStreamKind{
		manifest: func(i int) *object {
			return j.Build("NatsStream", nameOf("stream", i), connectionRef, deleteData,
				fmt.Sprintf(`subjects: ["s%d.>"], maxMsgs: %d`, i, 1000+i), vary(i, "", "maxAge: 24h"))
		},
		put: func(i int, description string) error {
			config := jetstream.StreamConfig{
				Name: nameOf("stream", i), Description: description, Subjects: []string{fmt.Sprintf("s%d.>", i)},
				MaxMsgs: int64(1000 + i), MaxAge: time.Duration(i%2) * 24 * time.Hour,
			}
			put := j.js.CreateStream
			if description != "" {
				put = j.js.UpdateStream
			}
			_, err := put(j.Context(), config)
			return err
		},
		remove: func(name string) error { return j.js.DeleteStream(j.Context(), name) },
	}
}

// consumers belong to the first stream.
func (j *bareJetStream) consumers() jetStreamKind {
	const stream = "stream-0"
	return jetStreamKind{
		manifest: func(i int) *object {
			return j.Build("NatsConsumer", nameOf("consumer", i), "streamRef: {name: "+stream+"}", deleteData,
				fmt.Sprintf("filterSubjects: [s0.c%d], maxDeliver: %d", i, 1+i%5))
		},
		put: func(i int, description string) error {
			_, err := j.js.CreateOrUpdateConsumer(j.Context(), stream, jetstream.ConsumerConfig{
				Durable: nameOf("consumer", i), Description: description,
				FilterSubjects: []string{fmt.Sprint("s0.c", i)}, MaxDeliver: 1 + i%5,
			})
			return err
		},
		remove: func(name string) error { return j.js.DeleteConsumer(j.Context(), stream, name) },
	}
}

func (j *bareJetStream) keyValues() jetStreamKind {
	return jetStreamKind{
		manifest: func(i int) *object {
			return j.Build("NatsKeyValue", nameOf("kv", i), connectionRef, deleteData, fmt.Sprint("history: ", 1+i%5))
		},
		put: func(i int, description string) error {
			put := j.js.CreateKeyValue
			if description != "" {
				put = j.js.UpdateKeyValue
			}
			_, err := put(j.Context(),
				jetstream.KeyValueConfig{Bucket: nameOf("kv", i), Description: description, History: uint8(1 + i%5)})
			return err
		},
		remove: func(name string) error { return j.js.DeleteKeyValue(j.Context(), name) },
	}
}

func (j *bareJetStream) objectStores() jetStreamKind {
	return jetStreamKind{
		manifest: func(i int) *object {
			return j.Build("NatsObjectStore", nameOf("files", i), connectionRef, deleteData, vary(i, "", "compression: true"))
		},
		put: func(i int, description string) error {
			put := j.js.CreateObjectStore
			if description != "" {
				put = j.js.UpdateObjectStore
			}
			_, err := put(j.Context(),
				jetstream.ObjectStoreConfig{Bucket: nameOf("files", i), Description: description, Compression: i%2 == 1})
			return err
		},
		remove: func(name string) error { return j.js.DeleteObjectStore(j.Context(), name) },
	}
}

func natsStreams(l *lab, size int)      { l.withJetStream().streams().run(l, size) }
func natsKeyValues(l *lab, size int)    { l.withJetStream().keyValues().run(l, size) }
func natsObjectStores(l *lab, size int) { l.withJetStream().objectStores().run(l, size) }

func natsConsumers(l *lab, size int) {
	j := l.withJetStream()
	l.setUp(j.streams().create(0))
	j.consumers().run(l, size)
}

func natsConnections(l *lab, size int) {
	server := l.withJetStream().managed
	dial := func() error {
		conn, err := nats.Connect(server.Client)
		if err == nil {
			conn.Close()
		}
		return err
	}
	connections := times(size, func(i int) change {
		return changeOf(dial, l.Build("NatsConnection", nameOf("app", i), fmt.Sprintf("servers: [%q]", server.Client)))
	})

	l.step("create", creation, connections...)
	l.step("edit", edit(`{"servers":[%q,%q]}`, server.Client, server.Client+"/"), connections[0])
	l.step("delete", deletion, times(size, func(i int) change { return changeOf(nil, connections[i].objects...) })...)
}
