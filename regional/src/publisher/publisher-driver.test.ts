/** The publisher's driver with a real store and a global agent that refuses requests. */
import { CURRENT_REPLICA, replicaStateOf } from "@patina/base";
import { FRESH } from "@patina/daemon/testing";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { AgentEvent } from "@patina/replication";
import { API } from "@patina/contract";
import { type Daemon, revokedDigest } from "@patina/daemon";
import { ReplicatedDatabase } from "@patina/database";
import { newDbId, newNodeId } from "@patina/system";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Routers } from "../routers/routers.ts";
import { PublisherDriver } from "./publisher-driver.ts";
import { SCHEMA_FILES } from "../tier.ts";

const NO_REVOCATIONS = { hostsOf: () => [] };

let dir: string;
let database: ReplicatedDatabase;
let global: Server;
let api: string;
/** The refused and the accepted requests of the publisher, and its log lines. */
let refused: string[];
let bodies: string[];
let isReplaced: boolean;
let logged: string[];

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "patina-driver-"));
  const schemaSql = SCHEMA_FILES.map((file) => readFileSync(file, "utf8")).join("\n");
  const cluster = { name: "iad", generation: 1 };
  database = new ReplicatedDatabase({ path: join(dir, "state.db"), cluster, node: newNodeId(), newDbId, schemaSql });
  database.commit(
    [{ kind: "rows", rows: [{ table: "machines", values: { id: "m", app: "app", state: "started" } }] }],
    1,
  );
  [refused, bodies, logged, isReplaced] = [[], [], [], true];
  global = createServer((request, response) => {
    const { method, url = "" } = request;
    if (url.startsWith(API.sumPlacements.path)) return void response.end('{"rows": 0, "sums": [0]}');
    if (method === "GET") return void response.end('{"rows": [], "next": null}');
    // Refusals begin with the first rows. A heartbeat that is refused before the first audit would leave no rows to send.
    const isRefused = isReplaced && (refused.length > 0 || url === API.publish.path);
    const revoked = revokedDigest(NO_REVOCATIONS, "iad");
    if (!isRefused)
      return void text(request).then((body) => response.end(JSON.stringify({ written: bodies.push(body), revoked })));
    refused.push(url);
    response.writeHead(409, { "content-type": "application/problem+json" });
    response.end('{"code": "region-replaced", "detail": "generation 2 publishes, this is 1"}');
  });
  await new Promise<void>((resolve) => global.listen(0, "127.0.0.1", resolve));
  const address = global.address();
  api = typeof address === "object" && address !== null ? `http://127.0.0.1:${address.port}` : "";
});
afterEach(() => {
  global.closeAllConnections();
  global.close();
  database.close();
  rmSync(dir, { recursive: true });
});

const note = (level: string) => (_fields: unknown, what: string) => logged.push(`${level} ${what}`);
const processOf = (onEvent: Daemon["onEvent"]): Daemon => {
  return {
    nodeId: "a",
    apiUrl: "http://a",
    config: { cluster: { name: "iad" } },
    access: { revocations: NO_REVOCATIONS },
    database,
    replica: replicaStateOf(CURRENT_REPLICA),
    freshness: FRESH,
    members: () => [],
    onEvent,
    reportFitnessToPublish: () => undefined,
    watchFinding: () => undefined,
    confirmTime: () => undefined,
    log: { info: note("info"), warn: note("warn"), error: note("error") },
    credentials: undefined,
  } as unknown as Daemon;
};

test("held removals are sent once an operator confirms them", async () => {
  isReplaced = false;
  let tell: (event: AgentEvent) => void = () => undefined;
  const daemon = processOf((listener) => (tell = listener));
  const driver = new PublisherDriver({ daemon, routers: new Routers([api]), holdDownMs: 0, location: undefined });
  const write = (deleted: boolean): void => {
    const rows = Array.from({ length: 20 }, (_, i) => ({
      table: "machines",
      values: { id: `m${i}`, app: `app-${i}` },
      deleted,
    }));
    const [outcome] = database.commit([{ kind: "rows", rows }], 2);
    if (outcome?.ok === true) tell({ kind: "changed", source: "local", rows: outcome.rows });
  };
  driver.start();
  try {
    write(false);
    await vi.waitFor(() => expect(driver.counts.published).toBe(21), { timeout: 20_000 });
    write(true);
    await vi.waitFor(() => expect(driver.counts.held).toBe(20), { timeout: 20_000 });
    expect(driver.confirmWithdrawals()).toBe(20);
    await vi.waitFor(() => expect(driver.counts.published).toBe(41), { timeout: 20_000 });
    expect(bodies.at(-1)).toContain('"app":"app-19","class":null');
    expect(driver.counts.held).toBe(0);
  } finally {
    driver.stop();
  }
});

test("a replaced region logs one error, and stops sending", async () => {
  const daemon = processOf(() => undefined);
  const driver = new PublisherDriver({ daemon, routers: new Routers([api]), holdDownMs: 0, location: undefined });
  driver.start();
  try {
    await vi.waitFor(() => expect(driver.counts.unanswered).toBeGreaterThanOrEqual(4), { timeout: 20_000 });
    expect(refused.length).toBeLessThanOrEqual(2); // A heartbeat may have been sent at the same time as the row.
    expect(logged.filter((line) => /newer generation|published|arrive/.test(line))).toEqual([
      "error a newer generation of this region publishes, and this agent no longer does: `patina status` shows why it has not switched",
    ]);
  } finally {
    driver.stop();
  }
});

test("an agent tells its peers that it cannot publish while it is behind, even before its publisher has started", () => {
  let hasSynced = false;
  let isFit: (() => boolean) | undefined;
  const daemon = Object.assign(
    processOf(() => undefined),
    {
      replica: replicaStateOf({ ...CURRENT_REPLICA, hasSynced: () => hasSynced, isSettling: () => true }),
      reportFitnessToPublish: (report: () => boolean) => (isFit = report),
    },
  );
  new PublisherDriver({ daemon, routers: new Routers([api]), holdDownMs: 0, location: undefined }).stop();
  expect(isFit?.()).toBe(false);
  hasSynced = true;
  expect(isFit?.()).toBe(true);
});
