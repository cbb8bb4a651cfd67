/** The fleet of `npm start`, whose data directories and supervisor are at hand: a restore stops, replaces and starts its agents. */
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { API } from "@patina/contract";
import { digestsOf, doAllDigestsMatch, readFleet, waitUntilConsistent } from "@patina/operator";
import { freePorts } from "@patina/security/testing";
import {
  CHECKOUT,
  DevFleet,
  manualBlocks,
  outputOf,
  Runbook,
  type Started,
  startProgram,
  succeeds,
  Terminal,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { callOf } from "../testing/callers.ts";

const SETTLES_WITHIN_MS = 60_000;

const dir = mkdtempSync(join(tmpdir(), "patina-dev-"));
let fleet: DevFleet;

const file = () => readFleet(join(dir, "fleet/fleet.json"));
const agents = (region: string) => must(fleet.file.regions[region], region);
const client = (cluster: string, i: number) => new PatinaClient(fleet.api(cluster, i));
const insert = (id: string, app: string) => [
  "INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')",
  [id, app],
];
const equal = async (region: string) =>
  until(`${region} is equal`, async () => doAllDigestsMatch(await digestsOf(region, agents(region))));
const resolve = async (app: string) =>
  API.getPlacement
    .answer()
    .parse(await client("global", 0).request(`/v1/apps/${app}/placement`, { accept: [404, 503] }));

beforeAll(async () => {
  fleet = await DevFleet.start(dir, 300, { PATINA__CHECKPOINT__SCHEDULE: "off" });
  for (const region of ["iad", "fra", "syd"]) await client(region, 0).transact([insert(`m-${region}`, "web")]);
});

afterAll(async () => {
  await fleet.stop();
  rmSync(dir, { recursive: true });
});

test("its agents also serve HTTPS as localhost", async () => {
  const url = `${fleet.api("iad", 0).replace("http://127.0.0.1", "https://localhost")}/livez`;
  const ca = readFileSync(join(dir, "fleet/iad/authority/ca.crt"), "utf8");
  expect(await callOf({ method: "GET", url, ca })).toMatchObject({ status: 200 });
});

describe("the guide's examples run as printed", () => {
  /** A terminal in a directory like the user's clone, in which `npm start` runs. */
  function open(name: string, more: Record<string, string> = {}): { page: Runbook; terminal: Terminal } {
    const clone = mkdtempSync(join(dir, "clone-"));
    symlinkSync(join(dir, "fleet"), join(clone, ".patina"));
    for (const folder of ["regional", "packages"]) symlinkSync(join(CHECKOUT, folder), join(clone, folder));
    const places = {
      ...Object.fromEntries([7107, 7109, 7111].map((port, i) => [`http://127.0.0.1:${port}`, fleet.api("iad", i)])),
      "http://127.0.0.1:7113": fleet.api("fra", 0),
    };
    const page = new Runbook(`../guide/${name}`, fleet.patina);
    return { page, terminal: new Terminal(page, clone, { ...places, ...more }) };
  }

  const prints = async (stream: Started, text: string) =>
    until(
      () => `${text} in ${stream.output()}`,
      () => stream.output().includes(text),
      SETTLES_WITHIN_MS,
    );

  test("the README", needs("curl"), async () => {
    const { page, terminal } = open("../../README#Operate, resolve and restore");
    // The proof `new-hosts` starts the real container.
    const row = "('iad-1/docker/0123456789ab', 'hello', 'started', '127.0.0.1:8000')";
    await client("iad", 0).transact([`INSERT INTO machines (id, app, state, address) VALUES ${row}`]);
    expect(await terminal.next("patina status")).toMatch(/iad +3 of 3/);
    expect((await fleet.patina("verify", "--all")).status).toBe(0);
    expect(JSON.parse(await terminal.next("curl"))).toMatchObject({ endpoints: [{ port: 8000, region: "iad" }] });
    await terminal.next("patina checkpoint create");
    expect(await terminal.next("patina region rollback")).toContain("machines");
    expect(page.left).toEqual([]);
    // The guide's later examples have their own app of this name.
    await client("iad", 0).transact(["DELETE FROM machines WHERE app = 'hello'"]);
  });

  test("the lost worker of the first steps", needs("curl", "pkill"), async () => {
    const port = await freePorts();
    const { page, terminal } = open("first-steps#Send traffic, and lose a worker", {
      "PATINA_ADDR=": "env PATINA_ADDR=",
      "node packages/client/examples/scheduler": `env PATINA_ADDR=${fleet.api("iad", 0)} node packages/client/examples/scheduler`,
      " && sleep 12": "",
      " 8004": ` ${port}`,
      ":8004": `:${port}`,
      '"$PWD/.patina/iad/1/agent.toml"': `'^[^ ]*node .*${join(dir, "fleet/iad/1/agent.toml")}'`,
    });
    for (const [command, ready] of [
      ["node", "started 3"],
      ["PATINA_ADDR", "blog is at"],
    ] as const) {
      const program = terminal.follow(command);
      onTestFinished(async () => program.stop());
      await prints(program, ready);
    }
    const isServed = async () => (await (await fetch(`http://127.0.0.1:${port}/`)).text()).startsWith("iad-1/blog-");
    await until("the proxy has the machines", isServed);
    expect(await terminal.next("curl")).toMatch(/^iad-1\/blog-/);
    await terminal.next("pkill -STOP");
    await until(
      "blog is hurt",
      async () => (await fleet.patina("apps", "list", "--health", "hurt")).stdout.includes("blog"),
      SETTLES_WITHIN_MS,
    );
    expect(await terminal.next("patina status", { patina: "! patina" })).toMatch(/blog[^]*iad-1/);
    expect(await terminal.next("patina apps explain")).toContain("its worker's agent does not answer");
    expect(await isServed()).toBe(true);
    await terminal.next("pkill -CONT");
    await client("iad", 0).transact(["DELETE FROM machines WHERE app = 'blog'"]);
    await until("the fleet is well", async () => (await fleet.patina("status")).status === 0, SETTLES_WITHIN_MS);
    expect(page.left).toEqual([]);
  });

  test("the first steps", needs("curl"), async () => {
    const { page, terminal } = open("first-steps#A fleet on your workstation");
    await terminal.next("export PATH");
    for (const command of ["exec", "exec", "verify"]) await terminal.next(`patina ${command}`);
    expect(await terminal.next("patina apps resolve")).toMatch(/fra +shop-2[^]*iad +shop-1/);
    expect(await terminal.next("patina query")).toMatch(/shop-1 +shop/);
    expect(JSON.parse(await terminal.next("curl"))).toMatchObject({ endpoints: [{ id: "shop-2" }, { id: "shop-1" }] });
    await terminal.next("patina exec");
    const stream = terminal.follow("curl");
    onTestFinished(async () => stream.stop());
    const hasOnlyFar = (): boolean => /"endpoints":\[\{"id":"shop-1"[^{]*\}\]/.test(stream.output());
    await until(() => `only the far machine in ${stream.output()}`, hasOnlyFar, SETTLES_WITHIN_MS);
    expect(page.left).toEqual([]);
  });

  test("live queries", needs("curl"), async () => {
    const { page, terminal } = open("use/tables#Live queries");
    await client("iad", 0).transact([insert("m-live", "web")]);
    const stream = terminal.follow("curl");
    onTestFinished(async () => stream.stop());
    await prints(stream, "eoq");
    await client("iad", 0).transact(["UPDATE machines SET state = 'stopped' WHERE id = 'm-live'"]);
    for (const text of ['"update"', '"insert"']) await prints(stream, text);
    const printed = /^```\n({[^`]*)```/m.exec(readFileSync(join(CHECKOUT, "ops/guide/use/tables.md"), "utf8"))?.[1];
    // The changes of one transaction have no fixed order.
    const shapeOf = (lines = "") =>
      lines
        .replaceAll(/\d[\d.e-]*/g, "0")
        .replaceAll(" ", "")
        .split("\n")
        .toSorted();
    expect([shapeOf(stream.output()), page.left]).toEqual([shapeOf(printed), []]);
  });

  test("reading, writing and checking rows", needs("curl", "sqlite3"), async () => {
    const rows = open("use/tables#Reading and writing", { " machines.": ` ${dir}/machines.` });
    await readAndWrite(rows.terminal);
    await writeObjects(rows.terminal);
    const owners = open("use/tables#Rows with an owner");
    await changeOwners(owners.terminal);
    expect(await waitUntilConsistent(file(), client("global", 0), SETTLES_WITHIN_MS)).toBeUndefined();
    const { page, terminal } = open("use/tables#Checking and repairing replicas");
    for (const flag of ["--all", "--scrub", "--repair"]) await terminal.next(`patina verify ${flag}`);
    await terminal.next("patina quarantine list");
    expect([...rows.page.left, ...owners.page.left, ...page.left]).toEqual([]);
  });

  test("adding and removing your own table", async () => {
    const [section, path] = ["use/tables#Changing the schema", join(dir, "schema.sql")];
    const { page, terminal } = open(section, { "schema.sql": path });
    await terminal.next("patina schema show");
    const exported = readFileSync(path, "utf8");
    writeFileSync(path, exported.replace(/CREATE VIEW[^;]*;/, "") + manualBlocks(section, "sql").join(""));
    expect(await terminal.next("patina schema apply schema.sql --region syd --dry-run")).toContain("tasks");
    await terminal.next("patina schema apply");
    expect(await outputOf(fleet.patina("schema", "show", "--region", "syd"))).toContain("tasks");
    await client("syd", 0).transact(["INSERT INTO tasks VALUES ('t-1', 'billing', 'started', '10.3.0.7:80')"]);
    await outputOf(fleet.patina("verify", "--all"));
    expect(await outputOf(fleet.patina("apps", "resolve", "billing"))).toMatch(/syd +t-1 +started/);

    writeFileSync(path, exported);
    await terminal.next("patina schema apply");
    await equal("syd");
    expect(await succeeds(client("syd", 0).query("SELECT id FROM tasks"))).toBe(false);
    expect(await terminal.next("patina schema drop")).toContain("dropped tasks");
    await equal("syd");
    expect(page.left).toEqual([]);
  });

  async function readAndWrite(terminal: Terminal): Promise<void> {
    await terminal.next("patina exec");
    await equal("iad");
    expect(await terminal.next("patina query")).toMatch(/m-1 +hello/);
    const { rows } = await client("iad", 0).query("SELECT count(*) FROM machines");
    expect(await terminal.next("curl")).toContain(`{"row":[1,${JSON.stringify(rows[0])}]}`);
    const stream = startProgram("curl", [
      "-sN",
      `${fleet.api("iad", 2)}/v1/subscriptions`,
      "-d",
      '"SELECT id, state FROM machines"',
    ]);
    onTestFinished(async () => stream.stop());
    await prints(stream, '["m-1","started"]');
    await stream.stop();
    expect(await terminal.next("sqlite3")).toContain("m-1|hello|");
  }

  /** `curl -s` also succeeds when the agent refuses, so its answers are checked. */
  async function writeObjects(terminal: Terminal): Promise<void> {
    await terminal.next("ROWS=");
    const tag = must(/^etag: "(.+)"/im.exec(await terminal.next("curl -si"))?.[1], "an ETag");
    await terminal.next("curl -s -X PUT", { "<etag>": tag });
    const [body, csv] = ['{"id": "m-2", "app": "hello", "state": "started"}\n', join(dir, "machines.csv")];
    writeFileSync(join(dir, "machines.ndjson"), body);
    writeFileSync(csv, "id,app,state\nm-3,hello,started\n");
    expect(JSON.parse(await terminal.next("curl -s -T"))).toMatchObject({ committed_lines: 1 });
    await terminal.next("patina import");
    const url = `${fleet.api("iad", 0)}/v1/tables/machines/rows?on_error=continue`;
    const response = await fetch(url, { method: "PUT", headers: { "content-type": "application/x-ndjson" }, body });
    expect(await response.json()).toMatchObject({ committed_lines: 1, rows_rejected: 0 });
    await outputOf(fleet.patina("import", "machines", csv, "--region", "iad", "--rejects", join(dir, "rejects.csv")));
    await equal("iad");
    const { rows } = await client("iad", 0).query("SELECT id, address FROM machines WHERE app = 'hello' ORDER BY id");
    expect(rows.map(String)).toEqual(["m-1,10.0.0.8:8080", "m-2,", "m-3,"]);
  }

  async function changeOwners(terminal: Terminal): Promise<void> {
    const row = { "TABLE KEY": "machines m-2" };
    expect(await terminal.next("patina handoff", row)).toMatch(/m-2 +iad-2/);
    await equal("iad");
    expect(await terminal.next("patina handoff TABLE KEY --claim", row)).toMatch(/m-2 +iad-3/);
    await until("a router knows the app", async () => (await resolve("hello")).result === "found", SETTLES_WITHIN_MS);
    await outputOf(fleet.patina("move", "m-1", "--to", "iad-2"));
    await equal("iad");
    expect((await client("iad", 0).query("SELECT worker FROM machines WHERE id = 'm-1'")).rows).toEqual([["iad-2"]]);
    await terminal.next("patina handoff --list");
    await outputOf(fleet.patina("schema", "apply", join(CHECKOUT, "regional/schema"), "--region", "iad"));
  }
});

describe("restoring a region from a checkpoint", () => {
  test("after the loss of all data directories gives the same digest and a new generation", async () => {
    // The examples have left a scheduler's lease behind, and its expiry is a write.
    const hasNoLease = async (): Promise<boolean> => {
      const { registrars } = await client("iad", 0).call(API.getWorker, { path: { name: "iad-1" } });
      return !Object.values(registrars).includes("running");
    };
    await until("the lease has expired", hasNoLease, SETTLES_WITHIN_MS);
    await equal("iad");
    const [before] = await digestsOf("iad", agents("iad"));
    expect((await fleet.patina("checkpoint", "create")).status).toBe(0);
    const { status, stdout } = await fleet.patina("checkpoint", "verify");
    expect([status, stdout]).toEqual([0, expect.stringMatching(/^iad .* objects\nfra .* objects\n/)]);
    await new PatinaClient(fleet.file.control).request("/clusters/iad/stop", { method: "POST" });
    for (const { node_dir: nodeDir } of agents("iad")) rmSync(nodeDir, { recursive: true });
    const restored = await fleet.patina("region", "restore", "--region", "iad", "--from", "latest", "-o", "json");
    expect(restored.stderr).not.toContain("internal");
    expect(restored.status).toBe(0);
    const { generation } = JSON.parse(restored.stdout) as { generation: number };
    expect(generation).toBe(2);
    await equal("iad");
    expect((await digestsOf("iad", agents("iad"))).map(({ digest }) => digest)).toEqual(Array(3).fill(before?.digest));
    await client("iad", 1).transact([insert("after", "after")]);
    await until("the new app is found", async () => (await resolve("after")).result === "found");
    expect(await waitUntilConsistent(file(), client("global", 0), 20_000)).toBeUndefined();
  });

  test("replaces existing data only with `--replace`, and keeps the old data", async () => {
    const refused = await fleet.patina("region", "restore", "--region", "iad", "--from", "latest");
    expect(refused.status).toBe(6);
    expect(refused.stderr).toContain("data-dir-not-empty");
    const replaced = await fleet.patina(
      "region",
      "restore",
      "--region",
      "iad",
      "--from",
      "latest",
      "--replace",
      "-o",
      "json",
    );
    expect(replaced.status).toBe(0);
    const { generation, agents: list } = JSON.parse(replaced.stdout) as {
      generation: number;
      agents: { quarantine: string }[];
    };
    expect(generation).toBe(3);
    for (const { quarantine } of list) expect(quarantine).toContain("replaced-by-generation-3");
    expect((await client("iad", 0).query("SELECT 1 FROM machines WHERE id = 'after'")).rows).toEqual([]);
    await until(
      "what came after the checkpoint is withdrawn",
      async () => (await resolve("after")).result === "absent",
    );
  });

  test("finds damage in a checkpoint, and refuses to restore from it without changing anything", async () => {
    const { patina } = fleet;
    expect((await patina("checkpoint", "create", "--region", "syd")).status).toBe(0);
    rmSync(join(dir, "fleet/checkpoints/v1/syd/img"), { recursive: true });
    expect((await patina("checkpoint", "verify", "latest", "--region", "syd")).status).toBe(7);
    const restore = await patina("region", "restore", "--region", "syd", "--from", "latest", "--replace");
    expect(restore.status).toBe(7);
    expect(restore.stderr).toContain("checkpoint-damaged");

    await until("the region is as it was", async () => (await patina("verify", "--region", "syd")).status === 0);
  });
});
