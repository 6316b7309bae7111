#!/usr/bin/env bash
# Records how damage is found and repaired on the local cluster. The arguments are the command that runs termtosvg.
set -euo pipefail

namespace=readme
output=$PWD/docs/assets/repair.svg
samples=$PWD/config/samples
launcher=$PWD/test/cluster

# scene is what the recording shows. The sleeps give the viewer time to read.
scene() {
  set -euo pipefail
  prompt() { printf '\e[1;36m$\e[0m \e[1m%s\e[0m\n' "$*"; }
  # The plugin exits with 2 when it reports damage.
  run() { prompt "$@" && sleep 1 && { "$@" || [ $? = 2 ]; } && sleep 3 && echo; }

  prompt "# A failing disk has changed one byte of a message. NATS has not noticed."
  sleep 2
  run kubectl holdfast verify demo --yes
  run kubectl holdfast status
  run kubectl holdfast repair demo/demo-1 --yes
  run kubectl holdfast status
  kubectl wait natscluster/demo --for=condition=ReplicasAgree --timeout=1s >/dev/null
  sleep 3
  touch finished
}

kubectl holdfast version
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
kubectl config view --minify --flatten >"$work/kubeconfig"
export KUBECONFIG=$work/kubeconfig
kubectl config set-context --current --namespace "$namespace"
cd "$work"

# This fails if the namespace exists, so the cleanup deletes only what this script created.
kubectl create namespace "$namespace"
cleanup() {
  kubectl annotate natscluster/demo cluster.nats.mikluko.io/force-delete= || true
  kubectl annotate namespace "$namespace" --overwrite "holdfast.dev/delete-data=$namespace"
  kubectl delete namespace "$namespace" --timeout=5m
}
trap 'cleanup; rm -r "$work"' EXIT

kubectl apply -f "$samples/quickstart.yaml"
kubectl wait natscluster/demo --for=condition=Settled --timeout=5m
kubectl apply -f "$samples/quickstart-stream.yaml"
kubectl wait natsstream/orders --for=condition=Ready --timeout=2m

# Publish in the NATS protocol, which needs no client. The reply to PING shows that the server has read everything.
port=14222
timeout 20 kubectl port-forward svc/demo "$port:4222" >/dev/null &
sleep 3
exec 3<>"/dev/tcp/127.0.0.1/$port"
printf 'CONNECT {"verbose":false}\r\n' >&3
for order in $(seq 1000); do printf 'PUB orders.new 1000\r\n%1000d\r\n' "$order" >&3; done
printf 'PING\r\n' >&3
grep -q -m 1 PONG <&3
exec 3>&-
wait || true # the replicas store the messages until the port forward ends

go -C "$launcher" run ./cmd/holdfast-cluster damage -n "$namespace" data-demo-1-0 '*/*/*/streams/ORDERS/msgs/1.blk'

{ declare -f scene && echo scene; } >scene.sh
mkfifo input # termtosvg stops at the end of its input, which this pipe never reaches
TERM=xterm "$@" recording.svg --command 'bash scene.sh' --screen-geometry 112x24 --template window_frame \
  --min-frame-duration 100 --max-frame-duration 2000 --loop-delay 4000 <>input
# termtosvg ignores the exit code of its command.
[ -e finished ] || { echo "The recorded commands failed, so $output is unchanged." >&2; exit 1; }
cp recording.svg "$output"
