/** `patina status --fail-on warning` as a monitoring job on the hosts of a secured fleet with two regions. */
import { type Fleet, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { rootOnHost } from "../testing/host-root.ts";

const SOON = { timeout: 60_000, interval: 300 };
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 2, fra: 1 });
  await fleet.machines.spread("web", 3, fleet.workers);
});
afterAll(async () => fleet.stop());

/** Each host is given by its agents. `wanted` begins with the exit status. */
async function expectOn(hosts: readonly (readonly string[])[], wanted: RegExp): Promise<void> {
  await Promise.all(
    hosts.map(async (agents) => {
      const root = rootOnHost(fleet, ...agents);
      const job = async (): Promise<string> => {
        const { status, stdout } = await runPatina(["status", "--fail-on", "warning"], root);
        return `${status} on ${agents.join()}\n${stdout}`;
      };
      await expect.poll(job, SOON).toMatch(wanted);
    }),
  );
}

test("it succeeds on every kind of host, and says what it has not seen", async () => {
  await expectOn([["iad-1"], ["fra-1"]], /^0 [^]*^note +global has 2 agents .* so their state is unknown/m);
  await expectOn([["global-1"], ["global-2", "iad-2"]], /^0 [^]*^note +fra has 1 agent .* as global-\d sees it/m);
});

test("it fails when an app is down, on the hosts of the app's region and of the routers", async () => {
  const failing = `('pay-1', 'pay', 'stopped', '10.0.0.7:80', '["patina.failing"]')`;
  await fleet.client("iad-1").transact([`INSERT INTO machines (id, app, state, address, tags) VALUES ${failing}`]);
  await expectOn([["iad-1"], ["iad-2"], ["global-1"]], /^7 .*\nwarning +1 app .*pay/);
  await fleet.client("iad-1").transact(["DELETE FROM machines WHERE app = 'pay'"]);
});

test("it fails when a peer is unreachable", async () => {
  await Promise.all(["iad-2", "global-2"].map(async (name) => fleet.host(name).kill()));
  await expectOn([["iad-1"]], /^7 [^]*^problem +iad iad-2 does not answer/m);
  await expectOn(
    [["global-1"]],
    /^7 (?=[^]*^problem +iad iad-2 does not answer)[^]*^problem +global .* does not answer/m,
  );
});
