/** Copying a region from another fleet's store. */
import { expect, onTestFinished, test } from "vitest";
import { RestorableRegion } from "../testing/restorable-region.ts";

test("if the source lacks the region, the error names the regions that it has", async () => {
  const [production, staging] = [new RestorableRegion(), new RestorableRegion()];
  for (const region of [production, staging]) onTestFinished(async () => region.close());
  await (await production.start()).take("base");
  const fleet = { regions: { stg: [] }, global: [], checkpoints: staging.bucket.url };
  const copying = staging.restore("latest", { fleet, cluster: "stg", source: await production.open() });
  await expect(copying).rejects.toThrow("has no checkpoint of stg, only of iad");
});
