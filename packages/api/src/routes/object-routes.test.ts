/** Loads as requests. */
import { AppError, type Write, type WriteOutcome } from "@patina/base";
import { Hono } from "hono";
import { expect, test } from "vitest";
import { defaultBulkLimits } from "../bodies/bulk-limits.ts";
import { addObjectRoutes, type ObjectsPort } from "./object-routes.ts";
import { problemResponse } from "../problem.ts";

const URL = "http://agent/v1/tables/t/rows";
const STREAM = { "content-type": "application/x-ndjson; charset=utf-8" };

function routes(limits: Partial<typeof defaultBulkLimits>): Hono {
  const app = new Hono();
  app.onError((thrown) => problemResponse(thrown));
  const agent: ObjectsPort = {
    origin: "o",
    object: () => undefined,
    write: async (write: Write): Promise<WriteOutcome> => {
      const count = write.kind === "rows" ? write.rows.length : 0;
      if (count === 0) throw new AppError("bad-request", "no rows");
      return { ok: true, rowsAffected: [count], change: undefined, rows: [] };
    },
  };
  addObjectRoutes(app, agent, { ...defaultBulkLimits, ...limits });
  return app;
}

/** A body that sends `text` and then stays open. */
function stalling(text: string): { body: ReadableStream<Uint8Array>; end: () => void } {
  let end = (): void => undefined;
  const body = new ReadableStream<Uint8Array>({
    start: (controller) => {
      controller.enqueue(Buffer.from(text));
      end = () => controller.close();
    },
  });
  return { body, end };
}

const put = (app: Hono, body: RequestInit["body"]): Promise<Response> =>
  Promise.resolve(app.request(URL, { method: "PUT", headers: STREAM, body, duplex: "half" } as RequestInit));

test("a stalled load ends after a while, with complete slices written", async () => {
  const app = routes({ idleMs: 20, sliceRowsMax: 2 });
  const answer = await put(app, stalling('{"id":1}\n{"id":2}\n{"id":3}\n').body);
  expect(await answer.json()).toMatchObject({ status: 408, code: "load-cut-off", committed_lines: 2, rows_read: 2 });
});

test("a load above the limit is refused, and accepted once another has ended in any way", async () => {
  const app = routes({ loadsMax: 1 });
  for (const rest of ["", "no json"]) {
    const { body, end } = stalling(`{"id":1}\n${rest}`);
    const first = put(app, body);
    expect(await (await put(app, '{"id":2}')).json()).toMatchObject({ status: 429, code: "too-many" });
    end();
    expect((await first).status).toBe(rest === "" ? 200 : 400);
  }
  expect(await (await put(app, '{"id":2}')).json()).toMatchObject({ committed_lines: 1, rows_read: 1 });
});

test("tables of the engine cannot be written here, since their own routes check them", async () => {
  const app = routes({});
  for (const method of ["PUT", "DELETE"]) {
    for (const headers of [STREAM, undefined]) {
      const url = "http://agent/v1/tables/_patina_Schemas/rows";
      const answer = await app.request(url, { method, body: '{"version":1}', ...(headers && { headers }) });
      expect(await answer.json()).toMatchObject({ status: 403, code: "sql-not-allowed", hint: expect.any(String) });
    }
  }
});

test("an empty stream and a stream of blank lines load nothing, and report it", async () => {
  const app = routes({});
  expect(await (await put(app, "")).json()).toMatchObject({ committed_lines: 0, rows_read: 0, version: null });
  expect(await (await put(app, "\n \r\n")).json()).toMatchObject({ committed_lines: 2, rows_read: 0 });
});

test("with on_error=continue the answer lists the invalid lines, up to a limit, and counts the others", async () => {
  const app = routes({ rejectedMax: 2 });
  const send = async (onError: string, body: string, headers: Record<string, string> = STREAM): Promise<unknown> => {
    const answer = await app.request(`${URL}?on_error=${onError}`, { method: "PUT", headers, body });
    return answer.json();
  };
  expect(await send("continue", '{"id":1}\n{"id":\n{"id":3}\n[4]\nfive\n')).toEqual({
    committed_lines: 5,
    rows_read: 2,
    rows_changed: 0,
    versions: 0,
    version: null,
    actor_id: "o",
    rows_rejected: 3,
    rejected: [
      expect.objectContaining({ line: 2, code: "bad-request", column: 7, hint: expect.any(String) }),
      expect.objectContaining({ line: 4, detail: "it is not a JSON object" }),
    ],
    left_out: 1,
  });
  expect(await send("stop", '{"id":1}\n[2]')).toMatchObject({ status: 400, line: 2, committed_lines: 1 });
  expect(await send("ignore", '{"id":1}')).toMatchObject({ status: 400, hint: "It must be stop or continue." });
  expect(await send("continue", '{"id":1}', {})).toMatchObject({ status: 400, code: "bad-request" });
});

test("a list is limited only by its bytes, and only its first wrong item is described", async () => {
  const send = async (body: unknown): Promise<{ detail?: string }> =>
    (await routes({}).request(URL, { method: "PUT", body: JSON.stringify(body) })).json() as Promise<object>;
  const rows = Array.from({ length: 50_400 }, (_, id) => ({ id }));
  expect(await send(rows)).toMatchObject({ version: null });
  expect(await send({ id: 1, blob: Array(60_000).fill(0) })).toMatchObject({ version: null });
  const refused = await send([...rows, ...Array<number>(1_000_000).fill(0)]);
  expect(refused).toMatchObject({ code: "bad-request" });
  expect(refused.detail?.length).toBeLessThan(500);
});

test("a load with an invalid parameter does not keep its slot", async () => {
  const app = routes({ loadsMax: 1 });
  const invalid = await app.request(`${URL}?types=nonsense`, { method: "PUT", headers: STREAM, body: '{"id":1}' });
  expect(invalid.status).toBe(400);
  expect((await put(app, '{"id":2}')).status).toBe(200);
});
