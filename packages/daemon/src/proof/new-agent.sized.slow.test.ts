/** A new agent joins a region that has already forgotten deletions. */
import { defaultAgentConfig } from "@patina/replication";
import { must } from "@patina/base";
import { sized } from "@patina/base/testing";
import { afterEach, expect, test, vi } from "vitest";
import { expectEverywhere, QUICK_ROUNDS, Region, write } from "../testing/region.ts";

const ROWS = sized(1200, 12_000);
const AT_ONCE = 100;
const KEPT_EACH = 100;
/** Deletions may be forgotten at once, which saves minutes. */
const CONFIG = {
  ...defaultAgentConfig,
  tombstoneTtlMs: 0,
  tombstoneTtlMinMs: 0,
  syncEveryMs: 100,
  gossip: QUICK_ROUNDS,
};

let region: Region;
afterEach(async () => region.close());

test(`a new agent gets the remaining rows of ${ROWS} written in bulk, and no deleted row`, async () => {
  region = await Region.of(3, CONFIG);
  const [writer] = await Promise.all([region.start(0), region.start(1)]);
  const ids = Array.from({ length: ROWS }, (_, n) => String(n).padStart(5, "0"));
  const left = ids.filter((_, n) => n % KEPT_EACH === 0);
  const batches = Array.from({ length: ROWS / AT_ONCE }, (_, n) => ids.slice(n * AT_ONCE, (n + 1) * AT_ONCE));
  for (const batch of batches) await write(must(writer, "an agent"), batch);
  for (const batch of batches)
    await write(
      must(writer, "an agent"),
      batch.filter((id) => !left.includes(id)),
      true,
    );
  await expectEverywhere(region, left);
  const remembered = (): number[] =>
    region.members.map(({ database }) => Number(database.read("SELECT count(*) FROM _patina_tombstones")[0]?.[0]));
  await vi.waitFor(() => expect(Math.max(...remembered())).toBe(0), { timeout: 40_000, interval: 100 });
  await region.start(2);
  await expectEverywhere(region, left);
});
