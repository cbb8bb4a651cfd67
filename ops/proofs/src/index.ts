/** The tiers of tests, and the parts of the proof runner that `ops/dev` uses too: .github/CONTRIBUTING.md. */
export { copyCheckout } from "./copy-checkout.ts";
export { killDescendants } from "./descendants.ts";
export { entriesOf } from "./entries.ts";
export { librariesHash } from "./libraries.ts";
export { loadPlantedBugs, withBug } from "./planted-bug.ts";
export { readResults, type Result, type Results } from "./results.ts";
export { hasTrait, runsIn, testFilesIn, tierOf, TIERS } from "./tiers.ts";
export { type Failure, OUTCOMES, type TestReport } from "./verdicts.ts";
