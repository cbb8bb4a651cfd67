/** The client package against real agents, as a program outside this repository uses it. */
import { trustingFetch } from "@patina/api/client";
import { must } from "@patina/base";
import { connect, type ConnectOptions, type Patina, PatinaError, type Placement } from "@patina/client";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";

interface Tables extends Readonly<Record<string, object>> {
  readonly machines: { readonly id: string; readonly app: string; readonly state: string; readonly worker: string };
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
  fetch: trustingFetch,
});

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 2 });
  tokens = { iad: await fleet.token("iad", "write"), global: await fleet.token("global", "read") };
}, 60_000);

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

test(
  "a watch gives the whole placement each time, also after its router was restarted",
  { timeout: 60_000 },
  async () => {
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
  },
);

test(
  "a live query gives all rows in order each time, and misses nothing while its agent is down",
  { timeout: 60_000 },
  async () => {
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
  },
);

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
