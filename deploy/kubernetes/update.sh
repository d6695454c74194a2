#!/bin/sh
# Applies a kustomization, then replaces the outdated pods one by one, each only when it is safe to stop.
# After an interruption, run it again. It uses the current context of kubectl. See docs/upgrade.md.
set -eu
namespace=${NAMESPACE:-carillon}
# Maximum time to wait for each step, in seconds.
within=${WITHIN:-600}

fail() {
  echo "$1" >&2
  exit "${2:-1}"
}
kube() { kubectl --namespace "$namespace" "$@"; }
of_set() { kube get statefulset carillon --output "jsonpath=$1"; }
of_pods() { kube get pods --selector "app.kubernetes.io/name=carillon,statefulset.kubernetes.io/pod-name$1" --output "jsonpath=$2"; }
# Like of_set, but reads the manifests that are to be applied.
of_manifests() {
  objects=$(printf '%s\n' "$manifests" |
    kube create --dry-run=client --validate=false --filename - --output "jsonpath={.kind}/{.metadata.name} $1{\"\\n\"}") &&
    printf '%s\n' "$objects" | sed -n 's|^StatefulSet/carillon ||p'
}

# await WHAT COMMAND…
await() {
  what=$1 end=$(($(date +%s) + within))
  shift
  echo "waiting until $what"
  until "$@"; do
    [ "$(date +%s)" -lt "$end" ] || fail "timed out after $within s while waiting until $what: fix the cause, then run this script again"
    sleep 1
  done
}
is_observed() {
  generations=$(of_set '{.metadata.generation} {.status.observedGeneration}') && [ "${generations% *}" = "${generations#* }" ]
}
# in_pod POD WORD… runs a carillon command in that pod.
in_pod() {
  asked=$1
  shift
  kube exec "$asked" --container host -- carillon "$@" --servers "tls://$asked.carillon.$namespace.svc:7420"
}
# Whether each pod is ready or lost. A pod is lost if it has no node or is being deleted, and its host is not a member. Sets `lost`.
are_ready() {
  replicas=$(of_set '{.spec.replicas}') || return 1
  fields='{.metadata.name},{.spec.nodeName},{.metadata.deletionTimestamp},{.status.conditions[?(@.type=="Ready")].status}'
  lines=$(of_pods '' "{range .items[*]}$fields{\"\\n\"}{end}") || return 1
  lost='' ready=''
  for ordinal in $(seq 0 $((replicas - 1))); do
    # A pod that is shutting down may still be ready.
    case $(echo "$lines" | grep "^carillon-$ordinal,") in
      *,*,,True) ready="$ready carillon-$ordinal" ;;
      *,,*,* | *,*,?*,*) lost="$lost carillon-$ordinal" ;;
      *) return 1 ;;
    esac
  done
  [ -n "$lost" ] || return 0
  [ -n "$ready" ] && members=$(in_pod "${ready##* }" hosts --json) || return 1
  # If hosts are not named after their pods, a missing name proves nothing.
  is_member "${ready##* }" || return 1
  for pod in $lost; do ! is_member "$pod" || return 1; done
}
is_member() { printf '%s\n' "$members" | grep -q "\"name\":\"$1\""; }
set_budget() {
  generation=$(kube patch pdb carillon --type merge --patch "{\"spec\":{\"maxUnavailable\":$1}}" \
    --output 'jsonpath={.metadata.generation}') &&
    kube wait pdb/carillon --for "jsonpath={.status.observedGeneration}=$generation" > /dev/null
}
# Lost pods use up the disruption budget, so it is raised by their number until the script exits.
allow_for() {
  budget=$(kube get pdb carillon --output 'jsonpath={.spec.maxUnavailable}') || return 1
  case $budget in '' | *%) return 0 ;; esac
  trap 'set_budget "$budget"' EXIT
  trap 'exit 1' HUP INT TERM
  set_budget $((budget + $#))
}
# The scheduler enforces the spread constraint on a recreated pod too, although its volume ties it to one zone. This check counts
# pods as the scheduler does: only on nodes that the pods select and tolerate. With a node affinity, zones without pods are ignored.
check_zones() {
  [ -n "$skew" ] && [ "${CHECK_ZONES:-on}" != off ] || return 0
  fields='{.metadata.name},{.metadata.labels.topology\.kubernetes\.io/zone},{.spec.taints}'
  if ! nodes=$(kube get nodes --selector "$(echo "$selector" | tr -d '{}"' | tr : =)" \
    --output "jsonpath={range .items[*]}$fields{\"\\n\"}{end}"); then
    echo 'the nodes cannot be listed, so the zones are not checked' >&2
    return 0
  fi
  used=$(of_pods '' '{.items[*].spec.nodeName}') || return 1
  why=$(echo "$nodes" | awk -F , -v used=" $used " -v tolerated="$tolerated" -v skew="$skew" -v affinity="${affinity:+1}" '
    function member(json, name) {
      return match(json, "\"" name "\":\"[^\"]*") ? substr(json, RSTART + length(name) + 4, RLENGTH - length(name) - 4) : ""
    }
    # A toleration without a key covers every key, and one without an effect covers every effect.
    function covers(toleration, taint, name) { return member(toleration, name) == "" || agree(toleration, taint, name) }
    function agree(toleration, taint, name) { return member(toleration, name) == member(taint, name) }
    function repels(taint,    all, at) {
      for (at = split(tolerated, all, "[{]"); at > 1; at--)
        if (covers(all[at], taint, "key") && covers(all[at], taint, "effect") &&
          (member(all[at], "operator") == "Exists" || agree(all[at], taint, "value"))) return 0
      return member(taint, "effect") != "PreferNoSchedule"
    }
    NF == 0 { next }
    { has_pod = index(used, " " $1 " ") > 0 }
    $2 == "" { if (has_pod) bare = $1; next }
    { for (at = split($0, taints, "[{]"); at > 1; at--) if (repels(taints[at])) next }
    has_pod || !affinity { if (!($2 in pods)) zones[++count] = $2; pods[$2] += has_pod }
    END {
      for (at = 1; at <= count; at++) {
        list = list (at > 1 ? ", " : "") pods[zones[at]] " in " zones[at]
        for (other in pods) if (pods[zones[at]] - pods[other] > skew) is_uneven = 1
      }
      if (bare) print "the node " bare " has no zone"
      else if (is_uneven) print "the pods are spread unevenly (" list ")"
    }') || return 1
  [ -z "$why" ] || fail "$why, so a replaced pod could not return to its volume: see docs/kubernetes.md#uneven-zones"
}
# Unlike a deletion, an eviction respects the disruption budget, even if a node is drained at the same moment.
evict() {
  in_pod "$1" wait --within "$within" || fail "it is not safe to stop $1: fix the cause, then run this script again"
  are_ready && check_zones && (
    [ -z "$lost" ] || allow_for $lost || exit 1
    printf '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"%s"}}' "$1" |
      kube create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" --filename - > /dev/null
  )
}
# Prints those of the named pods that are outdated.
outdated_of() { of_pods " in ($(echo "$@" | tr ' ' ,)),controller-revision-hash!=$revision" '{.items[*].metadata.name}'; }

[ $# = 1 ] && [ -d "$1" ] || fail "usage: $0 FOLDER, the kustomization that the cluster runs, such as deploy/kubernetes/base" 2
case $within in 0* | *[!0-9]*) fail "WITHIN is $within: use a number of seconds, at least 1" 2 ;; esac
manifests=$(kubectl kustomize "$1")
autoscale=$(of_set '{.spec.template.spec.containers[*].env[?(@.name=="CARILLON_AUTOSCALE")].value}')
if [ "${autoscale:-off}" != off ] && ! printf '%s\n' "$manifests" | grep -q 'name: CARILLON_AUTOSCALE$'; then
  fail "$1 would turn autoscaling off: pass deploy/kubernetes/autoscale, or run \`kubectl apply -k $1\` first if that is what you want"
fi
spec=.spec.template.spec
placement=$(of_manifests "{$spec.topologySpreadConstraints}|{$spec.nodeSelector}|{$spec.tolerations}|\
{$spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution}")
IFS='|' read -r constraints selector tolerated affinity << END
$placement
END
# The skew that the manifests allow between zones; empty for a soft constraint. kubectl prints members in alphabetical order.
skew=$(echo "$constraints" |
  sed -n 's|.*"maxSkew":\([0-9]*\),[^{}]*"topology.kubernetes.io/zone","whenUnsatisfiable":"DoNotSchedule".*|\1|p')
check_zones

# A StatefulSet from an earlier release may have a partition, which cannot be combined with OnDelete.
kube patch statefulset carillon --type merge --patch '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}'
kube apply --kustomize "$1"
# An earlier overlay had two constraints with one key. When `apply` removes one of those, it removes both.
[ -z "$constraints" ] || kube patch statefulset carillon --type merge \
  --patch "{\"spec\":{\"template\":{\"spec\":{\"topologySpreadConstraints\":$constraints}}}}"
await 'Kubernetes has seen the change' is_observed
while :; do
  await 'all pods are ready' are_ready
  revision=$(of_set '{.status.updateRevision}')
  outdated=$(outdated_of $ready)
  [ -n "$outdated" ] || break
  await "${outdated##* } can be replaced" evict "${outdated##* }"
done
for pod in $lost; do
  echo "$pod is not running and is not a member: it will be up to date when it starts"
  [ -z "$(outdated_of "$pod")" ] || kube delete pod "$pod" --wait=false
done
echo "all ${lost:+other }pods are up to date"
