import { createRequire } from 'node:module'

/*
 * The NATS library is CommonJS. In an ESM bundle it finds Node's own modules only through a global `require`. So one is lent while
 * the client's modules are evaluated, and applications need no banner in their bundles.
 */

/** Only an ESM bundle has a `require`, the bundler's stand-in, without a `module`. Other programs keep their globals untouched. */
const isEsmBundle = typeof require === 'function' && typeof module === 'undefined'
const isLent = isEsmBundle && !('require' in globalThis)
if (isLent) globalThis.require = createRequire(process.execPath)

export function withdrawRequire(): void {
  if (isLent) Reflect.deleteProperty(globalThis, 'require')
}
