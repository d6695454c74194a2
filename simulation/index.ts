/// <reference types="node" preserve="true" />
/** Runs your own actors on virtual time. This is what `carillon/simulation` exports; it does not depend on the store. */
export type { LinkWeather, MemoryNetwork } from '../bus/memory/memory-bus.ts'
export { NeverRests, Simulation, type WorldOptions } from './simulation.ts'
export type { RunningThread, SimulatedHost, ThreadOptions } from './cluster/simulated-host.ts'
export { TraceHash } from './trace-hash.ts'
export type { SeenMessage } from './cluster/watched-system.ts'
