/**
 * Slips of a configuration that leave every agent ready: each agent has a checkpoint store of its own, two advertise one address, and one
 * names a seed that never answers.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { freePorts } from "@patina/security/testing";
import { type Fleet, type Host, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";

/** Less than it takes to declare a member dead. */
const SKIPPED_SECONDS = 2;
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 3 }, SCHEDULED, { spawnSetup: true });
});

afterAll(async () => fleet.stop());

/** Agents report these faults only after they have lasted for up to minutes, so time is skipped meanwhile. */
async function reported(host: Host, words: string, meanwhile?: () => Promise<void>): Promise<void> {
  await until(
    `${host.name} reports: ${words}`,
    async () => {
      await meanwhile?.();
      await fleet.skip({ seconds: SKIPPED_SECONDS });
      const { warnings = [] } = await host.readiness();
      return warnings.some((warning) => warning.includes(words));
    },
    60_000,
  );
  expect(await host.client.text("/metrics")).toMatch(/^patina_setup_faults\{fault="[a-z-]+"\} 1$/m);
  expect(host.log()).toContain(words);
}

test("a store that agents do not share, a shared address and a silent seed are reported", async () => {
  const [first, second, third] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
  expect(await first.readiness()).toEqual({ ready: true, reasons: [], version: expect.any(String) });
  const nobody = `127.0.0.1:${await freePorts()}`;
  third.configure({ "gossip.seeds": [first.gossip, second.gossip, nobody] });
  for (const host of fleet.hosts())
    await host.restart({ "checkpoint.store": pathToFileURL(join(host.disk, "store")).href });
  await reported(third, `no answer from these seeds since this agent started: ${nobody}.`);
  await reported(third, "all agents of a cluster need the same checkpoint.store");
  await second.stop();
  second.configure({ "gossip.advertise": first.gossip, "gossip.seeds": [third.gossip] });
  second.launch();
  // Answers go to the advertised address, so the second agent hears only those that call it as a seed. The first does at each start.
  first.configure({ "gossip.seeds": [second.gossip, third.gossip] });
  await reported(second, `advertises this agent's address ${first.gossip}`, async () => first.restart());
});
