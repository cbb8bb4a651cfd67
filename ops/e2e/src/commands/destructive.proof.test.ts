/** Every destructive command prints its plan, changes nothing in a dry run, and in a real run leaves one event with its caller. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { API } from "@patina/contract";
import { Database } from "@patina/sqlite";
import { type Fleet, outputOf, succeeds, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventsOf } from "../testing/events.ts";
import { startQuietFleet, untilConsistent } from "../testing/fleets.ts";

interface Case {
  readonly command: string;
  /** Prepares the fleet, and returns the arguments. */
  readonly given: () => Promise<readonly string[]> | readonly string[];
  readonly plan: RegExp;
  /** The cluster and the action of its event. */
  readonly event: readonly [string, string];
  /** The actions that the agents record in addition, newest first. */
  readonly effects?: readonly string[];
  readonly after?: (stdout: string) => Promise<unknown>;
}

const IAD = ["--region", "iad"];
const SYD = ["--region", "syd"];

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 3, syd: 1 });
  await fleet.machines.spread("web", 8, fleet.workers);
  await outputOf(fleet.provision("list"));
  await untilConsistent(fleet, 60_000);
});
afterAll(async () => fleet.stop());

const at = (name: string): string => join(fleet.dir, name);
const out = (): string[] => ["--out", at("machines")];
const patina = async (...args: readonly string[]): Promise<string> => outputOf(fleet.patina(...args));
const newToken = async (): Promise<string[]> => [await fleet.token("iad", "read"), ...IAD];
const afterRestart = async (): Promise<unknown> => untilConsistent(fleet, 60_000);

async function withMistake(cluster: string, ...args: readonly string[]): Promise<readonly string[]> {
  await fleet.client(`${cluster}-1`).call(API.createCheckpoint);
  if (cluster === "global") return args;
  await fleet.client(`${cluster}-1`).transact(["INSERT INTO machines (id, app) VALUES (hex(randomblob(4)), 'bad')"]);
  return [...args, "--region", cluster];
}

async function hiddenTable(): Promise<string[]> {
  const { sql } = await fleet.client("iad-1").call(API.getSchema);
  writeFileSync(at("wider.sql"), `${sql}\nCREATE TABLE spare (id TEXT NOT NULL PRIMARY KEY);`);
  writeFileSync(at("schema.sql"), sql);
  await patina("schema", "apply", at("wider.sql"), ...IAD);
  await patina("schema", "apply", at("schema.sql"), "--ignore", "spare", ...IAD);
  return ["spare", ...IAD];
}

async function corrosionWithout(): Promise<string[]> {
  const table = "CREATE TABLE tasks (id TEXT NOT NULL PRIMARY KEY);";
  writeFileSync(at("tasks.sql"), `${readFileSync(at("schema.sql"), "utf8")}\n${table}`);
  await patina("schema", "apply", at("tasks.sql"), ...IAD);
  await fleet.client("iad-1").transact(["INSERT INTO tasks VALUES ('gone')"]);
  new Database(at("corrosion.db")).exec(`${table} CREATE TABLE tasks__crsql_clock (key)`).close();
  return ["--corrosion", at("corrosion.db"), "--prune", ...IAD];
}

/** No agent sends a change that cannot be read, so this one is put into the database. */
async function quarantinedChange(): Promise<string[]> {
  const host = fleet.host("syd-1");
  const origin = "ab".repeat(24);
  await host.stop();
  new Database(join(host.nodeDir, "state.db"))
    .exec(
      `INSERT INTO _patina_origins VALUES (99, '${origin}', 1, '', 0, 1, NULL, 0);
       INSERT INTO _patina_quarantine VALUES (99, 1, 1, 'planted', x'ff00ff')`,
    )
    .close();
  await host.start();
  return [origin, "1", ...SYD];
}

async function olderKey(): Promise<string[]> {
  const store = [pathToFileURL(at("sealed")).href, "--key-file", at("sealed.key")];
  await patina("checkpoint", "keygen", at("sealed.key"));
  await patina("checkpoint", "rotate-key", ...store);
  return [...store, "--retire", "--force"];
}

async function stoppedWorker(): Promise<string[]> {
  await fleet.host("iad-3").stop();
  const isGone = async ({ client }: ReturnType<Fleet["host"]>): Promise<boolean> =>
    (await client.call(API.getWorker, { path: { name: "iad-3" } })).agent !== "running";
  for (const peer of fleet.peersOf(fleet.host("iad-3"))) await until("it has left", async () => isGone(peer));
  return ["iad-3", ...IAD];
}

async function person(): Promise<string[]> {
  await patina("tls", "client", "--ca", fleet.authority("iad"), "--out", at("ann"), "--name", "ann", "--right", "read");
  return [at("ann/iad.crt"), ...IAD];
}

const restoring = (command: string, cluster: string, action: string, ...args: readonly string[]): Case => ({
  command,
  given: async () => withMistake(cluster, ...args),
  plan: /switch (its 1 running agent|all its agents) to/,
  event: [cluster, action],
  after: afterRestart,
});

