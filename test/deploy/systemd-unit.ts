/**
 * Directives of systemd 247 that our units may use, by section. All others are refused.
 * See systemd.unit(5), systemd.service(5), systemd.exec(5), systemd.kill(5).
 */
const known: Readonly<Record<string, readonly string[]>> = {
  Unit: ['Description', 'Documentation', 'Wants', 'After', 'StartLimitIntervalSec', 'StartLimitBurst', 'RequiresMountsFor'],
  Service: [
    ...[
      'Type',
      'User',
      'Group',
      'Environment',
      'RuntimeDirectory',
      'RuntimeDirectoryMode',
      'ExecStartPre',
      'ExecStart',
      'ExecStartPost',
      'ExecReload',
      'WorkingDirectory',
      'StateDirectory'
    ],
    ...['StateDirectoryMode', 'UMask', 'LimitNOFILE', 'Restart', 'RestartSec', 'RestartPreventExitStatus', 'KillMode'],
    ...['KillSignal', 'TimeoutStopSec', 'SuccessExitStatus', 'NoNewPrivileges', 'CapabilityBoundingSet', 'AmbientCapabilities'],
    ...['ProtectSystem', 'ProtectHome', 'PrivateTmp', 'PrivateDevices', 'ProtectClock', 'ProtectHostname', 'ProtectKernelLogs'],
    ...['ProtectKernelModules', 'ProtectKernelTunables', 'ProtectControlGroups', 'ProtectProc', 'RestrictAddressFamilies'],
    ...['RestrictNamespaces', 'RestrictRealtime', 'RestrictSUIDSGID', 'LockPersonality', 'RemoveIPC', 'SystemCallArchitectures'],
    ...['SystemCallFilter', 'SystemCallErrorNumber', 'EnvironmentFile', 'LoadCredential', 'TimeoutStartSec', 'Nice'],
    'ReadWritePaths'
  ],
  Timer: ['OnCalendar', 'Persistent'],
  Install: ['WantedBy']
}

/** Matches a specifier that systemd 247 does not know. It would ignore the whole line. */
const specifier = /%(?![%CEHILNSTVbfghijlmnopstuv])/

export type Unit = ReadonlyMap<string, readonly string[]>

/** Values by `Section.Directive`, in order. @throws {Error} with a line that is malformed, or has an unknown directive or specifier */
export function unitOf(text: string): Unit {
  const unit = new Map<string, string[]>()
  let section = ''
  for (const [index, line] of text.split('\n').entries()) {
    if (line === '' || line.startsWith('#')) continue
    const head = /^\[(\w+)\]$/.exec(line)
    const pair = /^([A-Za-z]+)=(.*)$/.exec(line)
    if (head !== null) section = head[1]!
    else if (pair === null || known[section]?.includes(pair[1]!) !== true || specifier.test(pair[2]!))
      throw new Error(`line ${index + 1}: ${line}`)
    else unit.set(`${section}.${pair[1]}`, [...(unit.get(`${section}.${pair[1]}`) ?? []), pair[2]!])
  }
  return unit
}
