/** Follows the page about splitting and retiring a region. No command is repeated, and the observer judges every list meanwhile. */
import { join } from "node:path";
import { must } from "@patina/base";
import { agentCommand, Fleet, type Host, manualBlocks, Observer, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventsOf } from "../testing/events.ts";
import { startOverHttp } from "../testing/fleets.ts";
import { withDirectoryStore } from "../testing/stores.ts";

const LONG = { timeout: 600_000 };

let fleet: Fleet;
beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 3, syd: 1 }, machines: 4, spawnSetup: true });
  await fleet.machines.spread("web", 996, [fleet.host("iad-3")]);
  await outputOf(fleet.provision("list"));
});
afterAll(async () => fleet.stop());

/** These interfaces list all regions. The kit still counts a worker that has moved as one of iad, and cannot make tokens there. */
const observe = async (...workers: readonly string[]): Promise<Observer> =>
  Observer.start(fleet, {
    at: ({ name }) => name === "global-1" || workers.includes(name),
    interfaces: ["endpoints", "watch", "everywhere"],
  });

function linesOf(section: string): string[] {
  const lines = manualBlocks(`operate/regions#${section}`, "sh").flatMap((block) => block.trim().split("\n"));
  return lines.map((line) => withDirectoryStore(line, fleet.checkpoints).replace(/ +#.*/, "").trim());
}

/** Does the work of `--ssh`. The kit's `join` leaves the start of a new region's agent to the caller. */
async function follow(lines: readonly string[], moved?: Host, onStopped?: () => Promise<void>): Promise<void> {
  for (const line of lines) {
    const stopped = /^ssh root@(\S+)\.internal systemctl disable --now patina-/.exec(line)?.[1];
    if (stopped !== undefined) {
      await fleet.host(stopped).stop();
      continue;
    }
    const [, command = "", ssh] = must(/^patina (.*?)( --ssh)?$/.exec(line) ?? undefined, line);
    const files = ssh === undefined ? [] : ["--out", join(fleet.dir, "machines")];
    const printed = await outputOf(fleet.patina(...command.split(" "), ...files));
    if (command.includes("--worker")) {
      const host = must(moved, "the worker that moves");
      await host.stop();
      await onStopped?.();
      await fleet.deliver(printed);
      await startOverHttp(host, agentCommand("regional", join(host.etc, "ewr.toml")));
    } else if (ssh !== undefined) await fleet.deliver(printed);
  }
}

const machinesIn = async (region: string): Promise<string> =>
  outputOf(fleet.patina("query", "--region", region, "SELECT count(*) FROM machines"));

test("a worker with 997 of 1,000 machines goes to a new region, and no list misses one", LONG, async () => {
  const observer = await observe("iad-1");
  await follow(linesOf("Splitting a region"), fleet.host("iad-3"));
  await observer.untilRight();
  expect(await observer.stop()).toMatchObject({ missing: 0, dead: 0, falseAbsences: 0 });
  expect([await machinesIn("iad"), await machinesIn("ewr")]).toEqual([
    expect.stringMatching(/iad +2\n/),
    expect.stringMatching(/ewr +997\n/),
  ]);
  await until("all is well", async () => (await fleet.patina("status")).status === 0, 60_000);
});

test("a region is not retired while it runs, and its retirement can be taken back", LONG, async () => {
  const early = await fleet.patina("region", "retire", "--region", "syd");
  expect([early.status, early.stderr]).toEqual([2, expect.stringContaining("syd-1 still running")]);
  const last = fleet.machines.running().filter(({ worker }) => worker.cluster === "syd");
  fleet.machines.die(last);
  await follow(linesOf("Retiring a region").slice(0, 2));
  const lines = linesOf("Retiring a region").slice(2);
  await follow(lines.slice(0, lines.indexOf("patina status") + 1));
  const observer = await observe();
  expect(await observer.stop()).toMatchObject({ missing: 0, dead: 0 });
  // Observers get tokens, which are events too.
  const events = (await eventsOf(fleet, "global")).filter(({ subject }) => subject === "region syd");
  expect(events).toMatchObject([{ action: "retire" }, { action: "forget" }]);

  await follow(linesOf("Reverting a retirement"));
  await fleet.host("syd-1").start();
  fleet.machines.revive(last);
  await (await observe()).stop();
  expect(await outputOf(fleet.patina("fleet", "list"))).toMatch(/syd +syd-1/);
});

// This comes last: TLS does not see a skip, and would refuse certificates that are made after it.
test("a worker's machines stay listed although its way to the new region takes ten minutes", LONG, async () => {
  const [worker, lines] = [fleet.host("iad-2"), linesOf("Splitting a region")];
  const own = lines.slice(lines.findIndex((line) => line.includes("--worker")));
  let observer: Observer | undefined;
  await follow(
    own.map((line) => line.replaceAll("iad-3", "iad-2")),
    worker,
    async () => {
      await fleet.skip({ seconds: 600 });
      await until(
        "the routers have heard iad again",
        async () => !(await fleet.patina("status")).stdout.includes("heard"),
      );
      observer = await observe(); // It begins only once every list has every machine.
    },
  );
  await observer?.untilRight();
  expect(await observer?.stop()).toMatchObject({ missing: 0, dead: 0 });
  expect(await machinesIn("ewr")).toMatch(/ewr +998\n/);
});
