/** The client package against real agents, as a program outside this repository uses it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { authorizedFetch } from "@patina/api/client";
import { must } from "@patina/base";
import {
  connect,
  type ConnectOptions,
  type Patina,
  PatinaError,
  type Placement,
  sql,
  transact,
  type Transaction,
  type EndpointList,
  withOptions,
} from "@patina/client";
import type { Answer, API } from "@patina/contract";
import {
  CHECKOUT,
  type Fleet,
  LAST_RELEASE,
  manualBlocks,
  outputOf,
  runCommand,
  startProgram,
  succeeds,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, expect, expectTypeOf, onTestFinished, test } from "vitest";
import { EXAMPLES } from "../testing/examples.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { checkWithClient, compileWithClient } from "../testing/installed-client.ts";

interface Tables extends Readonly<Record<string, object>> {
  readonly machines: {
    readonly id: string;
    readonly app: string;
    readonly state: string;
    readonly worker: string;
    readonly address: string;
  };
}

let fleet: Fleet;
let tokens: Readonly<Record<string, string>>;

/** Connects to these hosts of one cluster, over HTTPS and with a token. */
function connectTo(...names: readonly string[]): Patina<Tables> {
  return connect<Tables>(
    names.map((name) => fleet.host(name).api),
    optionsFor(fleet.host(names[0] ?? "").cluster),
  );
}

const optionsFor = (cluster: string): ConnectOptions => ({
  token: must(tokens[cluster], cluster),
  ca: readFileSync(join(fleet.authority(cluster), "ca.crt")),
});

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 2 });
  tokens = { iad: await fleet.token("iad", "write"), global: await fleet.token("global", "read") };
});

afterAll(async () => fleet.stop());

test("resolves an app, says when it is absent, and asks the next agent when one is down", async () => {
  const patina = connectTo("iad-1", "iad-2");
  await patina.execute`INSERT INTO machines (id, app, state, worker, address) VALUES (${"m-1"}, 'hello', 'started', 'iad-1', '10.0.0.1:80')`;
  const routers = connect(["http://127.0.0.1:1", fleet.host("global-1").api], optionsFor("global"));
  let placement: Placement | undefined;
  await until("it is found", async () => {
    // The router knows after a moment that its map is complete.
    placement = await routers.resolve("hello", { near: "iad" }).catch(() => undefined);
    return placement?.endpoints?.length === 1;
  });
  expect(placement).toMatchObject({ result: "found", endpoints: [{ host: "10.0.0.1", port: 80, health: "passing" }] });
  expect(await routers.resolve("nobody")).toMatchObject({ result: "absent", regions: [] });
  const lost = await connect("http://127.0.0.1:1")
    .resolve("hello")
    .catch((thrown: unknown) => thrown);
  expect(lost).toBeInstanceOf(PatinaError);
  expect(lost).toMatchObject({ code: "agent-unreachable", retryable: true });
});

test("a watch gives the whole placement each time, also after its router was restarted", async () => {
  const write = connectTo("iad-1");
  const seen: string[] = [];
  const over = new AbortController();
  const watching = (async () => {
    const routers = connectTo("global-1", "global-2");
    for await (const { regions } of routers.watch("seen", { signal: over.signal })) {
      seen.push(
        regions
          .flatMap(({ instances }) => instances.map(({ id }) => String(id)))
          .toSorted((a, b) => a.localeCompare(b))
          .join(),
      );
    }
  })().catch(() => undefined);
  const has = async (ids: string): Promise<number> => until(`the watch has ${ids}`, async () => seen.at(-1) === ids);
  await write.execute`INSERT INTO machines (id, app, state, worker) VALUES ('s-1', 'seen', 'started', 'iad-1')`;
  await has("s-1");
  await fleet.host("global-1").stop();
  await write.execute`INSERT INTO machines (id, app, state, worker) VALUES ('s-2', 'seen', 'started', 'iad-1')`;
  await has("s-1,s-2");
  fleet.host("global-1").launch();
  over.abort();
  await watching;
});

test("a live query gives all rows in order each time, and misses nothing while its agent is down", async () => {
  const [first, second] = [connectTo("iad-1"), connectTo("iad-2", "iad-1")];
  let latest = "";
  const following = second.live<{ id: string }>`SELECT id FROM machines WHERE app = ${"live"} ORDER BY id DESC`;
  const done = (async () => {
    for await (const rows of following) {
      latest = rows.map(({ id }) => id).join();
      if (latest === "l-3,l-2") break;
    }
  })();
  const has = async (ids: string): Promise<number> => until(`the query has ${ids}`, async () => latest === ids);
  await first.execute`INSERT INTO machines (id, app, worker) VALUES ('l-1', 'live', 'iad-1')`;
  await has("l-1");
  await fleet.host("iad-2").stop();
  await first.execute`INSERT INTO machines (id, app, worker) VALUES ('l-2', 'live', 'iad-1')`;
  await has("l-2,l-1");
  fleet.host("iad-2").launch();
  await first.execute`DELETE FROM machines WHERE id = 'l-1'`;
  await first.execute`INSERT INTO machines (id, app, worker) VALUES ('l-3', 'live', 'iad-1')`;
  await done;
});

