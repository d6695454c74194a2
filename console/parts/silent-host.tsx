import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { presentHosts } from '../model/attention.ts'
import { durationText, oneLine } from '../model/text.ts'
import type { Polled } from '../polling.ts'

const othersMax = 8

/** Warns that the host serving this page does not answer, and links to the console on other hosts. */
export function SilentHost({
  cluster: { value, failure, isAnswered, failingSinceMs }
}: {
  readonly cluster: Polled<ClusterShown>
}) {
  if (failure === undefined) return null
  const hosts = value === undefined ? [] : presentHosts(value)
  const own = hosts.find(({ http }) => isHere(http))
  const others = hosts.filter(host => host !== own && host.state === 'up' && isLink(host.http)).slice(0, othersMax)
  return (
    <section class="panel bad" role="alert">
      <p>
        <strong>
          {own === undefined ? 'The host that serves this page' : oneLine(own.name)}{' '}
          {isAnswered ? 'has been returning errors' : 'has not answered'}
        </strong>{' '}
        for {durationText(Date.now() - failingSinceMs)}: {oneLine(failure, 400)}.
        {value === undefined ? '' : ' The information below is out of date.'}
      </p>
      {others.length > 0 && (
        <p>
          Continue at{' '}
          {others.map(({ name, http }, index) => (
            <span key={name}>
              {index === 0 ? '' : ', '}
              <a href={`${http}/console${location.hash}`}>{oneLine(name)}</a>
            </span>
          ))}
          .
        </p>
      )}
    </section>
  )
}

function isHere(http: string): boolean {
  return isLink(http) && new URL(http).host === location.host
}

/** Host addresses come from the cluster. Only an HTTP or HTTPS URL may become a link. */
function isLink(http: string): boolean {
  return /^https?:\/\//.test(http) && URL.canParse(http)
}
