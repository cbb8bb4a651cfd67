/**
 * Lets the agents and commands of the release in the given directory store each kind of data that they know, and
 * records the fleet. If a release stores something new, add a step here, and a field to `Facts`.
 */
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { type Fleet, type Host, LAST_RELEASE, outputOf, record, startForRecording, until } from "@patina/testkit";
import { enrol } from "../testing/enrolling.ts";
import { idsOf, put, remove, untilForgotten, WITHIN_MS } from "../testing/replicas.ts";
import { checkpointAt, untilCheckpointed } from "../testing/restores.ts";
import { archiveOf, type Facts } from "./facts.ts";

const IAD = ["--region", "iad"];
const NOTES = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, whole INTEGER, fraction REAL, bytes BLOB);";
const NOTE_ROWS = `INSERT INTO notes VALUES ('ünï ✓', 9007199254740993, 0.1, x'00ff'), ('empty', NULL, NULL, NULL), ('', -1, 1e300, x'')`;
const NOTES_QUERY = "SELECT id, quote(whole), printf('%!.15g', fraction), quote(bytes) FROM notes ORDER BY id";

async function run(fleet: Fleet, ...args: readonly string[]): Promise<string> {
  return (await outputOf(fleet.patina(...args))).trim();
}

async function recordFleet(release: string): Promise<void> {
  const fleet = await startForRecording(release, {
    hosts: { global: 1, iad: 1, fra: 1 },
    // Each checkpoint enlarges the recording.
    settings: () => ({ "checkpoint.schedule": "off" }),
    initFlags: ["--encrypt"],
  });
  const first = fleet.host("iad-1");
  const joinToken = await enrolSecondHost(fleet);
  await writeRows(fleet);
  const facts = {
    joinToken,
    tokens: { kept: await grant(fleet, "kept"), lost: await grant(fleet, "lost") },
    ...(await revokeToken(fleet)),
    moveNotes: await moveMachine(fleet),
    history: await changeMachine(first),
    followed: await followFarApp(fleet),
    localApps: await declareLocalApps(fleet),
  };
  await run(fleet, "workers", "drain", "iad-2");
  await addSpareHost(fleet);
  for (const path of ["infra/debian", "infra/systemd"])
    cpSync(join(release, path), join(fleet.dir, path), { recursive: true });
  await takeCheckpoints(fleet);
  await record(fleet, archiveOf(LAST_RELEASE), {
    ...facts,
    events: (await first.client.call(API.listEvents)).events,
    rows: { iad: await rowsAt(first, NOTES_QUERY), fra: await rowsAt(fleet.host("fra-1")) },
    checkpoint: await untilCheckpointed(first),
  } satisfies Required<Facts>);
}

/** The query names the columns, because a later release may add some. */
async function rowsAt({ client }: Host, ...more: readonly string[]): Promise<Facts["rows"][string]> {
  const { columns } = await client.query("SELECT * FROM machines");
  const queries = [`SELECT ${columns.join(", ")} FROM machines ORDER BY id`, ...more];
  return Object.fromEntries(
    await Promise.all(queries.map(async (sql) => [sql, (await client.query(sql)).rows] as const)),
  );
}

async function enrolSecondHost(fleet: Fleet): Promise<string> {
  const signer = fleet.host("iad-1");
  await fleet.addSigner(signer);
  const { token } = JSON.parse(await run(fleet, "fleet", "token", ...IAD, "--output", "json")) as { token: string };
  const host = fleet.blankHost("iad");
  await outputOf(enrol(host, signer, token));
  await host.start();
  return token;
}

/** Leaves rows of both workers, a forgotten deletion and an applied schema. */
async function writeRows(fleet: Fleet): Promise<void> {
  const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
  await put(first, [...idsOf("m", 20), "forgotten", "deleted"]);
  await put(second, idsOf("n", 5));
  await remove(first, ["forgotten"]);
  await fleet.untilEqual("iad");
  await fleet.skip({ hours: 3 });
  await untilForgotten(fleet.workers);
  const file = join(fleet.dir, "schema.sql");
  writeFileSync(file, `${(await first.client.call(API.getSchema)).sql}\n${NOTES}`);
  await run(fleet, "schema", "apply", file, ...IAD);
}

