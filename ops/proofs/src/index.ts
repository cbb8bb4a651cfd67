/** The tiers of tests, and the parts of the proof runner that `ops/dev` uses too: .github/CONTRIBUTING.md. */
export { copyCheckout } from "./copy-checkout.js";
export { killDescendants } from "./descendants.js";
export { entriesOf } from "./entries.js";
export { loadPlantedBugs, withBug } from "./planted-bug.js";
export { readResults, type Result, type Results } from "./results.js";
export { hasTrait, runsIn, testFilesIn, tierOf, TIERS } from "./tiers.js";
export { type Failure, OUTCOMES, type TestReport } from "./verdicts.js";
