/**
 * Runs inside a sandbox: plays one scenario and exits. `main.ts` starts it as the first process of a process namespace, so that
 * everything it has started ends with it.
 */
import { parseArgs } from "node:util";
import { must } from "@patina/base";
import { REAL_SCENARIOS } from "./list.js";
import { playScenario } from "./play.js";

const INTERRUPTED = 130;

const { values, positionals } = parseArgs({
  options: { short: { type: "boolean", default: false }, members: { type: "string" } },
  allowPositionals: true,
});
const [name, dir] = positionals;
// The kernel ignores signals to the first process of a namespace unless it handles them.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(INTERRUPTED));
process.stdin.on("end", () => process.exit(INTERRUPTED)).resume();

const hasPassed = await playScenario(
  must(
    REAL_SCENARIOS.find((scenario) => scenario.name === name),
    "a scenario of the list",
  ),
  {
    dir: must(dir, "an empty directory"),
    isShort: values.short,
    members: values.members === undefined ? undefined : Number(values.members),
  },
);
process.exit(hasPassed ? 0 : 1);
