/** The tiers of tests, and the parts of the proof runner that `ops/dev` uses too: .github/CONTRIBUTING.md. */
export { copyCheckout } from "./copy-checkout.js";
export { killDescendants } from "./descendants.js";
export { loadPlantedBugs, withBug } from "./planted-bug.js";
export { hasTrait, runsIn, testFilesIn, tierOf, TIERS } from "./tiers.js";
export type { Failure, TestReport } from "./verdicts.js";
