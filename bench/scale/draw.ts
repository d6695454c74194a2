import { readFileSync, writeFileSync } from 'node:fs'
import { publishedCosts, throughputSvg } from './published-costs.ts'

/* `node build/bench/scale/draw.js` draws docs/more-hosts.svg from the table beside it. */
writeFileSync('docs/more-hosts.svg', throughputSvg(publishedCosts(readFileSync('docs/performance.md', 'utf8'))))
