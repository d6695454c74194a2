#!/bin/sh
# Applies a kustomization, then replaces the outdated pods one by one, each only when the cluster can spare it.
# After an interruption, run it again. It uses the current context of kubectl. See docs/deployment.md.
set -eu
namespace=${NAMESPACE:-carillon}
# Most seconds to wait for each step.
within=${WITHIN:-600}

fail() {
  echo "$1" >&2
  exit "${2:-1}"
}
kube() { kubectl --namespace "$namespace" "$@"; }
of_set() { kube get statefulset carillon --output "jsonpath=$1"; }
of_pods() { kube get pods --selector "app.kubernetes.io/name=carillon,statefulset.kubernetes.io/pod-name$1" --output "jsonpath=$2"; }

# await WHAT COMMAND…
await() {
  what=$1 end=$(($(date +%s) + within))
  shift
  echo "waiting until $what"
  until "$@"; do
    [ "$(date +%s)" -lt "$end" ] || fail "gave up after $within s of waiting until $what: fix the cause, then run this again"
    sleep 1
  done
}
is_observed() {
  generations=$(of_set '{.metadata.generation} {.status.observedGeneration}') && [ "${generations% *}" = "${generations#* }" ]
}
# A pod that is shutting down may still be ready. Its line then also has the time of its deletion.
are_ready() {
  lines=$(of_pods '' '{range .items[*]}{.metadata.deletionTimestamp}{.status.conditions[?(@.type=="Ready")].status}{"\n"}{end}') &&
    [ "$(echo "$lines" | grep -cx True)" = "$(of_set '{.spec.replicas}')" ]
}
# Unlike a deletion, an eviction keeps to the disruption budget, even if a node is drained at the same moment.
evict() {
  kube exec "$1" --container host -- carillon wait --within "$within" --servers "tls://$1.carillon.$namespace.svc:7420" ||
    fail "the cluster cannot spare $1: fix the cause, then run this again"
  printf '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"%s"}}' "$1" |
    kube create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" --filename - > /dev/null
}

[ $# = 1 ] && [ -d "$1" ] || fail "usage: $0 FOLDER, the kustomization that the cluster runs, such as deploy/kubernetes/base" 2
case $within in 0* | *[!0-9]*) fail "WITHIN is $within: use a number of seconds, from 1" 2 ;; esac
manifests=$(kubectl kustomize "$1")
autoscale=$(of_set '{.spec.template.spec.containers[*].env[?(@.name=="CARILLON_AUTOSCALE")].value}')
if [ "${autoscale:-off}" != off ] && ! printf '%s\n' "$manifests" | grep -q 'name: CARILLON_AUTOSCALE$'; then
  fail "$1 would turn autoscaling off: name deploy/kubernetes/autoscale, or run \`kubectl apply -k $1\` first if you mean it"
fi

# A set of an earlier release may have a partition, which cannot stand beside OnDelete.
kube patch statefulset carillon --type merge --patch '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}'
kube apply --kustomize "$1"
await 'Kubernetes has seen the change' is_observed
while :; do
  await 'all pods are ready' are_ready
  revision=$(of_set '{.status.updateRevision}')
  outdated=$(of_pods ",controller-revision-hash!=$revision" '{.items[*].metadata.name}')
  [ -n "$outdated" ] || break
  await "${outdated##* } can be replaced" evict "${outdated##* }"
done
echo 'all pods are up to date'
