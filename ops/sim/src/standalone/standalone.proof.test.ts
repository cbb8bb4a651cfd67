/** Many more random episodes in regions without routers. */
import { expect, test } from "vitest";
import { episodesOf, playStandalone } from "./standalone-region.ts";

const SEEDS = 40;

test.each([1, 2, 3])("random episodes break no rule in a region of %i", { timeout: 900_000 }, async (workers) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const episodes = episodesOf(seed, workers);
    const { violations } = await playStandalone(seed, workers, episodes);
    expect(violations, `seed ${seed}: ${JSON.stringify(episodes)}`).toEqual([]);
  }
});
