/** Two real agents run from copies of one data directory. */
import { createHash } from "node:crypto";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type AgentConfig, type AgentEvent, defaultAgentConfig } from "@patina/replication";
import { must } from "@patina/base";
import { DataDir } from "@patina/data-dir";
import { newKeyring } from "@patina/security";
import { freePorts, HOUR_MS, Issuer } from "@patina/security/testing";
import { ReplicatedDatabase } from "@patina/database";
import { systemNow, newDbId } from "@patina/system";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { AgentDriver } from "../agent-driver.ts";
import { QUICK_ROUNDS } from "../testing/region.ts";

const CLUSTER = { name: "iad", generation: 1 };
const SCHEMA = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);";
const CONFIG: AgentConfig = {
  ...defaultAgentConfig,
  dialSeedEveryMs: 300,
  supersededAfterMs: 2000,
  redialMaxMs: 500,
  gossip: QUICK_ROUNDS,
};
const idOf = (n: number): string => n.toString(16).padStart(32, "0");
const issuer = new Issuer(systemNow().wallMs);
const iad = await issuer.authority("iad");
const keyring = newKeyring(createHash("sha256").update("one").digest());

interface Member {
  readonly driver: AgentDriver;
  readonly boot: number;
  readonly events: AgentEvent[];
  readonly stop: () => Promise<void>;
}

let dir: string;
let addresses: string[];
const running = new Set<Member>();
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "patina-copied-"));
  const port = await freePorts(5);
  addresses = Array.from({ length: 5 }, (_, n) => `127.0.0.1:${port + n}`);
});
afterEach(async () => {
  for (const member of running) await member.stop();
  rmSync(dir, { recursive: true, force: true });
});

/** Starts a member from a directory, with its node's certificate. */
async function start(node: number, place = node): Promise<Member> {
  const security = { keyring, credentials: await issuer.credentials(iad, { node: idOf(node), forMs: HOUR_MS }) };
  const dataDir = new DataDir(join(dir, String(place)), systemNow().wallMs, idOf(node));
  const database = new ReplicatedDatabase({
    path: dataDir.databasePath,
    cluster: CLUSTER,
    node: idOf(node),
    newDbId,
    schemaSql: SCHEMA,
  });
  const address = must(addresses[place], "an address");
  const gossip = { address, advertise: address, seeds: addresses.slice(1, 3) };
  const driver = await AgentDriver.start({ dataDir, database, gossip, api: "", config: CONFIG, security });
  const events: AgentEvent[] = [];
  driver.onEvent((event) => events.push(event));
  const stop = async (): Promise<void> => {
    running.delete(member);
    await driver.stop();
    database.close();
    dataDir.close();
  };
  const member = { driver, boot: dataDir.identity.boot, events, stop };
  running.add(member);
  return member;
}

const eventually = async (check: () => void): Promise<void> => vi.waitFor(check, { timeout: 25_000, interval: 10 });
const note = (id: string) => ({ kind: "rows", rows: [{ table: "notes", values: { id } }] }) as const;

test("the copy that started first reports itself as replaced until the other one stops", async () => {
  const others = [await start(1), await start(2)];
  const before = await start(3);
  await eventually(() => expect(before.driver.agent.reachable()).toHaveLength(2));
  await before.stop();
  cpSync(join(dir, "3"), join(dir, "4"), { recursive: true });

  const first = await start(3);
  await eventually(() => expect(first.driver.agent.reachable()).toHaveLength(2));
  const later = await start(3, 4);
  await eventually(() => expect(first.driver.duplicateNodeError?.code).toBe("member-doubled"));
  expect(first.driver.duplicateNodeError?.message).toContain(addresses[4]);
  await expect(first.driver.write(note("lost"))).rejects.toMatchObject({ code: "member-doubled" });

  await eventually(() => expect(later.driver.agent.reachable()).toHaveLength(2));
  expect((await later.driver.write(note("kept"))).ok).toBe(true);
  const said = [later, ...others].flatMap(({ events }) => events.map(({ kind }) => kind));
  expect([said.includes("doubled"), said.includes("outlived")]).toEqual([false, false]);
  expect(first.events.map(({ kind }) => kind)).not.toContain("outlived");

  await later.stop();
  await eventually(() => expect(first.events).toContainEqual({ kind: "outlived", boot: later.boot }));
});

test("of three machines with one certificate, only the last one to start accepts writes", async () => {
  const [first, second] = [await start(3, 1), await start(3, 2)];
  const last = await start(3, 4);
  for (const member of [first, second]) {
    await eventually(() => expect(member.driver.duplicateNodeError?.message).toContain(addresses[4]));
    await expect(member.driver.write(note("lost"))).rejects.toMatchObject({ code: "member-doubled" });
  }
  expect((await last.driver.write(note("kept"))).ok).toBe(true);

  await last.stop();
  await eventually(() => expect(second.events).toContainEqual({ kind: "outlived", boot: last.boot }));
});
