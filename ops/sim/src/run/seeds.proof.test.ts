/** Two hundred seeds. `few-seeds.sized.cpu.slow.test.ts` runs the first thirty, and `npm run sim -- --seeds 1000` as many as you like. */
import { testSeeds } from "../testing/seed-suite.ts";

testSeeds(31, 230);
