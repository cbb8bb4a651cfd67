/**
 * The two stores of a fleet of 83e042a2 that has moved from a plain directory to an encrypted one, and the note that an agent kept of the
 * move. Before, the region was restored once, extended a token, and dropped a host's rows. Every later release must open all of it.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { API } from "@patina/contract";
import { ORDERS } from "@patina/database";
import { type Fleet, type Host, outputOf, until } from "@patina/testkit";
import { beforeAll, expect, test, vi } from "vitest";
import { eventsOf } from "../testing/events.ts";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { isAccepted } from "../testing/listeners.ts";
import { expectFinding, generationAt } from "../testing/restores.ts";
import { failure, storeAt, storeUrl } from "../testing/stores.ts";
import { expectPassing, machineIds, SOON } from "../testing/workers.ts";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

type Files = Readonly<Record<string, string>>;

/** Beside the files, it has what the release's agents answered at the end. */
interface Released {
  readonly atMs: number;
  /** The directory that had both stores. */
  readonly dir: string;
  /** The stores' objects by key, in base64. */
  readonly former: Files;
  readonly present: Files;
  /** The note and the key beside an agent's data directory, as text. */
  readonly beside: Files;
  readonly token: string;
  readonly events: readonly unknown[];
  readonly tokens: readonly unknown[];
  readonly orders: readonly unknown[];
}

const DAY_MS = 86_400_000;
const released = JSON.parse(readFileSync(new URL("released/83e042a2.json", import.meta.url), "utf8")) as Released;

let fleet: Fleet;
let host: Host;
let keyFile: string;

beforeAll(async () => {
  // The token has an end, so the fleet lives on the day after the files were written.
  fleet = await startQuietFleet({ iad: 1 }, SCHEDULED, {
    daysAgo: Math.floor((Date.now() - released.atMs) / DAY_MS) - 1,
  });
  host = fleet.host("iad-1");
  await host.loseDisk();
  for (const [name, objects] of [
    ["checkpoints", released.former],
    ["next", released.present],
  ] as const) {
    rmSync(join(fleet.dir, name), { recursive: true, force: true });
    for (const [key, bytes] of Object.entries(objects)) write(join(fleet.dir, name, key), Buffer.from(bytes, "base64"));
  }
  for (const [name, text] of Object.entries(released.beside)) {
    const path = join(dirname(host.nodeDir), name);
    write(path, text.replaceAll(released.dir, fleet.dir));
    if (name.startsWith("node.checkpoint-")) keyFile = path;
  }
  return async () => fleet.stop();
});

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode: 0o600 });
}

test("the former store is refused, and its mark names the present one", async () => {
  const listed = await fleet.patina("checkpoint", "list", fleet.checkpoints, "--region", "iad");
  expect(listed).toSatisfy(failure("object-store-moved"));
  expect(listed.stderr).toContain(`${released.dir}/next`);
});

test("an empty agent follows the note, and restores by the spare once the records have expired", async () => {
  const next = storeUrl(fleet, "next");
  for (const records of ["epochs", "owners"]) rmSync(join(fleet.dir, "next/v1/iad", records), { recursive: true });
  const store = [next, "--region", "iad", "--key-file", keyFile];
  await outputOf(fleet.patina("checkpoint", "adopt", ...store, "--ca", join(fleet.authority("iad"), "ca.crt")));
  await host.start();
  expect([await storeAt(host), await generationAt(host)]).toEqual([next, 2]);
  expect(await machineIds(host)).toEqual(["after-the-move", "kept"]);
  expect((await host.client.query("SELECT page_size FROM pragma_page_size")).rows).toEqual([[2048]]);
  await until(
    "the spare has put the record back",
    () => existsSync(join(fleet.dir, "next/v1/iad/epochs/0000000002.json")),
    SOON.timeout,
  );
});

test("the restored region has the events, and the records of tenures and drops", async () => {
  expect(await eventsOf(fleet, "iad")).toEqual(expect.arrayContaining([...released.events]));
  const { rows } = await host.client.query(`SELECT worker, kind, active, detail FROM ${ORDERS.rows}`);
  expect(rows).toEqual(expect.arrayContaining([...released.orders]));
  // The machines belong to the host that had this name then, for which a new agent waits a while.
  await fleet.skip({ seconds: 300 });
  await expectFinding(host, "machines of a former host with this worker's name get no traffic");
  await expectPassing(host, []);
});

test("the extended token outlasts its first 30 days", async () => {
  await fleet.skip({ hours: 60 * 24 });
  expect((await host.client.call(API.listTokens)).tokens).toMatchObject(released.tokens);
  expect(await isAccepted(host, released.token)).toBe(true);
});
