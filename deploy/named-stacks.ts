import { nameModulesInStacks } from '../ops/profile/bundle-positions.ts'

// Each bundle imports this first.
nameModulesInStacks()
