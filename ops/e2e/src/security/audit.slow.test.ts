/** What a token with `write` cannot do: act without leaving an event, or take the DNS name of another app. */
import { API, NDJSON, OPERATION_HEADER } from "@patina/contract";
import { encodeKey } from "@patina/database";
import { type Fleet, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventsOf } from "../testing/events.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const ROWS = "/v1/tables/machines/rows";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 });
});
afterAll(async () => fleet.stop());

/** A new token that calls iad-1, and sends the same operation id with every request. */
async function newCaller(limit: { apps?: string[] } = {}, operation = "id=1") {
  const body = { right: "write", expires_in_seconds: 3600, ...limit } as const;
  const { id, token } = await fleet.client("iad-1").call(API.createToken, { body });
  const name = `token ${id}`;
  const send = async (method: string, path: string, sent: object | string = {}): Promise<number> => {
    const isStream = typeof sent === "string";
    const headers = {
      authorization: `Bearer ${token}`,
      "content-type": isStream ? NDJSON : "application/json",
      [OPERATION_HEADER]: `${operation}&user=%00%ff&reason=${"%F0%9F%98%80".repeat(200)}`,
    };
    const url = withoutTls(fleet.host("iad-1").api) + path;
    const response = await fetch(url, { method, headers, body: isStream ? sent : JSON.stringify(sent) });
    await response.text();
    return response.status;
  };
  const events = async (): Promise<string[]> =>
    (await eventsOf(fleet, "iad"))
      .filter(({ by }) => by === name)
      .map(({ action, subject, detail = "" }) => `${action} ${subject} ${detail}`.trim())
      .sort();
  return { name, send, events };
}

async function addMachines(worker: string, app: string, count = 1): Promise<string[]> {
  const ids = Array.from({ length: count }, (_, n) => `${app}-${n}`);
  const body = ids.map((id) => ({ id, app, worker, state: "started", address: "10.0.0.1:80" }));
  await fleet.client(worker).request(ROWS, { method: "PUT", body });
  await fleet.untilEqual("iad");
  return ids;
}

function deletingRewrite(ids: readonly string[], isStandIn: boolean): object {
  const rows = ids.map((id) => ({
    values: Buffer.from(encodeKey([id])).toString("base64"),
    deleted: true,
    unless_after: String(2n ** 63n - 1n),
  }));
  return { generation: 1, table: "machines", columns: ["id"], stand_in: isStandIn, rows };
}

test("the batches of a rewrite share one event for each action, which the agent also logs", async () => {
  const { name, send, events } = await newCaller();
  for (const app of ["a", "b", "c"])
    expect(await send("POST", "/v1/rewrites", deletingRewrite(await addMachines("iad-2", app, 50), true))).toBe(200);
  expect(await events()).toEqual(["claim machines 150 rows", "delete machines 150 rows", "rewrite machines 150 rows"]);
  await expect.poll(() => fleet.host("iad-1").log()).toMatch(new RegExp(`"who":"${name}".*"rewrite".*150 rows`));
});

test("a rewrite without an operation id is also recorded as an undo", async () => {
  const { send, events } = await newCaller({}, "");
  await send("POST", "/v1/rewrites", deletingRewrite(await addMachines("iad-1", "unlabelled", 2), false));
  expect(await events()).toEqual(["rewrite machines 2 rows", "undo machines 2 rows"]);
});

test("a rewrite that is retried row by row counts the rows that it has changed", async () => {
  const { send, events } = await newCaller();
  const ids = [...(await addMachines("iad-1", "own", 120)), ...(await addMachines("iad-2", "foreign"))];
  await send("POST", "/v1/rewrites", deletingRewrite(ids, false));
  expect(await events()).toEqual(["delete machines 120 rows", "rewrite machines 120 rows"]);
});

test("a move that takes another worker's machine is a claim", async () => {
  const { send, events } = await newCaller();
  const [id] = await addMachines("iad-2", "moved");
  for (const address of ["10.0.0.2:80", "10.0.0.3:80"])
    expect(await send("POST", "/v1/moves", { kind: "take", table: "machines", id, set: { address } })).toBe(200);
  expect(await events()).toEqual(["claim machines 1 rows"]);
});

test("a stream of deletions is recorded even if long lines keep its transactions small", async () => {
  const { send, events } = await newCaller();
  const ids = (await addMachines("iad-1", "bulk", 131)).slice(1);
  await send("DELETE", ROWS, ids.map((id) => `{"id":${" ".repeat(2000)}"${id}"}\n`).join(""));
  expect(await events()).toEqual(["delete machines of bulk 130 rows"]);
});

test("a second drain has its own event, and a repeated request has none", async () => {
  const { send, events } = await newCaller();
  for (const step of ["drain", "drain", "resume", "drain", "drain", "resume"]) await send("POST", `/v1/host/${step}`);
  expect(await events()).toEqual(["boot iad-1", "boot iad-1", "shutdown iad-1", "shutdown iad-1"]);
});

test("a router records which member has reported a revoked host", async () => {
  const id = `host:iad/${"ab".repeat(16)}`;
  await fleet.client("iad-1").call(API.revoke, { body: { id } });
  await expect
    .poll(async () => (await eventsOf(fleet, "global")).filter(({ action }) => action === "revoke"), {
      timeout: 60_000,
    })
    .toMatchObject([{ subject: id, by: expect.stringContaining("patina://iad/") as unknown }]);
});

test("a restricted token cannot create an app that differs only in case from another's, in any region", async () => {
  const { send } = await newCaller({ apps: ["shop-*", "WEB"] });
  const put = async (app: string): Promise<number> => send("PUT", ROWS, { id: app, APP: app, worker: "iad-1" });
  for (const app of ["Shop-Far", "web", "Shop-Both", "shop-both"]) await addMachines("fra-1", app);
  const isIndexed = async (): Promise<boolean> =>
    (await fleet.client("global-1").query("SELECT app FROM placements WHERE region = 'fra'")).rows.length === 4;
  await until("the router knows fra's apps", isIndexed);
  await addMachines("iad-1", "Shop-Pay");
  for (const app of ["shop-pay", "shop-PAY", "shop-far", "WEB"]) expect(await put(app), app).toBe(403);
  expect(await send("PUT", ROWS, '{"id":"x","app":"shop-pay"}\n')).toBe(403);
  for (const app of ["shop-pa", "shop-Pa", "shop-both"]) expect(await put(app), app).toBe(200);

  // An app that came first stays writable, even after it has scaled to zero.
  await addMachines("iad-1", "Shop-Pa");
  expect([await send("DELETE", ROWS, { id: "shop-pa" }), await put("shop-pa")]).toEqual([200, 200]);

  await fleet.host("global-1").stop();
  await addMachines("iad-1", "Shop-Late");
  expect([await put("shop-late"), await put("shop-new")]).toEqual([403, 200]);
});
