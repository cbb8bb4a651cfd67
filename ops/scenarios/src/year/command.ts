/** `npm run scenarios -- year`: a fleet's operations and accidents of a year, in minutes. Exits with 1 if a promise breaks. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { hasRelease } from "@patina/testkit";
import { playSeeds, type SeededCommand } from "../runner/command.js";
import { chosen } from "../runner/plan.js";
import { Report } from "../runner/report.js";
import { installPackage } from "./package.js";
import { type Episode, OPERATIONS, planShortYear, planYear } from "./plan.js";
import { playYear } from "./year.js";

export const YEAR_COMMAND: SeededCommand<{ readonly isShort: boolean; readonly installed: string | undefined }> = {
  name: "year",
  event: "operation",
  kinds: OPERATIONS,
  options: { short: { type: "boolean" }, installed: { type: "string" } },
  usage: `[--short] [--installed DIR]
  --short plays four fixed episodes. DIR has an installed package; by default this checkout is packed and installed.`,
  parse: ({ short, installed }) => ({
    isShort: short === true,
    installed: typeof installed === "string" ? resolve(installed) : undefined,
  }),
  async run(order) {
    if (order.isKept) process.env["PATINA_KEEP"] = "1";
    const dir = mkdtempSync(join(tmpdir(), "patina-package-"));
    try {
      const installed = order.installed ?? (await installPackage(dir));
      return await playSeeds(order.seeds, async (seed) => {
        const episodes = playable(chosen(order.isShort ? planShortYear() : planYear(seed), order));
        const { say } = new Report();
        const breaks = await playYear({ seed, episodes, installed, say });
        for (const line of breaks) say(`FAILED  ${line}`);
        return breaks.length === 0 ? 0 : 1;
      });
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
};

function playable(episodes: Episode[]): Episode[] {
  if (hasRelease("b5eda3d")) return episodes;
  process.stdout.write("this copy of the source lacks the history with b5eda3d, so no year upgrades from it\n");
  return chosen(episodes, { without: ["upgrade"] });
}
