/** Drains, removals, registrars and renamed workers, as every interface of a secured fleet shows them. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT, must } from "@patina/base";
import { Fleet, type Host, type Machine, Observer, outputOf, PATINA, startProgram, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";

/** The lists must be right without the time that `--wait` leaves to caches. */
const WAIT = ["--wait", "--grace", "0"];
const SOON_MS = 40_000;
let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 3, fra: 1 }, machines: 8 });
});

afterAll(async () => fleet.stop());

const patina = async (...args: string[]): Promise<string> => outputOf(fleet.patina(...args));
const machinesOn = (...hosts: Host[]): Machine[] =>
  fleet.machines.running().filter(({ worker }) => hosts.includes(worker));
const observe = async (...apps: string[]): Promise<Observer> =>
  Observer.start(fleet, { apps: ["web", ...apps], at: ({ isWanted }) => isWanted, everyMs: 1000 });

/** Every list gets right, and lists no dead machine during the work. */
async function staysRight(apps: string[], work: () => Promise<unknown> = async () => undefined): Promise<void> {
  const observer = await observe(...apps);
  await work();
  await observer.untilRight();
  expect(await observer.stop()).toMatchObject({ dead: 0 });
}

async function listed(app: string, at = "global-1"): Promise<string[]> {
  const path = `/v1/apps/${app}/endpoints`;
  const { endpoints = [] } = await fleet
    .client(at)
    .request<{ endpoints?: { id: string }[] }>(path, { accept: [404, 503] });
  return endpoints.map(({ id }) => id);
}

/** The same finding is in `status`, in the page's data and in the metric of the alert. */
async function expectProblem(host: Host, fault: string, text: string): Promise<void> {
  const metric = `patina_findings{fault="${fault}",level="problem"} 1`;
  await until(metric, async () => (await host.client.text("/metrics")).includes(metric), SOON_MS);
  const { status, stdout } = await fleet.patina("status");
  expect([status, stdout]).toEqual([EXIT.findings, expect.stringMatching(new RegExp(`problem .*${text}`))]);
  const onPage = new RegExp(`${text}[^"]*","isProblem":true`);
  await until("the page has it", async () => onPage.test(await fleet.client("global-1").text("/v1/overview")), SOON_MS);
}

async function untilGreen(): Promise<void> {
  let said = "";
  const isGreen = async (): Promise<boolean> => {
    const { status, stdout } = await fleet.patina("status");
    said = stdout;
    return status === EXIT.ok;
  };
  await until(() => `status is green: ${said}`, isGreen, SOON_MS);
}