/** Leaves a base of each cluster, and a delta of `iad` with new rows and a deletion. */
async function takeCheckpoints(fleet: Fleet): Promise<void> {
  for (const cluster of fleet.clusters) {
    await fleet.untilEqual(cluster);
    await checkpointAt(fleet.host(`${cluster}-1`));
  }
  await fleet.client("iad-1").transact([NOTE_ROWS]);
  await remove(fleet.host("iad-1"), ["deleted"]);
  await fleet.untilEqual("iad");
  for (const host of fleet.hosts("iad")) {
    // An enrolled host has the kit's settings in its local file.
    for (const file of [host.config, join(host.etc, "iad.local.toml")].filter((path) => existsSync(path)))
      writeFileSync(file, readFileSync(file, "utf8").replace('schedule = "off"\n', ""));
    await host.restart();
  }
  await fleet.untilEqual("iad");
}

/** Returns a token, and leaves a certificate in the directory of this name. */
async function grant(fleet: Fleet, name: string): Promise<string> {
  const out = join(fleet.dir, name);
  await run(fleet, "tls", "client", "--ca", fleet.authority("iad"), "--name", name, "--right", "read", "--out", out);
  return run(fleet, "token", "create", "--right", "operate", ...IAD);
}

async function revokeToken(fleet: Fleet): Promise<Required<Pick<Facts, "revokedToken" | "revocations">>> {
  const revokedToken = await run(fleet, "token", "create", "--right", "read", ...IAD);
  await run(fleet, "revoke", "token", revokedToken, ...IAD);
  await fleet.untilEqual("iad");
  return { revokedToken, revocations: (await fleet.client("iad-1").call(API.listRevocations)).revocations };
}

async function moveMachine(fleet: Fleet): Promise<Record<string, object>> {
  await fleet.machines.start([{ id: "moved", app: "db", worker: fleet.host("iad-1") }]);
  await run(fleet, "move", "moved", "--to", "fra-1");
  const noteAt = async (name: string) =>
    [name, (await fleet.client(name).request<{ note: object }>("/v1/moves/moved")).note] as const;
  return Object.fromEntries([await noteAt("iad-1"), await noteAt("fra-1")]);
}

async function changeMachine({ client, name }: Host): Promise<NonNullable<Facts["history"]>> {
  const steps = [
    `INSERT INTO machines (id, app, worker, state, address, tags) VALUES ('s', 'shop', '${name}', 'started', '10.0.0.1:80', 'patina.weight=0.5')`,
    "UPDATE machines SET address = '10.0.0.2:80' WHERE id = 's'",
    "UPDATE machines SET state = 'stopped' WHERE id = 's'",
    "UPDATE machines SET state = 'started' WHERE id = 's'",
  ];
  const changes = async () => (await client.history("shop", {})).changes;
  for (const [at, sql] of steps.entries()) {
    await client.transact([sql]);
    await until("the history has the change", async () => (await changes()).length > at, WITHIN_MS);
  }
  return changes();
}

async function followFarApp(fleet: Fleet): Promise<string[]> {
  const ids = (await fleet.machines.spread("web", 2, [fleet.host("fra-1")])).map(({ id }) => id);
  const listed = async () =>
    fleet.client("iad-1").request<{ endpoints?: object[] }>("/v1/apps/web/endpoints", { accept: [404, 503] });
  await until("iad-1 follows web", async () => (await listed()).endpoints?.length === ids.length, WITHIN_MS);
  return ids;
}

async function declareLocalApps(fleet: Fleet): Promise<string[]> {
  const patterns = ["*-cache", "db"];
  await run(fleet, "apps", "local", "add", ...patterns);
  return patterns;
}

/** Leaves an unused join bundle. It comes from a copy of the fleet directory, so that no command waits for this host. */
async function addSpareHost(fleet: Fleet): Promise<void> {
  const dir = join(fleet.dir, "spare-fleet");
  cpSync(join(fleet.dir, "patina-fleet"), dir, { recursive: true });
  const out = join(fleet.dir, "spare.machine");
  const place = ["--address", "127.0.2.1", "--api-port", "9080", "--gossip-port", "9946"];
  await run(fleet, "fleet", "add", "spare", ...IAD, ...place, "--dir", dir, "--out", out);
}

await recordFleet(must(process.argv[2], "the directory of a release"));
process.exit(0); // The sandbox takes the fleet with it.
