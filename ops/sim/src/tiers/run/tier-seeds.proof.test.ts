/**
 * Two hundred fleets. `few-tier-seeds.sized.cpu.slow.test.ts` runs the first sixty, and `npm run sim -- --tiers --seeds 1000` as many as you
 * like.
 */
import { testTierSeeds } from "../testing/tier-seed-suite.ts";

testTierSeeds(61, 200);
