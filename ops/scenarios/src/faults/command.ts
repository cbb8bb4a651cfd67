/** `npm run scenarios -- faults`: real agents under random faults. Exits with 1 if a check fails. */
import { fileURLToPath } from "node:url";
import { runInSandbox, whyNoRealNetwork } from "@patina/testkit";
import { playSeeds, type SeededCommand } from "../runner/command.ts";
import { KINDS } from "./plan.ts";
import type { RunOptions } from "./sandboxed.ts";

const SANDBOXED = fileURLToPath(new URL("./sandboxed.ts", import.meta.url));
const MINUTES_MAX = 24 * 60;

export const FAULTS_COMMAND: SeededCommand<{ readonly durationMs: number }> = {
  name: "faults",
  event: "kind of fault",
  kinds: KINDS,
  options: { minutes: { type: "string", default: "2" } },
  usage: "[--minutes M]",
  parse(values) {
    const minutes = Number(values["minutes"]);
    if (!(minutes > 0 && minutes <= MINUTES_MAX)) throw new Error(`--minutes takes a number up to ${MINUTES_MAX}`);
    return { durationMs: minutes * 60_000 };
  },
  async run({ seeds, isKept, ...options }) {
    const reason = whyNoRealNetwork();
    if (reason !== undefined) {
      process.stdout.write(`faults: skipped: ${reason}\n`);
      return 0;
    }
    return playSeeds(seeds, async (seed) =>
      runInSandbox(SANDBOXED, [JSON.stringify({ ...options, seed } satisfies RunOptions)], isKept),
    );
  },
};
