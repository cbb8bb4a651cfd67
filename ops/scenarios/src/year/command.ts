/** `npm run scenarios -- year`: a fleet's operations and accidents of a year, in minutes. Exits with 1 if a promise breaks. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { buildRelease, hasRelease, runInSandbox, whyNoRealNetwork } from "@patina/testkit";
import { playSeeds, type SeededCommand } from "../runner/command.ts";
import { chosen } from "../runner/plan.ts";
import { copyPackage, installPackage } from "./package.ts";
import { type Episode, OPERATIONS, planShortYear, planYear } from "./plan.ts";
import type { YearOrder } from "./year.ts";

const SANDBOXED = fileURLToPath(new URL("./sandboxed.ts", import.meta.url));

export const YEAR_COMMAND: SeededCommand<{ readonly isShort: boolean; readonly installed: string | undefined }> = {
  name: "year",
  event: "operation",
  kinds: OPERATIONS,
  options: { short: { type: "boolean" }, installed: { type: "string" } },
  usage: `[--short] [--installed DIR]
  --short plays four fixed episodes. DIR has an installed package; by default this checkout is packed and installed,
  and for --short only copied.`,
  parse: ({ short, installed }) => ({
    isShort: short === true,
    installed: typeof installed === "string" ? resolve(installed) : undefined,
  }),
  async run(order) {
    const reason = whyNoRealNetwork();
    if (reason !== undefined) {
      process.stdout.write(`year: skipped: ${reason}\n`);
      return 0;
    }
    if (order.isKept) process.env["PATINA_KEEP"] = "1";
    const dir = mkdtempSync(join(tmpdir(), "patina-package-"));
    try {
      const installed = order.installed ?? (await (order.isShort ? copyPackage : installPackage)(dir));
      return await playSeeds(order.seeds, async (seed) => {
        const episodes = chosen(order.isShort ? planShortYear() : planYear(seed), order).filter(isPlayable);
        const from = episodes[0]?.from;
        // A build needs the registry, which the sandbox does not reach.
        const year: YearOrder = { seed, episodes, installed, ...(from && { release: buildRelease(from) }) };
        return runInSandbox(SANDBOXED, [JSON.stringify(year)], order.isKept);
      });
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
};

function isPlayable({ from }: Episode): boolean {
  if (from === undefined || hasRelease(from)) return true;
  process.stdout.write(
    `this copy of the source lacks the history with ${from}, so the year does not upgrade from it\n`,
  );
  return false;
}