const CASES: readonly Case[] = [
  { command: "revoke token", given: newToken, plan: /revoke token/, event: ["iad", "revoke"] },
  { command: "revoke certificate", given: person, plan: /revoke certificate/, event: ["iad", "revoke"] },
  { command: "schema drop", given: hiddenTable, plan: /erase the data of spare/, event: ["iad", "drop"] },
  { command: "import", given: corrosionWithout, plan: /delete its 1 row/, event: ["iad", "import"] },
  {
    command: "region undo",
    given: async () => withMistake("iad", "--to", "latest"),
    plan: /delete 1 row of machines/,
    event: ["iad", "undo"],
    effects: ["rewrite"],
  },
  { command: "checkpoint prune", given: () => IAD, plan: /policy standard/, event: ["iad", "prune"] },
  { command: "checkpoint rotate-key", given: olderKey, plan: /delete the keys/, event: ["global", "rotate-key"] },
  { command: "apps local add", given: () => ["db"], plan: /declare db local/, event: ["iad", "local-apps"] },
  { command: "apps withdraw", given: () => IAD, plan: /remove 0 apps/, event: ["iad", "withdraw"] },
  { command: "move", given: () => ["--settle", "--abandon"], plan: /abandon machines/, event: ["global", "abandon"] },
  restoring("region rollback", "syd", "rollback", "--to", "latest"),
  {
    command: "salvage replay",
    given: () => ["--rollback", "2", ...SYD],
    plan: /insert 1 row/,
    event: ["syd", "replay"],
    effects: ["dismiss", "rewrite"],
  },
  restoring("region restore", "syd", "restore", "--from", "latest", "--replace"),
  restoring("region readmit", "syd", "readmit"),
  restoring("region rollback --global", "global", "rollback", "--to", "latest"),
  restoring("region restore --global", "global", "rebuild", "--from", "regions"),
  { command: "quarantine discard", given: quarantinedChange, plan: /discard version 1/, event: ["syd", "discard"] },
  { command: "workers remove --keep-rows", given: stoppedWorker, plan: /evict iad-3/, event: ["iad", "evict"] },
  { command: "workers remove", given: () => ["iad-3"], plan: /including 2 machines/, event: ["iad", "remove"] },
  {
    command: "workers remove --revoke --keep-rows",
    given: () => ["iad-3", ...IAD],
    plan: /permanently[^]*off the list/,
    event: ["iad", "revoke"],
  },
  {
    command: "region split",
    given: () => ["syd", "--worker", "iad-2", ...IAD, ...out()],
    plan: /list iad-2 in syd/,
    event: ["iad", "transfer"],
  },
  { command: "fleet rotate", given: () => [...IAD, ...out()], plan: /round 1 of 3/, event: ["iad", "rotate"] },
  {
    command: "region retire",
    given: async () => {
      await fleet.host("syd-1").stop();
      return [...SYD, ...out()];
    },
    plan: /its 2 hosts/,
    event: ["global", "forget"],
    after: async (printed) => fleet.deliver(printed),
  },
  {
    command: "region retire",
    given: () => SYD,
    plan: /remove syd and its \d apps? from the index/,
    event: ["global", "retire"],
  },
];

function filesIn(dir: string): string[] {
  const entries = existsSync(dir) ? readdirSync(dir, { recursive: true, withFileTypes: true }) : [];
  return entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .map((path) => `${path} ${createHash("sha256").update(readFileSync(path)).digest("hex")}`)
    .sort();
}

/** Without what changes by itself: the regions' heartbeats and apps in the index, and the agents' notes in the store. */
async function everything(cluster: string): Promise<unknown> {
  const events = await eventsOf(fleet, cluster);
  const client = fleet.client(`${cluster}-1`);
  const { tables, cluster: generation, quarantined } = await client.call(API.getDigest);
  const { regions: _, placements: __, _patina_members: ___, _patina_checkpoints: ____, ...lasting } = tables;
  const { evicted } = await client.call(API.listMembers);
  const { checkpoints } = await client.call(API.listCheckpoints);
  const files = ["patina-fleet", "machines", "sealed"].flatMap((name) => filesIn(at(name)));
  return { events, generation, quarantined, lasting, evicted, checkpoints, files };
}

test.each(CASES)("$command", async ({ command, given, plan, event: [cluster, action], effects = [], after }) => {
  const args = [...command.split(" "), ...(await given()), "--reason", command];
  const before = await everything(cluster);
  const known = new Set((await eventsOf(fleet, cluster)).map(({ id }) => id));

  const dry = await fleet.patina(...args, "--dry-run");
  expect(dry, dry.stderr).toMatchObject({ status: 0, stderr: expect.stringMatching(/Plan:\n {2}/) as unknown });
  const target = /^Fleet: (.+)\nPlan:/m.exec(dry.stderr)?.[1] ?? "";
  expect(target === fleet.host("global-1").api || target.includes(fleet.dir), target).toBe(true);
  expect(dry.stderr.split("Plan:")[1]).toMatch(plan);
  expect(await everything(cluster)).toEqual(before);

  const real = await fleet.patina(...args, "--yes");
  expect(real.status, real.stderr).toBe(0);
  expect(real.stderr.split("Plan:")[1]).toMatch(plan);
  await after?.(real.stdout);
  await until("the cluster answers", async () => succeeds(eventsOf(fleet, cluster)));
  const all = await eventsOf(fleet, cluster);
  const by = `patina://${cluster}/client/operate/operator`;
  const expected = [...effects, action].map((it) => ({ action: it, by, reason: command, outcome: "done" }));
  expect(all.filter(({ id }) => !known.has(id))).toMatchObject(expected);
  expect(all.length, "earlier events outlast it").toBe(known.size + expected.length);
});