test("objects are written on condition, and errors have codes", async () => {
  const machines = connectTo("iad-1").table("machines");
  await machines.put({ id: "o-1", app: "objects", worker: "iad-1" });
  const found = await machines.get({ id: "o-1" });
  expect(found?.row).toMatchObject({ id: "o-1", app: "objects" });
  await machines.put({ id: "o-1", app: "changed", worker: "iad-1" }, { ifMatch: found?.tag ?? "" });
  const late = machines.put({ id: "o-1", app: "late", worker: "iad-1" }, { ifMatch: found?.tag ?? "" });
  await expect(late).rejects.toMatchObject({ code: "version-mismatch", retryable: false });
  await machines.delete({ id: "o-1" });
  expect(await machines.get({ id: "o-1" })).toBeUndefined();
  const wrong = connectTo("iad-1").query`SELECT nothing FROM machines`;
  await expect(wrong).rejects.toMatchObject({ code: "sql-error" });
  expect(await connectTo("iad-1").query`SELECT ${1} AS one, ${"'; DROP"} AS two`).toEqual([{ one: 1, two: "'; DROP" }]);
});

test("a transaction runs all of its statements or none, and tells how many rows each has changed", async () => {
  const patina = connectTo("iad-1");
  const add = (id: string) => sql`INSERT INTO machines (id, app, worker) VALUES (${id}, 'together', 'iad-1')`;
  const stop = (ids: string[]) => sql`UPDATE machines SET state = 'stopped' WHERE id IN (${ids})`;
  const { results, version } = await transact(patina, [add("t-1"), add("t-2"), stop(["t-1", "t-2"]), stop(["t-9"])]);
  expect([results.map((it) => it.rows_affected), version]).toEqual([[1, 1, 2, 0], expect.any(Number)]);
  expect(await transact(patina, [stop(["t-9"])])).toMatchObject({ version: null });
  await expect(transact(patina, [add("t-3"), add("t-1")])).rejects.toMatchObject({ retryable: false });
  expect(await patina.query`SELECT count(*) AS n FROM machines WHERE app = 'together'`).toEqual([{ n: 2 }]);
  await expect(transact(patina, [])).rejects.toMatchObject({ code: "bad-request" });
  await expect(transact({ ...patina }, [add("t-4")])).rejects.toMatchObject({ code: "bad-request" });
});

/** Every field at every depth, whether or not it may be left out. The client throws for `unknown`. */
type Fields<T> = T extends object ? { readonly [K in keyof T]-?: Fields<T[K]> } : Exclude<T, "unknown" | undefined>;

// `npm run check` compares them.
test("the client's types have exactly the fields of the agents' answers", () => {
  expectTypeOf<Fields<Placement>>().toEqualTypeOf<Fields<Answer<typeof API.getPlacement>>>();
  expectTypeOf<Fields<EndpointList>>().toEqualTypeOf<Fields<Answer<typeof API.getEndpoints>>>();
  expectTypeOf<Fields<Transaction>>().toEqualTypeOf<Fields<Answer<typeof API.transact>>>();
});

test("the examples agree with the published types", async () => {
  const sources = ["proxy.mjs", "scheduler.mjs"].map((name) => join(EXAMPLES, name));
  expect(await checkWithClient(sources, join(fleet.dir, "examples"))).toBe("");
});

test("values keep their meaning", async () => {
  const [bytes, big] = [Buffer.of(0, 255), 2n ** 63n - 1n];
  const rows = await connectTo("iad-1")
    .query`SELECT quote(${bytes}) AS bytes, quote(${big}) AS big, 2 NOT IN (${[1, 2]}) AS other`;
  expect(rows).toEqual([{ bytes: "X'00FF'", big: String(big), other: 0 }]);
});

test("a client that does not trust the agents says so, also in a stream", async () => {
  const stranger = connect(fleet.host("iad-1").api, optionsFor("global"));
  const refusal = { code: "agent-unreachable", hint: expect.stringContaining("ca.crt") };
  await expect(stranger.execute`DELETE FROM machines`).rejects.toMatchObject(refusal);
  await expect(stranger.live`SELECT 1`.next()).rejects.toMatchObject(refusal);
});

test("a live query never yields a part of a transaction", async () => {
  const patina = connectTo("iad-1");
  await patina.execute`INSERT INTO machines (id, app, state) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1200)
    SELECT printf('b-%04d', i), 'swap', iif(i <= 600, 'started', 'stopped') FROM n`;
  const sizes: number[] = [];
  for await (const rows of patina.live`SELECT id FROM machines WHERE app = 'swap' AND state = 'started'`) {
    if (sizes.push(rows.length) === 4) break;
    await patina.execute`UPDATE machines SET state = iif(state = 'started', 'stopped', 'started') WHERE app = 'swap'`;
  }
  expect(sizes).toEqual([600, 600, 600, 600]);
});

