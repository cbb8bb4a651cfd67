/** Agents on the real network, with faults of their power, disks, clocks and store. Two fleets follow each other in one sandbox. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Fleet, FLAWLESS, needsRealNetwork, Observer, outputOf, S3_PROGRAMS, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { findingsOf } from "../testing/disks.ts";
import { expectOwnClock } from "../testing/clocks.ts";

describe("a fleet on the real network", needsRealNetwork(), () => {
  let fleet: Fleet;
  beforeAll(async () => {
    fleet = await Fleet.start({ network: "real", hosts: { global: 1, iad: 2 }, machines: 10 });
  });
  afterAll(async () => fleet.stop());

  test("answers the operator, and the observer at every interface", async () => {
    const observer = await Observer.start(fleet);
    expect(await outputOf(fleet.patina("members", "--region", "iad"))).toContain("alive");
    expect(await observer.stop()).toMatchObject(FLAWLESS);
  });

  test("gives up on a host without power, which returns with its disk", async () => {
    const host = fleet.host("iad-2");
    await fleet.powerOff(host);
    await expect(host.client.request("/livez", { timeoutMs: 500 })).rejects.toThrow("timeout");
    await until("iad-1 misses it", async () =>
      (await fleet.host("iad-1").members()).some(({ state }) => state !== "alive"),
    );
    await host.start();
    await fleet.untilEqual("iad");
  });

  test("has a disk for each host, which can be filled and lost", async () => {
    const [other, full] = [fleet.host("iad-1"), fleet.host("iad-2")];
    full.fillDisk();
    expect(() => writeFileSync(join(full.disk, "more"), Buffer.alloc(1 << 20))).toThrow("ENOSPC");
    await until("its agent cannot write", async () => {
      await fleet.machines.spread("more", 500, [other]);
      return (await findingsOf(full)).includes("this agent refuses writes");
    });
    full.freeDisk();
    await full.loseDisk();
    await full.start();
    await fleet.untilEqual("iad");
  });

  test("has a clock for each host", async () => {
    await expectOwnClock(fleet, fleet.host("iad-2"), fleet.host("iad-1"));
  });
});

describe("a store in S3", needsRealNetwork(...S3_PROGRAMS), () => {
  let fleet: Fleet;
  beforeAll(async () => {
    const settings = () => ({ "checkpoint.schedule": "off" });
    fleet = await Fleet.start({ network: "real", checkpoints: "s3", hosts: { iad: 1 }, machines: 2, settings });
  });
  afterAll(async () => fleet.stop());

  test("answers a host only after it has thawed", async () => {
    const script = `fetch("${fleet.store.server.endpoint}", { signal: AbortSignal.timeout(Number(process.argv[1])) })
      .then(({ status }) => status, ({ name }) => name).then((outcome) => process.stdout.write(String(outcome)))`;
    const ask = async (withinMs: number): Promise<string> =>
      outputOf(fleet.host("iad-1").run([process.execPath, "-e", script, String(withinMs)]));
    await fleet.store.freeze();
    expect(await ask(1000)).toBe("TimeoutError");
    await fleet.store.thaw();
    expect(await ask(30_000)).toBe("200");
  });

  test("keeps an agent's checkpoint, until it is damaged", async () => {
    const verify = async () => fleet.patina("checkpoint", "verify", "latest", "--region", "iad");
    await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
    await outputOf(verify());
    const [key = "no object"] = await fleet.store.damage("v1/iad/img/");
    const { status, stdout, stderr } = await verify();
    expect([status, stdout + stderr]).toEqual([7, expect.stringContaining(key)]);
  });
});
