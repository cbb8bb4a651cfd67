/** What a restore does besides bringing rows back: it guards a running region, keeps access, and leaves other fleets alone. */
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { PatinaClient } from "@patina/api/client";
import { EXIT } from "@patina/base";
import { type Fleet, type Host, Observer, outputOf, runAgent, runPatina, succeeds, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { agentsIn, startQuietFleet } from "../testing/fleets.ts";
import { expectRows, generationAt, machinesAt } from "../testing/restores.ts";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
  await fleet.machines.spread("web", 6, fleet.workers);
  await fleet.untilEqual("iad");
});
afterAll(async () => fleet.stop());

const RESTORE = ["region", "restore", "--region", "iad", "--from", "latest"];
const patina = async (...args: string[]): Promise<string> => outputOf(fleet.patina(...args));
const checkpointAt = async (name: string): Promise<string> =>
  (await fleet.client(name).request<{ id: string }>("/v1/checkpoints", { method: "POST" })).id;
const accepts = async ({ api }: Host, token: string): Promise<boolean> =>
  succeeds(new PatinaClient(api, { sign: async () => `Bearer ${token}` }).request("/v1/members"));
const revoke = async ({ client }: Host, token: string): Promise<unknown> =>
  client.request(`/v1/tokens/${token.split("_")[1]}`, { method: "DELETE" });
const stored = (url = fleet.checkpoints): string[] =>
  readdirSync(fileURLToPath(url), { recursive: true, encoding: "utf8" })
    .filter((it) => it.startsWith("v1"))
    .sort();

