/** The shared volume for checkpoints is empty, and cannot be brought back. */
import { renameSync } from "node:fs";
import { join } from "node:path";
import { expectThat } from "@patina/testkit";
import { startMachine, waitUntilCovered } from "../data.js";
import type { Followed } from "../followed.js";

export const lostBucket: Followed = {
  name: "lost-bucket",
  title: "lost checkpoints are noticed, and the store is filled again",
  async follow({ deployment, page }) {
    const iad = { REGION: "iad" };
    await startMachine(deployment.agent("iad", 0), "s-1", "stored");
    await waitUntilCovered(deployment, "iad");
    const objects = join(deployment.volume, "v1/iad");
    renameSync(objects, `${objects}-lost`);
    expectThat((await page.nextFails("checkpoint verify --quick", iad)).includes("missing"), "the loss is noticed");
    await page.next("checkpoint create", iad);
    await page.next("checkpoint drill", iad);
    expectThat(/\bnothing\b/.test(await page.next("checkpoint info", iad)), "nothing is lost any more");
    await page.next("checkpoint verify --quick", iad);
  },
};
