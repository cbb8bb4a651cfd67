/** All interfaces of all hosts list the same endpoints: after any changes, and while an agent is frozen or cut off. */
import { must } from "@patina/base";
import { sized } from "@patina/base/testing";
import { DEFAULT_APP, Fleet, FLAWLESS, Observer, until } from "@patina/testkit";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { untilConsistent } from "../testing/fleets.ts";
import { idsAt, listedAt } from "../testing/lookups.ts";
import { untilOthersDeparted } from "../testing/replicas.ts";

/** An agent that was starved lately suspects others more slowly. */
const NOTICED_WITHIN_MS = 90_000;
const APPS = [DEFAULT_APP, "Api.v2"];
let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({
    hosts: { global: 1, iad: 3, fra: 1 },
    machines: 4,
    settings: () => ({ "dns.ttl_seconds": 0 }),
  });
});
afterAll(async () => fleet.stop());

test("after any starts and stops of machines, every interface lists exactly those that run", async () => {
  const step = fc.record({
    app: fc.constantFrom(...APPS),
    worker: fc.nat(3),
    change: fc.integer({ min: -6, max: 6 }),
  });
  const observer = await Observer.start(fleet, { apps: APPS, everyMs: 200 });
  const property = fc.property(fc.array(step, { minLength: 1, maxLength: 6 }), async (steps) => {
    for (const { app, worker, change } of steps) {
      if (change > 0) await fleet.machines.spread(app, change, [must(fleet.workers[worker], "a worker")]);
      else await fleet.machines.stop(fleet.machines.running(app).slice(change || -Infinity));
    }
    await observer.untilRight();
  });
  await fc.assert(property, { numRuns: sized(5, 30), endOnFailure: true });
  await observer.stop();
});

test("an agent that is cut off from its region says so, and routers turn to the others", async () => {
  const [router, agents] = [fleet.host("global-1"), fleet.hosts("iad")];
  const cut = must(agents[0], "an agent");
  await until("it is sure of its region", async () => (await listedAt(cut, "nobody")).result === "absent");
  await untilOthersDeparted(agents); // All three count, also after a false suspicion.
  await fleet.cutOff([cut], agents.slice(1));
  try {
    const [machine] = await fleet.machines.spread("during-the-cut", 1, agents.slice(1));
    await until("the router has it", async () => String(await idsAt(router, "during-the-cut")) === machine?.id);
    await until(
      "it has noticed the cut",
      async () => (await listedAt(cut, "during-the-cut")).result === "unknown",
      NOTICED_WITHIN_MS,
    );
    expect((await listedAt(cut, "nobody")).result).toBe("unknown");
  } finally {
    await fleet.heal();
  }
  await until("it has caught up", async () => {
    const { complete, endpoints } = await listedAt(cut, "during-the-cut");
    return complete && endpoints?.length === 1;
  });
});

test("a frozen agent holds up no interface, and no query across regions", async () => {
  // This row is no endpoint, and keeps the app in the index. A frozen agent may be the region's publisher, and a new entry would wait
  // until it is declared dead.
  const kept = "INSERT INTO machines (id, app, state) VALUES ('kept', ?, 'started')";
  await fleet.client("iad-1").transact([[kept, [DEFAULT_APP]]]);
  await fleet.machines.stop(fleet.machines.running().filter(({ worker }) => worker.cluster === "iad"));
  // The random changes above may have left none. With one, the row without an address must not hide it from the workers of iad.
  await fleet.machines.spread(DEFAULT_APP, 1, fleet.hosts("fra"));
  await untilConsistent(fleet);
  // The router follows one of the three, and moves on to another each time.
  for (const frozen of fleet.hosts("iad")) {
    const writer = must(
      fleet.hosts("iad").find((host) => host !== frozen),
      "another agent",
    );
    // `link.cpu.slow.test.ts` holds the link to its times. This limit leaves room for a busy machine.
    const observer = await Observer.start(fleet, { at: (host) => host !== frozen, lagMs: 5000 });
    frozen.freeze();
    try {
      const machines = await fleet.machines.spread(DEFAULT_APP, 1, [writer]);
      const { stdout } = await fleet.patina("query", "--all", `SELECT id FROM machines WHERE app = '${DEFAULT_APP}'`);
      expect(stdout).toContain(machines[0]?.id);
      await observer.untilRight();
      await fleet.machines.stop(machines);
    } finally {
      frozen.thaw();
    }
    expect(await observer.stop()).toEqual(FLAWLESS);
  }
});