describe("a restore", () => {
  test("refuses a running region, and its dry run counts the restored rows and writes nothing", async () => {
    await checkpointAt("iad-1");
    const before = stored();
    expect(await fleet.patina(...RESTORE)).toMatchObject({
      status: EXIT.conflict,
      stderr: expect.stringContaining("iad is running (iad-1, iad-2)") as string,
    });
    const { stderr: plan, stdout: rest } = await fleet.patina(...RESTORE, "--dry-run");
    expect(plan).not.toMatch(/quarantine|publish/);
    expect(plan).toMatch(/no changed row was found[^]*restore .*6 rows in machines/);
    expect(rest).toMatch(
      /^\w+ would start generation 2 .*\nNothing was changed.* with --replace instead of --dry-run.\n$/,
    );
    const outdated = join(fleet.dir, "outdated.json");
    const regions = { iad: [{ name: "former", api: `https://${fleet.host("iad-1").dns}` }] }; // A worker leaves this port unused.
    writeFileSync(outdated, JSON.stringify({ ...agentsIn(fleet), regions }));
    expect((await fleet.patina(...RESTORE, "--fleet", outdated)).stderr).toContain("it answers the routers");
    expect(stored()).toEqual(before);
  });

  test("refuses a copy of the agents' store, but not another path to it", async () => {
    const [copy, link] = [pathToFileURL(join(fleet.dir, "copy")), pathToFileURL(join(fleet.dir, "link"))];
    cpSync(new URL(fleet.checkpoints), copy, { recursive: true });
    symlinkSync(new URL(fleet.checkpoints), link);
    const before = stored(copy.href);
    expect(await fleet.patina(...RESTORE, "--replace", "--store", copy.href)).toMatchObject({
      status: EXIT.conflict,
      stderr: expect.stringMatching(/store-differs[^]*--source/) as string,
    });
    expect(stored(copy.href)).toEqual(before);
    // The refusal for lack of --replace comes once the store is accepted.
    expect((await fleet.patina(...RESTORE, "--store", link.href)).stderr).toContain("iad is running");
  });

  test("takes neither tokens nor revocations back, even one that only a stopped agent knows", async () => {
    const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
    const [revoked, late] = [await fleet.token("iad", "operate"), await fleet.token("iad", "read")];
    const id = await checkpointAt("iad-1");
    await revoke(first, revoked);
    const newer = await fleet.token("iad", "read");
    await fleet.cutOff([second]);
    await revoke(second, late);
    await second.kill();
    await fleet.heal();
    await patina("region", "rollback", "--region", "iad", "--to", id);
    expect([await accepts(first, revoked), await accepts(first, newer)]).toEqual([false, true]);
    await second.start();
    await fleet.untilEqual("iad");
    expect(await accepts(first, late)).toBe(false);

    await checkpointAt("iad-1");
    await fleet.loseDisks("iad");
    await patina("region", "restore", "--global", "--from", "regions"); // The lost region has to stay known.
    expect((await fleet.patina("status")).stdout).toContain("iad does not answer: all 2 agents are unreachable");
    await patina("region", "restore", "--region", "iad", "--from", id);
    await fleet.startAgents("iad");
    expect(await Promise.all([revoked, late, newer].map(async (it) => accepts(second, it)))).toEqual([
      false,
      false,
      true,
    ]);
  });

  test("keeps the machines of all hosts listed while the first host is back alone", async () => {
    const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
    await checkpointAt("iad-1");
    await fleet.loseDisks("iad");
    await patina(...RESTORE);
    await first.start();
    const { endpoints } = await first.client.request<{ endpoints: { id: string }[] }>("/v1/apps/web/endpoints");
    expect(new Set(endpoints.map(({ id }) => id))).toEqual(new Set(fleet.machines.running("web").map(({ id }) => id)));
    await second.start();
    await fleet.untilEqual("iad");
  });

  test("is listed in the order of time, and times that cannot be meant are refused", async () => {
    const times = (await patina("checkpoint", "list", "--region", "iad")).match(/\d{8}T[\d.]+Z/g);
    expect(times).toEqual(times?.toSorted());
    const undo = [
      "region",
      "undo",
      "--region",
      "iad",
      "--to",
      await checkpointAt("iad-1"),
      "--until",
      "2020-01-01T00:00:00Z",
    ];
    expect((await fleet.patina(...undo)).stderr).toContain("--until is earlier than --to");
    expect(
      (await fleet.patina("region", "rollback", "--region", "iad", "--to", "2027-02-30T00:00:00Z")).stderr,
    ).toContain("no day");
  });

  test("of an empty index keeps its tokens, and ends when the router knows the apps", async () => {
    const token = await fleet.token("global", "read");
    await patina("region", "restore", "--global", "--from", "regions");
    expect(await accepts(fleet.host("global-1"), token)).toBe(true);
    expect(await fleet.client("global-1").request("/v1/apps/web/placement")).toMatchObject({ result: "found" });
  });

  test("in another fleet copies the rows without members and tokens, and cannot change the store", async () => {
    const token = await fleet.token("iad", "operate");
    await checkpointAt("iad-1");
    const before = stored();
    const staging = await startQuietFleet({ iad: 1 });
    onTestFinished(async () => staging.stop());
    const host = staging.host("iad-1");
    const own = await staging.token("iad", "read");
    await outputOf(staging.patina(...RESTORE, "--replace", "--source", fleet.checkpoints));
    expect(await machinesAt(host)).toEqual(await machinesAt(fleet.host("iad-1")));
    expect([await accepts(host, token), await accepts(host, own)]).toEqual([false, true]);
    expect(await outputOf(staging.patina("members", "--region", "iad"))).not.toContain("unheard");

    await host.restart({ "checkpoint.store": fleet.checkpoints, "checkpoint.schedule": undefined });
    expect(await generationAt(host)).toBe(2); // The store is in generation 3.
    for (const command of [
      [...RESTORE, "--replace"],
      ["checkpoint", "create"],
      ["checkpoint", "prune", "--yes", "--force"],
    ]) {
      expect((await staging.patina(...command)).stderr).toContain("store-foreign");
    }
    await until("it warns", async () => String((await host.readiness()).warnings).includes("another fleet"));
    await host.loseDisk();
    expect((await staging.patina(...RESTORE)).stderr).toContain("store-foreign");
    expect((await runPatina(["config", "check", host.config])).status).toBe(78);
    expect((await runAgent("regional", host.config)).status).toBe(78);
    expect(stored()).toEqual(before);

    await outputOf(
      runPatina([
        "checkpoint",
        "adopt",
        fleet.checkpoints,
        "--region",
        "iad",
        "--ca",
        join(staging.authority("iad"), "ca.crt"),
      ]),
    );
    expect((await runPatina(["config", "check", host.config])).status).toBe(0);
  });

  test("that removes many apps names the command that takes them out of the index", async () => {
    const id = await checkpointAt("iad-1");
    const rows = Array.from({ length: 20 }, (_, i) => `('bad-${i}', 'bad-${i}', 'iad-1', 'started')`);
    const body = [`INSERT INTO machines (id, app, worker, state) VALUES ${rows.join()}`];
    await fleet.client("iad-1").request("/v1/transactions", { method: "POST", body });
    await patina("verify", "--within", "30");
    const remedy = "patina apps withdraw --region iad";
    expect((await fleet.patina("region", "rollback", "--region", "iad", "--to", id)).stderr).toContain(remedy);
    expect((await fleet.patina("verify", "--within", "0")).stdout).toContain(remedy);
    const isWithdrawn = async (): Promise<boolean> => {
      await patina("apps", "withdraw", "--region", "iad");
      return !(await fleet.client("global-1").text("/v1/apps")).includes("bad-");
    };
    await until("the apps have left the index", isWithdrawn, 30_000);
  });

  test("during a cut leaves both sides known to later commands", async () => {
    const id = await checkpointAt("iad-1");
    await fleet.cutOff([fleet.host("iad-2")], [fleet.host("iad-1")]);
    await patina("region", "rollback", "--region", "iad", "--to", id);
    const members = async (): Promise<string> => patina("members", "--region", "iad");
    await until("the other side is listed as lost", async () => /(dead|unheard) .* iad-\d\n/.test(await members()));
    expect((await fleet.patina(...RESTORE)).stderr).toContain("iad is running (iad-1, iad-2)");
    await fleet.heal();
    await fleet.untilEqual("iad");
  });

  test("merges both sides of a cut, from a new laptop, onto a host with a new name", async () => {
    await fleet.cutOff([fleet.host("iad-2")], [fleet.host("iad-1")]);
    await fleet.machines.spread("web", 4, fleet.workers);
    for (const { name } of fleet.workers) await checkpointAt(name);
    const all = fleet.machines.running();
    for (const host of fleet.workers) await fleet.remove(host, "kill");
    await fleet.heal();

    const env = {
      ...fleet.env,
      PATINA_ADDR: undefined,
      PATINA_IDENTITY: undefined,
      XDG_CONFIG_HOME: join(fleet.dir, "new-home"),
    };
    const told = await outputOf(
      runPatina([...RESTORE, "--fleet", copyOfFleetDir(), "--store", fleet.checkpoints], env),
    );
    expect(told).toMatch(/machines 10[^]*merged with/);
    const host = await fleet.add("iad");
    await expectRows(fleet, "iad", all);
    await fleet.machines.spread("web", 2, [host]);
    const observer = await Observer.start(fleet);
    expect(await observer.stop()).toMatchObject({ dead: 0, missing: 0 });
    await until("status is green", async () => (await fleet.patina("status")).status === EXIT.ok);
  });
});

/** With the kit's ports, and without the store. */
function copyOfFleetDir(): string {
  const dir = join(fleet.dir, "laptop");
  cpSync(join(fleet.dir, "patina-fleet"), dir, { recursive: true });
  const plan = JSON.parse(readFileSync(join(dir, "fleet.json"), "utf8")) as { machines: { name: string }[] };
  const machines = plan.machines.map((machine) => ({ ...machine, api: fleet.host(machine.name).api }));
  writeFileSync(join(dir, "fleet.json"), JSON.stringify({ ...plan, checkpoints: undefined, machines }));
  return dir;
}
