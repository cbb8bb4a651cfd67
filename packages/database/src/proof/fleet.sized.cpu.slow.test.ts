/**
 * Compares stores with an oracle. Whatever happens, in whatever order, each store shows the greatest stamps that it
 * holds.
 */
import * as fc from "fast-check";
import { sized } from "@patina/base/testing";
import { afterAll, expect, test } from "vitest";
import { FLEET_SCHEMA, fleetStep, perform, WALL_MS } from "../testing/fleet-steps.ts";
import { Fleet } from "../testing/fleet.ts";
import { Scratch } from "../testing/scratch-database.ts";

/** `PATINA_PROOF=20 npm test -- proof/fleet` runs twenty times as many histories. */
const RUNS = sized(15, 60) * Number(process.env["PATINA_PROOF"] ?? 1);
const STEPS_MAX = 60;
const NODES = 3;

const scratch = new Scratch("fleet");
afterAll(() => scratch.remove());

test(
  `${RUNS} random histories of ${NODES} stores: rows, digests, holdings and stamps match the oracle after every step`,
  { timeout: 0 },
  async () => {
    let steps = 0;
    await fc.assert(
      fc.property(fc.array(fleetStep, { minLength: 20, maxLength: STEPS_MAX, size: "max" }), async (history) => {
        const fleet = new Fleet(NODES, FLEET_SCHEMA, WALL_MS, scratch);
        try {
          for (const step of history) {
            fleet.check(await perform(fleet, step));
            steps++;
          }
          for (const node of fleet.nodes) fleet.deliver(node, fleet.log.toReversed());
          fleet.check(fleet.nodes);
          expect(new Set(fleet.nodes.map(({ database }) => database.digest())).size).toBe(1);
        } finally {
          fleet.close();
        }
      }),
      { numRuns: RUNS, endOnFailure: process.env["PATINA_SHRINK"] === "0" }, // Planted bugs only need a failure, not a minimal one.
    );
    expect(steps).toBeGreaterThan(RUNS * sized(10, 20));
    process.stdout.write(`fleet: ${steps} steps checked in ${RUNS} histories\n`);
  },
);
