/** Records a fleet of `LAST_RELEASE`, once that release is published: `node ops/e2e/src/releases/record.ts`. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { buildRelease, LAST_RELEASE, needsRecordings, runInSandbox } from "@patina/testkit";
import { archiveOf } from "./facts.ts";

const archive = archiveOf(LAST_RELEASE);
const obstacle = existsSync(archive)
  ? `${archive} exists, and must never be replaced. Point LAST_RELEASE to the new release first.`
  : needsRecordings().meta.skipReason;
if (obstacle !== undefined) {
  process.stderr.write(`Cannot record ${LAST_RELEASE}: ${obstacle}\n`);
  process.exit(2);
}
// A build needs the registry, which the sandbox does not reach.
const release = buildRelease(LAST_RELEASE);
process.exitCode = await runInSandbox(join(import.meta.dirname, "record.sandboxed.ts"), [release], false);
if (process.exitCode === 0) process.stdout.write(`recorded ${archive}\n`);
