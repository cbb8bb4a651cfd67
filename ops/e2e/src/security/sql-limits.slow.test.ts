/** What one caller's SQL can do to a real agent that has 512 MiB, and to its other callers. */
import { once } from "node:events";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "@patina/security/testing";
import { type Fleet, type Host, outputOf, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const MIB_MAX = 512;
/** Outside a container, an agent is in no hurry to give back what earlier tests have used. */
const MIB_BEFORE_MAX = 280;
const COUNT_UP = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
const ENDLESS = `${COUNT_UP} SELECT count(*) FROM n`;
const ones = (count: number): string => `${"1,".repeat(count)}1`;

let fleet: Fleet;
let host: Host;
let port: number;
const tokens = { write: "", read: "", operate: "" };
type Caller = keyof typeof tokens;

beforeAll(async () => {
  port = await freePorts(2);
  const settings = {
    "query.memory_mib": MIB_MAX / 4, // What an agent chooses in a container of that size.
    "query.deadline_ms": 60_000,
    "query.write_deadline_ms": 2000,
    "corrosion.address": `127.0.0.1:${port}`,
    "postgres.address": `127.0.0.1:${port + 1}`,
  };
  fleet = await startQuietFleet(
    { global: 1, iad: 1 },
    {},
    { settings: ({ role }) => ({ "checkpoint.schedule": "off", ...(role === "regional" ? settings : {}) }) },
  );
  host = fleet.host("iad-1");
  for (const right of ["write", "read", "operate"] as const) tokens[right] = await fleet.token("iad", right);
  for (let from = 0; from < 20_000; from += 5000) {
    const rows = Array.from({ length: 5000 }, (_, i) => ({ id: `m${from + i}`, app: "a", address: `${from + i}` }));
    await host.client.request("/v1/tables/machines/rows", { method: "PUT", body: rows });
  }
});

afterAll(async () => fleet.stop());

/** A path with `corrosion:` before it goes to that listener. Bytes are sent as they are. */
async function send(caller: Caller, path: string, body?: unknown, signal?: AbortSignal): Promise<Response> {
  const url = path.startsWith("/")
    ? withoutTls(host.api) + path
    : path.replace("corrosion:", `http://127.0.0.1:${port}`);
  const headers = { authorization: `Bearer ${tokens[caller]}`, "content-type": "application/json" };
  const text = Buffer.isBuffer(body) ? body.toString() : JSON.stringify(body);
  return fetch(url, { headers, signal: signal ?? null, ...(body === undefined ? {} : { method: "POST", body: text }) });
}

async function answer(caller: Caller, path: string, body?: unknown): Promise<string> {
  return (await send(caller, path, body)).text();
}

/** Logs in and sends one simple query. */
function askPostgres(caller: Caller, sql: string): Socket {
  const message = (kind: string, text: string): Buffer => {
    const bytes = Buffer.from(`${kind}....${text}\0`);
    bytes.writeUInt32BE(bytes.length - kind.length, kind.length);
    return bytes;
  };
  const socket = connect(port + 1, "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  socket.write(Buffer.concat([message("", "\0\u0003\0\0user\0u\0"), message("p", tokens[caller]), message("Q", sql)]));
  return socket;
}

async function postgresAnswer(caller: Caller, sql: string): Promise<string> {
  let text = "";
  for await (const piece of askPostgres(caller, sql)) {
    if ((text += String(piece)).split("Z\0\0\0\u0005").length > 2) break; // Ready after the login, and after the query.
  }
  return text;
}

function childrenOfAgent(): string[] {
  const tasks = `/proc/${host.pid}/task`;
  return readdirSync(tasks).flatMap((task) => textOf(`${tasks}/${task}/children`).split(" ").filter(Boolean));
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return ""; // The process or the thread has ended.
  }
}

function isRunning(pid: string): boolean {
  return textOf(`/proc/${pid}/stat`).includes(") R ");
}

/** As a container counts it: Node's own file is in memory once, however many processes map it. */
function residentMib(): number {
  const kib = (pid: string, field: string): number =>
    Number(new RegExp(`${field}:\\s*(\\d+)`).exec(textOf(`/proc/${pid}/status`))?.[1] ?? 0);
  return childrenOfAgent().reduce((sum, pid) => sum + kib(pid, "RssAnon"), kib(String(host.pid), "VmRSS")) / 1024;
}

/** The answer to costly work, during which another caller keeps asking. The work must fit into the memory. */
async function beside(work: () => Promise<string>): Promise<string> {
  if (residentMib() > MIB_BEFORE_MAX) await host.restart();
  const { pid } = host;
  let [peak, isAnswered] = [0, false];
  const watch = setInterval(() => (peak = Math.max(peak, residentMib())), 10);
  onTestFinished(() => clearInterval(watch));
  const others = until(
    "the work is answered",
    async () => {
      expect(await answer("read", "/v1/queries", "SELECT 41 + 1")).toContain("[42]");
      return isAnswered;
    },
    50_000,
  );
  const [text] = await Promise.all([work().finally(() => (isAnswered = true)), others]);
  expect(host.pid).toBe(pid);
  expect(peak).toBeLessThan(MIB_MAX);
  expect(text.length).toBeLessThan(20_000);
  return text;
}

const DUPLICATES =
  "DELETE FROM machines WHERE updated_ms < (SELECT max(updated_ms) FROM machines m WHERE m.address = machines.address)";
const DOUBLING = [
  "UPDATE machines SET meta = 'x' WHERE id = 'm1'",
  ...Array<string>(40).fill("UPDATE machines SET meta = meta || meta WHERE id = 'm1'"),
];
/** A slow machine reaches the deadline before the memory is used up. */
const EITHER = /sql-(memory|deadline)/;

test.each<[string, string, unknown, RegExp]>([
  [
    "a slow DELETE",
    "/v1/transactions",
    ["DELETE FROM machines WHERE id = 'm2'", DUPLICATES],
    /sql-deadline.*write by key/,
  ],
  [
    "an endless INSERT",
    "corrosion:/v1/transactions",
    [`${COUNT_UP} INSERT INTO machines (id) SELECT i FROM n`],
    EITHER,
  ],
  [
    "a huge value in a write by key",
    "/v1/transactions",
    [["UPDATE machines SET meta = hex(zeroblob(?)) WHERE id = 'm1'", [2e8]]],
    EITHER,
  ],
  ["statements that double a value", "/v1/transactions", DOUBLING, EITHER],
  [
    "a list of numbers as a transaction",
    "/v1/transactions",
    Buffer.from(`[${ones(500_000)}]`),
    /transaction-too-large/,
  ],
  ["a shorter one", "/v1/transactions", Buffer.from(`[${ones(90_000)}]`), /bad-request/],
  [
    "a list of empty lists",
    "corrosion:/v1/transactions",
    Buffer.from(`[${"[],".repeat(2_500_000)}[]]`),
    /lists and objects/,
  ],
  ["a long name", "/v1/transactions", [`DELETE FROM ${"x".repeat(900_000)}`], /no such table/],
  [
    "8 MB of a subscription",
    "corrosion:/v1/subscriptions",
    `SELECT id FROM machines WHERE cpus IN (${ones(4e6)})`,
    /at most 1048576/,
  ],
  [
    "8 MB of a live query",
    "/v1/subscriptions",
    `SELECT id FROM machines WHERE cpus IN (${ones(4e6)})`,
    /at most 1048576/,
  ],
])("the agent refuses %s", async (_name, path, body, refusal) => {
  const { digest } = await host.digest();
  expect(await beside(async () => answer("write", path, body))).toMatch(refusal);
  expect((await host.digest()).digest).toBe(digest);
});

test("1 MB of commands to PostgreSQL's listener is refused", async () => {
  expect(await beside(async () => postgresAnswer("write", "END;".repeat(250_000)))).toContain(
    "at most 10000 statements",
  );
});

test("a live query ends if a new row makes it huge", async () => {
  const columns = [0, 1, 2, 3].map((n) => `length(hex(zeroblob(memory_mb * 1000000 + ${n})))`);
  const last = await beside(async () => {
    const live = await send("write", "/v1/subscriptions", `SELECT ${columns.join()} FROM machines WHERE app = 'huge'`);
    await answer("write", "/v1/transactions", [
      "INSERT INTO machines (id, app, memory_mb) VALUES ('huge', 'huge', 200)",
    ]);
    const lines = await live.text();
    await answer("write", "/v1/transactions", ["DELETE FROM machines WHERE id = 'huge'"]);
    return lines;
  });
  expect(last).toContain("sql-memory");
});

test("live queries together hold no more than their share of the memory", async () => {
  const leave = new AbortController();
  onTestFinished(() => leave.abort());
  const open: Response[] = []; // Node closes a response that nothing refers to.
  const refusal = await beside(async () => {
    for (let n = 0; ; n++) {
      const sql = `SELECT id, hex(zeroblob(2000)) FROM machines LIMIT ${2000 + n}`;
      const live = await send("write", "/v1/subscriptions?skip_rows=true", sql, leave.signal);
      if (!live.ok) return live.text();
      open.push(live);
    }
  });
  expect(open).not.toHaveLength(0);
  expect(refusal).toContain("would hold more than");
});

/** A `+` keeps SQLite from using an index, so these writes count too many rows, and run again in the process. */
test("counted and costly writes of one row lose nothing of each other", async () => {
  await answer("write", "/v1/transactions", ["INSERT INTO machines (id, app) VALUES ('counter', 'counter')"]);
  const add = async (column: string): Promise<void> => {
    for (let i = 0; i < 20; i++) {
      const sql = `UPDATE machines SET cpus = cpus + 1 WHERE ${column} = 'counter'`;
      expect(await answer("write", "/v1/transactions", [sql])).toContain('"rows_affected":1');
    }
  };
  await Promise.all(["id", "app", "+app", "+id"].map(add));
  expect(await answer("read", "/v1/queries", "SELECT cpus FROM machines WHERE id = 'counter'")).toContain("[80]");
});

test.each(["/v1/queries?timeout=3600", "corrosion:/v1/queries?timeout=0"])(
  "endless queries to %s leave a reader for others, and end with their connections",
  async (path) => {
    const leave = new AbortController();
    onTestFinished(() => leave.abort());
    await Promise.all([1, 2].map(async () => send("write", path, ENDLESS, leave.signal)));
    expect(await answer("read", path, "SELECT 41 + 1")).toContain("[42]");
    const processes = childrenOfAgent();
    leave.abort();
    expect(await answer("write", path, "SELECT 41 + 1")).toContain("[42]");
    await until(
      "both readers have ended",
      () => processes.filter((pid) => !childrenOfAgent().includes(pid)).length >= 2,
    );
  },
);

test("an endless query of a PostgreSQL client ends with its connection", async () => {
  const runsQueries = (pid: string): boolean => textOf(`/proc/${pid}/cmdline`).includes("postgres-reader");
  await postgresAnswer("write", "SELECT 1");
  const reader = childrenOfAgent().find(runsQueries);
  const socket = askPostgres("write", ENDLESS);
  await once(socket, "data");
  await until("the query runs", () => isRunning(reader ?? ""));
  socket.resume().end();
  await until("its reader has ended", () => !childrenOfAgent().includes(reader ?? ""));
});

test("only operators read the rows of tokens", async () => {
  const paths = ["/v1/queries", "/v1/subscriptions", "corrosion:/v1/queries", "corrosion:/v1/subscriptions"];
  for (const table of ["_patina_tokens", "main.'_PATINA_rows__patina_tokens'", "[_patina_log]"]) {
    for (const path of paths) expect((await send("write", path, `SELECT * FROM ${table}`)).status, path).toBe(403);
    expect(await postgresAnswer("write", `SELECT * FROM ${table}`)).toContain("42501");
  }
  expect(await postgresAnswer("read", String.raw`SELECT * FROM E'\_patina_rows__patina_tokens'`)).toMatch(
    /42501|the escape/,
  );
  const copy = "INSERT INTO machines (id) SELECT hash FROM _patina_rows__patina_tokens";
  expect(await answer("write", "/v1/transactions", [copy])).toContain("sql-not-allowed");
  const row = `/v1/tables/_patina_tokens/rows?id=${tokens.read.split("_")[1]}`;
  expect([(await send("write", row)).status, (await send("operate", row)).status]).toEqual([403, 200]);

  const leave = new AbortController();
  onTestFinished(() => leave.abort());
  const live = await send("operate", "/v1/subscriptions", "SELECT hash FROM _patina_rows__patina_tokens", leave.signal);
  expect((await send("read", `/v1/subscriptions/${live.headers.get("corro-query-id")}`)).status).toBe(403);
  expect(await answer("operate", "/v1/queries", "SELECT scope FROM _patina_rows__patina_tokens")).toContain("operate");
});

test("no file of the database or of a checkpoint is for other users", async () => {
  await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
  const all = readdirSync(fleet.dir, { recursive: true, encoding: "utf8" }).map((name) => join(fleet.dir, name));
  const store = join(fileURLToPath(fleet.checkpoints), "/");
  const files = all.filter((path) => /\.db(-wal)?$/.test(path) || path.startsWith(store));
  expect(files.filter((path) => path.startsWith(store))).not.toEqual([]);
  const modeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.mode ?? 0;
  expect(files.filter((path) => (modeOf(path) & 0o007) !== 0)).toEqual([]);
});