test("the guide's examples run as printed", async () => {
  const given = `const { token, ca } = process.env, id = "from-the-guide", old = "m-0";
    const show = (rows) => rows.some((row) => row.id === id), send = async (machine) => console.log(machine.host);`;
  const example = manualBlocks("use/client", "ts")
    .filter((block) => !block.includes("holdLease")) // The scheduler is a separate program.
    .join("")
    .replaceAll('"@patina/client"', JSON.stringify(pathToFileURL(join(CHECKOUT, "packages/client/bundle/index.js"))))
    .replaceAll(/https:\/\/worker-(\d)\.iad\.internal:8080/g, (_, n: string) => fleet.host(`iad-${n}`).api);
  await connectTo("iad-1").table("machines").put({ id: "m-1", app: "hello", state: "started", address: "10.0.0.1:80" });
  const file = join(fleet.dir, "example.mjs");
  writeFileSync(file, `${given}\n${example}\nconsole.log("done");`);
  const { token, ca } = optionsFor("iad");
  expect(await outputOf(runCommand(process.execPath, [file], { ...fleet.env, token, ca: String(ca) }))).toBe(
    "10.0.0.1\ndone\n",
  );
});

test("a program for the last release's client compiles and runs unchanged", async () => {
  const dir = join(fleet.dir, "released");
  const program = await compileWithClient(join(import.meta.dirname, `released/${LAST_RELEASE}.ts.txt`), dir);
  // The program passes no `ca`, and trusts the fleet through Node.
  const authorities = join(dir, "authorities.crt");
  writeFileSync(authorities, ["iad", "global"].map((cluster) => String(optionsFor(cluster).ca)).join("\n"));
  const given = {
    workers: fleet.hosts("iad").map(({ api }) => api),
    token: tokens["iad"],
    router: fleet.host("global-2").api,
    routerToken: tokens["global"],
  };
  const env = { ...fleet.env, NODE_EXTRA_CA_CERTS: authorities };
  const running = startProgram(process.execPath, [program, JSON.stringify(given)], env);
  onTestFinished(async () => running.stop());
  expect(await outputOf(running.ended)).toBe("done\n");
});

test("a live query that its agent ends reports the agent's own reason, and goes on", async () => {
  const { sql: schema } = await fleet.client("iad-1").request<{ sql: string }>("/v1/schema");
  const applyWith = async (columns: string): Promise<void> => {
    const file = join(fleet.dir, "notes.sql");
    writeFileSync(file, `${schema}\nCREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY${columns});`);
    await outputOf(fleet.patina("schema", "apply", file, "--region", "iad"));
    await fleet.untilEqual("iad");
  };
  await applyWith("");
  const retried: PatinaError[] = [];
  const patina = connect(fleet.host("iad-1").api, { ...optionsFor("iad"), onRetry: (error) => retried.push(error) });
  await patina.execute`INSERT INTO notes (id) VALUES ('n-1')`;
  const notes = patina.live`SELECT * FROM notes`;
  onTestFinished(async () => {
    await notes.return();
  });
  expect((await notes.next()).value).toEqual([{ id: "n-1" }]);
  retried.length = 0; // A slow first run may have needed a second try.
  const [next] = await Promise.all([notes.next(), applyWith(", body TEXT")]);
  expect(next.value).toEqual([{ id: "n-1", body: null }]);
  expect(retried[0]).toMatchObject({
    code: "subscription-unknown",
    message: expect.stringContaining("schema"),
    retryable: true,
  });
});

test("an agent that has not caught up says so, and its rows are taken only by choice", async () => {
  const emptied = fleet.host("iad-2");
  await emptied.loseDisk();
  await fleet.cutOff([emptied]);
  emptied.configure({ "checkpoint.bootstrap": false });
  emptied.launch();
  const local = connect(emptied.api, { fetch: authorizedFetch }); // By the operator's certificate, which needs no row.
  const counting = async (patina: Pick<Patina<Tables>, "query">) => patina.query`SELECT count(*) AS n FROM machines`;
  await until("it answers", async () => succeeds(counting(withOptions(local, { acceptBehind: true }))), 60_000);
  expect(await counting(withOptions(local, { acceptBehind: true }))).toEqual([{ n: 0 }]);
  await expect(counting(local)).rejects.toMatchObject({ code: "not-ready", retryable: true });
  await expect(local.table("machines").get({ id: "m-1" })).rejects.toMatchObject({ code: "not-ready" });
  const plain = await emptied.fetch("/v1/queries", { method: "POST", body: '"SELECT 1"' });
  expect([plain.status, plain.headers.get("patina-caught-up")]).toEqual([200, "false"]);
  // It does not know the token yet either, which must not end the call.
  expect(await counting(connectTo("iad-2", "iad-1"))).toEqual(await counting(connectTo("iad-1")));
  await connectTo("iad-2", "iad-1").execute`DELETE FROM machines WHERE id = 'none'`;
});
