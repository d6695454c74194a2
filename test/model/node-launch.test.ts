import t from 'tap'
import { ownLaunch } from '../../model/node-launch.ts'

t.test('own launch: agents, flags for the program and for V8 → left out; those for packages and connections → kept', async t => {
  const kept = ['--tls-min-v1.3', '--dns-result-order', 'ipv4first', '--max_http_header_size=9000', '-r', './.pnp.cjs']
  const execArgv = ['--import', 'tsx', '--inspect-brk', ...kept, '--max-old-space-size=64', '--input-type=module', '-e', '1']
  t.same(ownLaunch({ execArgv, env: {} }).execArgv, kept)
  const yarn = '--require "/my \\"own\\" app/.pnp.cjs" --experimental-loader=file:///app/.pnp.loader.mjs'
  const env = { TZ: 'UTC', WATCH_REPORT_DEPENDENCIES: '1', NODE_OPTIONS: `-r "/a --no-warnings b.js"  ${yarn} --import=agent` }
  t.strictSame(ownLaunch({ execArgv: [], env }).env, { TZ: 'UTC', NODE_OPTIONS: yarn })
})
