import { runThird } from './shared.mjs'

await runThird(1)
