/** Records released fleets: `node ops/e2e/src/releases/record.ts NAME…`, where each name is that of an archive. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildRelease, CHECKOUT, runInSandbox } from "@patina/testkit";
import { build } from "rolldown";

// Releases before 0.6.0 run on Node.js 20, which strips no types.
const outfile = join(mkdtempSync(join(tmpdir(), "patina-preload-")), "preload.mjs");
const input = join(CHECKOUT, "ops/testkit/src/loopback/preload.ts");
await build({ input, platform: "node", output: { file: outfile } });
process.env["TESTKIT_PRELOAD"] = outfile;

for (const name of process.argv.slice(2)) {
  // A build needs the registry, which the sandbox does not reach.
  const release = buildRelease(name.replace(/-.*/, ""));
  const status = await runInSandbox(join(import.meta.dirname, "record.child.ts"), [name, release], false);
  process.stdout.write(`${name}: ${status === 0 ? "recorded" : "FAILED"}\n`);
  if (status !== 0) process.exitCode = status;
}