describe("a worker", () => {
  test("that is drained is in no list, not even for its own app, also after restarts and a rollback", async () => {
    const host = fleet.host("iad-2");
    await fleet.machines.spread("lone", 1, [host]);
    await until("the app is found", async () => (await listed("lone")).length === 1, SOON_MS);
    await fleet.untilEqual("iad");
    await patina("checkpoint", "create", "--region", "iad");
    const before = new Date(fleet.nowMs()).toISOString();
    const drained = machinesOn(host);
    for (const which of [["iad-2"], ["--agent", `unix:${host.socket}`]]) {
      expect(await patina("workers", "drain", ...which, "--dry-run")).toMatch(
        /^1 app runs nowhere else: lone\n1 Consul name would stop resolving for clients in iad: lone.service.consul/,
      );
    }
    expect(await patina("workers")).toMatch(/iad +iad-2 +running +yes/);
    const { stderr } = await fleet.patina("workers", "drain", "iad-2", ...WAIT);
    expect(stderr).toContain("1 app runs nowhere else: lone");
    for (const at of ["global-1", "iad-1", "iad-2", "iad-3"]) expect(await listed("lone", at)).toEqual([]);
    fleet.machines.die(drained);
    expect(await patina("apps", "explain", "lone")).toMatch(/lone-\d+ +\S+ +its worker is drained/);
    expect(await patina("workers", "list")).toMatch(/iad +iad-2 +running +no: drained +3/);
    // A host that boots ends only its own drain.
    expect(await patina("workers", "resume", "--agent", `unix:${host.socket}`)).toContain(
      "still gets no traffic: drained",
    );
    await staysRight(["lone"], async () => {
      await host.restart();
      await patina("region", "rollback", "--region", "iad", "--to", before);
    });
    await patina("workers", "resume", "iad-2");
    fleet.machines.revive(drained);
    await staysRight(["lone"]);
  });

  test("drains itself for a shutdown, with the rights of its local socket", async () => {
    const host = fleet.host("iad-3");
    const [self, drained] = [["--agent", `unix:${host.socket}`], machinesOn(host)];
    await patina("workers", "drain", ...self, ...WAIT);
    expect(await listed("web")).not.toContain(drained[0]?.id);
    await fleet.powerOff(host);
    await Promise.all([patina("workers", "resume", ...self), host.start()]);
    fleet.machines.revive(drained);
    await staysRight([]);
  });

  test("lists a registered machine only while its registrar runs, and writes nothing meanwhile", async () => {
    const [host, dir] = [fleet.host("iad-1"), join(fleet.dir, "services")];
    const machine = must((await fleet.machines.start([{ app: "web", worker: host, id: "iad-1/file/a" }]))[0], "one");
    const [address, port] = machine.address.split(":");
    mkdirSync(dir);
    writeFileSync(
      join(dir, "a.json"),
      JSON.stringify({ service: { id: "a", name: "web", address, port: Number(port) } }),
    );
    const check = { tcp: `${host.ip}:1`, interval: "1s" };
    writeFileSync(join(dir, "b.json"), JSON.stringify({ service: { id: "b", name: "web", port: 1, check } }));
    const register = () => {
      const started = startProgram(process.execPath, [
        PATINA,
        "register",
        "--agent",
        `unix:${host.socket}`,
        "--services",
        dir,
      ]);
      onTestFinished(async () => started.stop());
      return started;
    };
    const first = register();
    const isExplained = async (): Promise<boolean> =>
      /file\/b.*ECONNREFUSED/.test(await host.client.text("/v1/explain/web"));
    await until("the failed check is explained", isExplained, SOON_MS);
    expect(await patina("apps", "explain", "web")).toMatch(/iad-1\/file\/b +.*ECONNREFUSED/);
    const written = async (): Promise<unknown> =>
      (await host.client.query("SELECT _patina_version FROM _patina_rows__patina_registrars")).rows;
    const before = await written();
    await staysRight([]);
    expect(await written()).toEqual(before);

    await first.stop();
    fleet.machines.die([machine]);
    await expectProblem(host, "silent-registrar", "no registrar is sending heartbeats");
    await staysRight([]);
    const second = register();
    fleet.machines.revive([machine]);
    await until("the machine is back", async () => (await listed("web")).includes(machine.id), SOON_MS);
    await second.stop();
    await patina("register", "--agent", `unix:${host.socket}`, "--leave");
    fleet.machines.die([machine]);
  });

  test("that is renamed leaves no machine behind under its former name", async () => {
    const host = fleet.host("iad-3");
    fleet.machines.die(machinesOn(host));
    await host.restart({ worker: "third" });
    await expectProblem(host, "renamed-worker", "patina workers remove iad-3");
    await staysRight([]);
    expect(await fleet.patina("workers", "remove", "iad-3")).toMatchObject({
      status: 0,
      stdout: "iad-3 in iad is removed, with 2 rows\n",
      stderr: expect.stringContaining("run this again with --revoke") as unknown,
    });
    await host.restart({ worker: "iad-3" });
    await untilGreen();
    const [again] = await fleet.machines.spread("web", 1, [host]);
    await until("the name counts again", async () => (await listed("web")).includes(again?.id ?? ""), SOON_MS);
  });

  test("is removed only while it is down, and no restart brings its machines back", async () => {
    const host = fleet.host("iad-2");
    const removed = machinesOn(host);
    expect(await fleet.patina("workers", "remove", "iad-2")).toMatchObject({ status: EXIT.usage });
    expect(await fleet.patina("workers", "drain", "iad-9")).toMatchObject({ status: EXIT.absent });
    fleet.machines.die(removed);
    await host.stop();
    await until("it is removed", async () => (await fleet.patina("workers", "remove", "iad-2")).status === 0, SOON_MS);
    expect((await fleet.client("iad-1").query("SELECT id FROM machines WHERE worker = 'iad-2'")).rows).toEqual([]);
    await untilGreen();
    await staysRight([], async () => {
      await Promise.all([fleet.host("iad-1").restart(), host.start()]);
      await fleet.untilEqual("iad");
      // A removed host deletes its rows once, a moment after it has heard of its removal.
      const clearing =
        "SELECT 1 FROM _patina_rows__patina_orders WHERE active AND worker = 'iad-2' AND kind LIKE 'clearing/%'";
      await until("the host has obeyed", async () => (await host.client.query(clearing)).rows.length === 0);
      await fleet.machines.register(removed);
    });
    await expectProblem(host, "removed-worker", "this worker was removed");
    await patina("workers", "resume", "iad-2");
    fleet.machines.revive(removed);
    await staysRight(["lone"]);
  });
});

