import {
  anyOf,
  exactly,
  listOf,
  mapOf,
  matching,
  object,
  oneOf,
  port,
  type Schema,
  someText,
  text,
  whole,
  yesOrNo
} from './schema-parts.ts'
import { podSpec } from './pod-schema.ts'

/*
 * The part of the Kubernetes API (1.29 and later) and of kustomize that our files use. All other fields are refused.
 */

const label = matching('^(?:[a-z0-9.-]+/)?[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$')
const objectName = matching('^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$')
const labels: Schema = { type: 'object', propertyNames: label, additionalProperties: { type: 'string', maxLength: 63 } }
const metadata = object({ name: objectName, namespace: objectName, labels }, 'name')
const selector = object({ matchLabels: labels }, 'matchLabels')

function kind(
  apiVersion: string,
  name: string,
  fields: Readonly<Record<string, Schema>>,
  ...required: readonly string[]
): Schema {
  return object(
    { apiVersion: exactly(apiVersion), kind: exactly(name), metadata, ...fields },
    'apiVersion',
    'kind',
    'metadata',
    ...required
  )
}

const servicePort = object({ name: someText, port, targetPort: someText, protocol: oneOf('TCP') }, 'name', 'port')
const peer = object({ podSelector: selector, namespaceSelector: selector })
const policyPort = object({ protocol: oneOf('TCP'), port: anyOf(port, someText) }, 'port')

const claimSpec = object(
  {
    accessModes: listOf(oneOf('ReadWriteOnce', 'ReadWriteOncePod')),
    storageClassName: objectName,
    resources: object({ requests: object({ storage: matching('^[0-9]+(?:Mi|Gi|Ti)$') }, 'storage') }, 'requests')
  },
  'accessModes',
  'resources'
)
const claim = object({ metadata: object({ name: objectName }, 'name'), spec: claimSpec }, 'metadata', 'spec')
const template = object({ metadata: object({ labels }, 'labels'), spec: podSpec }, 'metadata', 'spec')

const cronJobSpec = object(
  {
    schedule: matching('^(?:[0-9*]+ ){4}[0-9*]+$'),
    concurrencyPolicy: oneOf('Allow', 'Forbid', 'Replace'),
    jobTemplate: object({ spec: object({ backoffLimit: whole, activeDeadlineSeconds: whole, template }, 'template') }, 'spec')
  },
  'schedule',
  'jobTemplate'
)

const statefulSetSpec = object(
  {
    serviceName: objectName,
    replicas: whole,
    podManagementPolicy: oneOf('OrderedReady', 'Parallel'),
    minReadySeconds: whole,
    updateStrategy: object({ type: oneOf('RollingUpdate', 'OnDelete') }, 'type'),
    persistentVolumeClaimRetentionPolicy: object({
      whenDeleted: oneOf('Retain', 'Delete'),
      whenScaled: oneOf('Retain', 'Delete')
    }),
    selector,
    template,
    volumeClaimTemplates: listOf(claim)
  },
  'serviceName',
  'selector',
  'template'
)

const rbac = 'rbac.authorization.k8s.io'

function roleOf(name: 'ClusterRole' | 'Role'): Schema {
  const rule = object(
    {
      apiGroups: listOf(text),
      resources: listOf(someText),
      resourceNames: listOf(someText),
      verbs: listOf(oneOf('get', 'update'))
    },
    'apiGroups',
    'resources',
    'verbs'
  )
  return kind(`${rbac}/v1`, name, { rules: listOf(rule) }, 'rules')
}

function bindingOf(role: 'ClusterRole' | 'Role'): Schema {
  const subject = object(
    { kind: exactly('ServiceAccount'), name: objectName, namespace: objectName },
    'kind',
    'name',
    'namespace'
  )
  return kind(
    `${rbac}/v1`,
    `${role}Binding`,
    {
      roleRef: object({ apiGroup: exactly(rbac), kind: exactly(role), name: objectName }, 'apiGroup', 'kind', 'name'),
      subjects: listOf(subject)
    },
    'roleRef'
  )
}

/** Schemas of the objects, by `kind`. */
export const kubernetesSchemas: Readonly<Record<string, Schema>> = {
  Namespace: kind('v1', 'Namespace', {}),
  ServiceAccount: kind('v1', 'ServiceAccount', { automountServiceAccountToken: yesOrNo }),
  ConfigMap: kind('v1', 'ConfigMap', { data: mapOf(text, '^[A-Za-z0-9._-]+$') }, 'data'),
  ClusterRole: roleOf('ClusterRole'),
  ClusterRoleBinding: bindingOf('ClusterRole'),
  Role: roleOf('Role'),
  RoleBinding: bindingOf('Role'),
  Service: kind(
    'v1',
    'Service',
    {
      spec: object(
        {
          type: oneOf('ClusterIP', 'LoadBalancer', 'NodePort'),
          clusterIP: exactly('None'),
          publishNotReadyAddresses: yesOrNo,
          selector: labels,
          ports: listOf(servicePort)
        },
        'ports'
      )
    },
    'spec'
  ),
  PodDisruptionBudget: kind(
    'policy/v1',
    'PodDisruptionBudget',
    { spec: object({ maxUnavailable: whole, minAvailable: whole, selector }, 'selector') },
    'spec'
  ),
  NetworkPolicy: kind(
    'networking.k8s.io/v1',
    'NetworkPolicy',
    {
      spec: object(
        {
          podSelector: selector,
          policyTypes: listOf(oneOf('Ingress', 'Egress')),
          ingress: listOf(object({ from: listOf(peer), ports: listOf(policyPort) }, 'from', 'ports'))
        },
        'podSelector'
      )
    },
    'spec'
  ),
  PersistentVolumeClaim: kind('v1', 'PersistentVolumeClaim', { spec: claimSpec }, 'spec'),
  CronJob: kind('batch/v1', 'CronJob', { spec: cronJobSpec }, 'spec'),
  StatefulSet: kind('apps/v1', 'StatefulSet', { spec: statefulSetSpec }, 'spec')
}

export const kustomizationSchema: Schema = object(
  {
    apiVersion: exactly('kustomize.config.k8s.io/v1beta1'),
    kind: exactly('Kustomization'),
    namespace: objectName,
    resources: listOf(someText),
    configMapGenerator: listOf(object({ name: objectName, files: listOf(someText) }, 'name', 'files')),
    patches: listOf(object({ path: someText, target: object({ kind: someText, name: objectName }, 'kind', 'name') }, 'path'))
  },
  'apiVersion',
  'kind',
  'resources'
)
