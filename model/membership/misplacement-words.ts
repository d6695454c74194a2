// The console shows these words, so this runs in a browser, too.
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
export function misplacementText(found: Misplacement): { readonly detail: string; readonly remedy: string } {
  const { host, stage, setting, value, expected } = found
  const correction = `restart ${host} with the right ${setting}, such as ${expected[0]}`
  switch (stage) {
    case 'outside':
      return {
        detail: `${host} is not let in: ${differenceOf(found)}`,
        remedy: `${correction}. To found ${value}, start its first host with gateway.join and without join. If the cluster’s first host should have had ${value}, see docs/datacenters.md#a-wrong-or-forgotten-dc`
      }
    case 'waiting': {
      const commands = overrideOf(found).map(words => `carillon ${words.join(' ')}`)
      return {
        detail: `${host} waits: ${differenceOf(found)}`,
        remedy: `${correction}. If ${value} is right, run ${commands.join(', then ')}`
      }
    }
    default:
      return {
        detail: `${host} seems to lack the setting zone: ${differenceOf(found)}`,
        remedy: `start a host with the zone that ${host} should have, then run carillon leave ${host} and carillon commit; see docs/zones.md#a-forgotten-zone`
      }
  }
}
