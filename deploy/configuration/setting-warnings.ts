import { type HostSettings, settings } from './configuration-schema.ts'

/** Settings whose small values are valid, but were probably meant in a larger unit. 0 has a meaning of its own. */
const plausible = [
  ['healAfterMs', 60_000, 'a minute, so even a restart may take a host out of the cluster: for 30 minutes, write 1800000'],
  ['requestTimeoutMs', 50, '50 ms, so even normal requests may time out: for 2 seconds, write 2000'],
  ['httpDrainMs', 100, '100 ms, so a load balancer cannot detect in time that the host is stopping: for 5 seconds, write 5000'],
  [
    'autoscaleCooldownMs',
    1_000,
    'a second, so the load caused by one scaling step may trigger another: for 2 minutes, write 120000'
  ],
  ['storageDivideBytes', 65_536, '64 KiB, so even a tiny table is divided, which cannot be undone: for 4 GiB, write 4294967296'],
  ['hotCacheBytes', 65_536, '64 KiB, so hardly any records are cached: for 16 MiB, write 16777216'],
  ['keyIndexBytes', 65_536, '64 KiB, so hardly any bucket gets a key index: for 64 MiB, write 67108864'],
  ['bytesPerSecond', 1_024, '1 KiB, so a client can send hardly any requests: for 10 MiB, write 10485760']
] as const

/** A host logs these as it starts, and `carillon config check` prints them. */
export function settingWarnings(given: HostSettings): { key: string; value: number; text: string }[] {
  const small = plausible
    .filter(([name, least]) => given[name] > 0 && given[name] < least)
    .map(([name, , text]) => {
      const { key } = settings.find(setting => setting.name === name)!
      return { key, value: given[name], text: `${key} is less than ${text}` }
    })
  if (!given.healToTwo || given.healAfterMs > 0) return small
  return [
    ...small,
    { key: 'healAfterMs', value: 0, text: 'healToTwo has no effect while healAfterMs is 0: set healAfterMs as well' }
  ]
}
