/** A disk changes bytes of an object that several checkpoints share. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { expectThat } from "@patina/testkit";
import { waitUntilEqual } from "../data.js";
import type { Followed } from "../followed.js";

/** Enough rows for several objects of 8 MB, or a new base would share none with an older one. */
const ROWS = 1500;
const ROW_BYTES = 16_000;

export const damagedCheckpoint: Followed = {
  name: "damaged-checkpoint",
  title: "a test restore finds damaged bytes, and the next base replaces them",
  async follow({ deployment, page, say }) {
    const padding = "x".repeat(ROW_BYTES);
    const rows = Array.from({ length: ROWS }, (_, n) =>
      JSON.stringify({ id: `d-${n}`, app: "large", address: `${n}${padding}` }),
    );
    await deployment.agent("iad", 0).client.load("machines", new TextEncoder().encode(rows.join("\n")));
    await waitUntilEqual(deployment.agents("iad"));
    const { status, stdout, stderr } = await deployment.patina("checkpoint", "create", "--region", "iad", "-o", "json");
    expectThat(status === 0, stderr);
    const [taken] = JSON.parse(stdout) as { id: string; content: { chunks: { id: string }[] } }[];
    const { id, content } = must(taken, "a checkpoint");
    const damaged = must(content.chunks[1], "a second object").id;
    const path = join(deployment.volume, "v1/iad/img", damaged.slice(0, 2), damaged);
    writeFileSync(path, readFileSync(path).fill(0, 10, 50));
    say(`one of ${content.chunks.length} objects is damaged`);

    const iad = { REGION: "iad", CHECKPOINT: id };
    expectThat((await page.nextFails("checkpoint drill", iad)).includes(damaged), "the damaged object is named");
    const base = must(/g\d{6}-\S+/.exec(await page.next("checkpoint create", iad))?.[0], "the new base's id");
    await page.next("checkpoint drill", { ...iad, BASE: base });
    const shown = await deployment.patina("checkpoint", "show", base, "--region", "iad", "-o", "json");
    const isShared = shown.stdout.includes(damaged);
    const told = await (isShared ? page.next("checkpoint verify", iad) : page.nextFails("checkpoint verify", iad));
    expectThat(told.includes(isShared ? "whole" : damaged), `only shared content is repaired: ${told}`);
  },
};
