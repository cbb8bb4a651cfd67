/** Whole commands on a region of three real agents: an export, and undos of a hundredth and a tenth of its rows. */
import { join } from "node:path";
import { expectThat, Fleet, outputOf } from "@patina/testkit";
import { type Figure, figure } from "../report.js";
import { writeOwned } from "../load/owned-rows.js";
import type { Suite } from "./suite.js";

const WITHIN_MS = 600_000;

export const undoSuite: Suite = async ({ isQuick, dir }) => {
  const rows = isQuick ? 100_000 : 1_000_000;
  const settings = { "checkpoint.schedule": "off" };
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 3 }, machines: 0, settings: () => settings });
  const figures: Figure[] = [];
  const timed = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const began = performance.now();
    await work();
    figures.push(figure({ name, unit: "s", values: [(performance.now() - began) / 1000] }));
    await fleet.untilEqual("iad", WITHIN_MS);
  };
  try {
    await timed(`write ${rows} rows as objects`, async () => writeOwned(fleet.workers, "PUT", rows));
    await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
    const exporting = ["checkpoint", "export", fleet.checkpoints, "--region", "iad", join(dir, "past.db")];
    await timed("export them", async () => outputOf(fleet.patina(...exporting)));
    for (const deleted of [rows / 100, rows / 10]) {
      await writeOwned(fleet.workers, "DELETE", deleted);
      await fleet.untilEqual("iad", WITHIN_MS);
      await timed(`undo the deletion of ${deleted}`, async () => {
        const said = await outputOf(fleet.patina("region", "undo", "iad", "--to", "latest", "--yes"));
        expectThat(said.includes(`\n${deleted} rows written`), said);
      });
    }
    return figures;
  } finally {
    await fleet.stop();
  }
};
