// The console shows these words, so this runs in a browser, too.
import { type Advice, adviceOf, way } from '../remedy.ts'
import type { Misplacement } from './misplacement.ts'

/** The commands that let a host in as it is, each as the words after `carillon`. Only a host that waits has some. */
export function overrideOf({ host, stage }: Misplacement): readonly (readonly string[])[] {
  return stage === 'waiting' ? [['join', host], ['commit']] : []
}

/** Names both values. */
export function differenceOf({ kind, value, expected }: Misplacement): string {
  if (kind === 'dc_unknown') return `its dc is ${value}, but the cluster has only ${expected.join(', ')}`
  return `its zone is ${value}${kind === 'zone_missing' ? ', the default' : ''}, but other hosts are in ${expected.join(', ')}`
}

/** The words for the host's own log, and for the health of the cluster. */
export function misplacementText(found: Misplacement): Advice & { readonly detail: string } {
  const { host, stage, setting, value, expected } = found
  const correction = `restart ${host} with the right ${setting}, such as ${expected[0]}`
  switch (stage) {
    case 'outside':
      return {
        detail: `${host} is not allowed to join: ${differenceOf(found)}`,
        remedy: `${correction}. To create the datacenter ${value}, start its first host with the "gateway.join" setting and without the "join" setting. If ${value} is correct and the cluster’s first host was misconfigured, see docs/datacenters.md#a-wrong-or-missing-dc-setting`
      }
    case 'waiting': {
      const commands = overrideOf(found).map(words => `carillon ${words.join(' ')}`)
      return {
        detail: `${host} is waiting to join: ${differenceOf(found)}`,
        ...adviceOf([way(correction), way(`if ${value} is correct, let the host join`, ...commands)])
      }
    }
    default:
      return {
        detail: `${host} seems to have been started without the zone setting: ${differenceOf(found)}`,
        ...adviceOf([
          way(`start a host with the zone that ${host} should have; see docs/zones.md#a-wrong-or-missing-zone`),
          way(`then let ${host} leave`, `carillon leave ${host}`, 'carillon commit')
        ])
      }
  }
}