test("a region is drained only with --force while apps run nowhere else, and its workers then answer with other regions", async () => {
  const refused = await fleet.patina("region", "drain", "--region", "iad");
  expect([refused.status, refused.stderr]).toEqual([
    EXIT.usage,
    expect.stringContaining("1 app runs nowhere else: lone"),
  ]);
  expect(await listed("lone")).toHaveLength(1);
  const drained = machinesOn(...fleet.hosts("iad"));
  const { status, stderr } = await fleet.patina("region", "drain", "--region", "iad", "--force", ...WAIT);
  expect([status, stderr]).toEqual([
    EXIT.ok,
    expect.stringMatching(/would stop resolving for clients in iad: .*web.service.consul/),
  ]);
  expect(await listed("lone")).toEqual([]);
  fleet.machines.die(drained);
  await staysRight(["lone"]);
  const { endpoints } = await fleet.client("iad-1").request<{ endpoints: object[] }>("/v1/apps/web/placement");
  expect(endpoints).toMatchObject([{ region: "fra" }, { region: "fra" }]);
  await patina("region", "resume", "--region", "iad");
  fleet.machines.revive(drained);
  await staysRight(["lone"]);
});

test("a drain that no router confirms succeeds as in 0.3.0, and warns", async () => {
  await fleet.host("global-1").stop();
  const { status, stderr } = await fleet.patina("workers", "drain", "fra-1", ...WAIT);
  expect([status, stderr]).toEqual([EXIT.ok, expect.stringContaining("no router has confirmed")]);
  await fleet.host("global-1").start();
  await patina("workers", "resume", "fra-1");
});

test("a drain of a worker behind a cut reaches the others, and the wait names that worker", async () => {
  const host = fleet.host("iad-1");
  await fleet.cutOff([host]);
  const isDead = async (at: Host): Promise<boolean> => (await at.members()).some(({ state }) => state === "dead");
  for (const at of fleet.hosts("iad")) await until("the cut is noticed", async () => isDead(at), SOON_MS);
  const { status, stderr } = await fleet.patina("workers", "drain", "iad-1", ...WAIT, "--timeout", "2s");
  expect([status, stderr]).toEqual([EXIT.unreachable, expect.stringMatching(`still list the machines: .*${host.api}`)]);
  const isDrained = async (): Promise<boolean> =>
    (await fleet.client("iad-3").text("/v1/workers/iad-1")).includes('"out":"drained"');
  await until("the others have the drain", isDrained);
  await fleet.heal();
  await fleet.untilEqual("iad", SOON_MS);
  await patina("workers", "resume", "iad-1");
});

test("a removed host stays out after a new one has taken its name, also over a rollback", async () => {
  const old = fleet.host("iad-2");
  await until(
    "a checkpoint is taken",
    async () => (await fleet.patina("checkpoint", "create", "--region", "iad")).status === 0,
    SOON_MS,
  );
  const before = new Date(fleet.nowMs()).toISOString();
  const removed = machinesOn(old);
  await old.stop();
  await until("it is removed", async () => (await fleet.patina("workers", "remove", "iad-2")).status === 0, SOON_MS);
  await fleet.add("iad", { settings: { worker: "iad-2" } });
  const isTaken = async (): Promise<boolean> =>
    (await fleet.client("iad-1").text("/v1/workers/iad-2")).includes('"out":null');
  await until("the name counts again", isTaken, SOON_MS);
  await patina("workers", "resume", "iad-2");
  await old.start();
  await expectProblem(old, "removed-worker", "a new host has its name");
  await expect(fleet.machines.register(removed)).rejects.toMatchObject({ code: "not-owner" });
  await old.stop();
  await patina("region", "rollback", "--region", "iad", "--to", before);
  expect((await fleet.client("iad-1").query("SELECT id FROM machines WHERE worker = 'iad-2'")).rows).toEqual([]);
});

test("a region's drain that finds no router fails as unreachable, so that a script tries it again", async () => {
  await fleet.killAgents("global");
  const { status, stderr } = await fleet.patina("region", "drain", "--region", "iad");
  expect([status, stderr]).toEqual([EXIT.unreachable, expect.stringContaining("could not be checked")]);
});
