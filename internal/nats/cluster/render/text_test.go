package render_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats-server/v2/conf"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func withInline(t *testing.T, settings map[string]any) render.Input {
	t.Helper()
	return quickstartWith(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
		spec.ExtraConfig.Inline = patch(string(must.Return(json.Marshal(settings))(t)))
	})
}

func TestAnyTextInExtraConfigReachesTheServerUnchanged(t *testing.T) {
	g := gomega.NewWithT(t)
	texts := []string{"\u2028", "\u2029", "\ufeff", "\ufffe", "\U0001f600", `\u0041`, `\x41`, "$HOME"}
	for char := range rune(0xa1) {
		texts = append(texts, string(char))
	}

	for _, text := range texts {
		text = "a " + text + " b"
		config := mustRender(t, withInline(t, map[string]any{"client_advertise": text})).Servers[0].Config
		file := filepath.Join(t.TempDir(), render.ConfigKey)
		must.Succeed(t, os.WriteFile(file, config, 0o600))

		g.Expect(conf.ParseFile(file)).To(gomega.HaveKeyWithValue("client_advertise", text))
		_, loaded, err := conf.ParseFileWithChecksDigest(file)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(reload.Digest(string(config))).To(gomega.Equal(loaded), "%q", text)
	}
}

func TestKeyThatNeedsAnEscapeIsRefused(t *testing.T) {
	for _, key := range []string{`a"b`, `a\b`, "a\nb"} {
		_, err := render.Render(withInline(t, map[string]any{"mappings": map[string]any{key: "c"}}))

		gomega.NewWithT(t).Expect(err).To(gomega.MatchError(gomega.ContainSubstring("mappings has a key with a quote")), key)
	}
}

func TestConfigWithAnEscapeIsReadBack(t *testing.T) {
	text := natsconf.Encode(map[string]any{"client_advertise": "a\x1bb"})
	config := &corev1.ConfigMap{Data: map[string]string{render.ConfigKey: string(text)}}

	gomega.NewWithT(t).Expect(render.DisablesJetStream(config)).To(gomega.BeTrue())
}
