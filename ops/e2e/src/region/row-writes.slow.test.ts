/** Reading and writing whole rows: with conditions, in bulk over HTTP, and from files with `patina import`. */
import { existsSync, readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { must } from "@patina/base";
import { type Fleet, type Host, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { countOf, fileIn, importArgs, lines, ROWS, send, STREAM } from "../testing/rows.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 2 });
});

afterAll(async () => fleet.stop());

const agent = (i = 0): Host => fleet.host(`iad-${i + 1}`);

async function read(id: string, i = 0) {
  const response = await agent(i).fetch(`${ROWS}?id=${id}`);
  const object = (await response.json()) as Record<string, unknown>;
  return { status: response.status, etag: must(response.headers.get("etag") ?? "", "an etag"), object };
}

describe("a conditional write of a row", () => {
  test("succeeds for one of several simultaneous writers, and the others try again", async () => {
    await send(agent(), "PUT", { id: "counter", app: "condition" }, { "if-none-match": "*" });
    let refused = 0;
    const add = async (): Promise<void> => {
      for (;;) {
        const { object, etag } = await read("counter");
        const next = { ...object, cpus: Number(object["cpus"]) + 1 };
        const { status, code } = { code: "", ...(await send(agent(), "PUT", next, { "if-match": etag })) };
        if (status === 200) return;
        expect([status, code]).toEqual([412, "version-mismatch"]);
        refused++;
      }
    };
    await Promise.all(Array.from({ length: 20 }, add));
    expect((await read("counter")).object).toMatchObject({ cpus: 20, state: "created" });
    expect(refused).toBeGreaterThan(0);
  });

  test("works on any agent, since the tag of a row is the same everywhere", async () => {
    const { etag } = await send(agent(), "PUT", { id: "moved", app: "condition" });
    await until("the row has replicated", async () => (await read("moved", 1)).etag === etag);
    const changed = await send(agent(1), "PUT", { id: "moved", app: "condition", cpus: 1 }, { "if-match": etag ?? "" });
    expect(changed.status).toBe(200);
    await until("the change has replicated", async () => (await read("moved", 0)).etag === changed.etag);
    expect((await send(agent(), "DELETE", { id: "moved" }, { "if-match": etag ?? "" })).status).toBe(412);
    expect((await send(agent(), "DELETE", { id: "moved" }, { "if-match": changed.etag ?? "" })).status).toBe(200);
    expect(await read("moved")).toMatchObject({ status: 404, object: { code: "row-absent" } });
  });

  test.each([
    ["If-Match: * for a missing row", { "if-match": "*" }, { id: "none" }, 412, "version-mismatch"],
    ["a tag without quotes", { "if-match": "abc" }, { id: "none" }, 400, "bad-request"],
    ["a tag for several rows", { "if-match": '"a:1"' }, [{ id: "x" }, { id: "y" }], 400, "bad-request"],
    ["If-None-Match with a tag", { "if-none-match": '"a:1"' }, { id: "none" }, 400, "bad-request"],
    ["both headers", { "if-none-match": "*", "if-match": "*" }, { id: "none" }, 400, "bad-request"],
  ])("with %s is refused", async (_what, headers, body, status, code) => {
    expect(await send(agent(), "PUT", body, headers as Record<string, string>)).toMatchObject({ status, code });
  });
});

describe("a bulk write", () => {
  test("stops at the first invalid line, names it, and keeps the rows before it", async () => {
    const text = `${lines("bad", 150)}{"id":"bad-x","app":"bad","state":"flying"}\n${lines("bad-later", 50)}`;
    const answer = await send(agent(), "PUT", text, STREAM);
    expect(answer).toMatchObject({ status: 400, code: "sql-error", line: 151, field: "state", committed_lines: 150 });
    expect([await countOf(agent(), "bad"), await countOf(agent(), "bad-later")]).toEqual([150, 0]);
    const malformed = `${lines("bad", 3)}{"id":"bad-y",,}\n`;
    expect(await send(agent(), "PUT", malformed, STREAM)).toMatchObject({ line: 4, column: 15, committed_lines: 3 });
    const absent = await agent().fetch("/v1/tables/nothing/rows", { method: "PUT", body: "{}", headers: STREAM });
    expect(await absent.json()).toMatchObject({ status: 404, code: "table-unknown", committed_lines: 0 });
  });

  test("with on_error=continue leaves out the invalid lines only, also rows of other workers, and reports them", async () => {
    const bad = [
      '{"id":"on-x","app":"on","state":"flying"}',
      '{"id":',
      '{"id":"on-w","app":"on","worker":"elsewhere"}',
    ];
    const text = bad
      .map((line, i) => `${lines(`on-${i}`, 70).replaceAll(/"app":"on-\d"/g, '"app":"on"')}${line}\n`)
      .join("");
    const answer = await agent().fetch(`${ROWS}?on_error=continue`, { method: "PUT", body: text, headers: STREAM });
    expect(await answer.json()).toMatchObject({
      committed_lines: 213,
      rows_changed: 210,
      rows_rejected: 3,
      rejected: [
        { line: 71, code: "sql-error", field: "state" },
        { line: 142, code: "bad-request", column: 7 },
        { line: 213, code: "not-owner", hint: expect.stringContaining("worker's agent") },
      ],
      left_out: 0,
    });
    expect(await countOf(agent(), "on")).toBe(210);
  });

  test("with `If-None-Match: *` stops at the first row that exists", async () => {
    await send(agent(), "PUT", { id: "only-7", app: "taken" });
    const answer = await send(agent(), "PUT", lines("only", 10), { ...STREAM, "if-none-match": "*" });
    expect(answer).toMatchObject({ status: 412, code: "version-mismatch", line: 8, committed_lines: 7 });
    expect(await countOf(agent(), "taken")).toBe(1);
  });

  test("keeps whole slices of rows if the client disconnects, and the agent continues", async () => {
    const headers = { ...STREAM, authorization: `Bearer ${await fleet.token("iad", "write")}` };
    const sending = request(withoutTls(agent().api) + ROWS, { method: "PUT", headers });
    sending.on("error", () => undefined); // This test breaks the connection on purpose.
    sending.write(lines("gone", 1050));
    await until("most rows are written", async () => (await countOf(agent(), "gone")) >= 1000);
    sending.write('{"id":"gone-half","app":"go');
    sending.destroy();
    const after = await send(agent(), "PUT", lines("stays", 150), STREAM);
    expect(after).toMatchObject({ status: 200, rows_changed: 150 });
    expect((await countOf(agent(), "gone")) % 100).toBe(0);
    expect((await read("gone-half")).status).toBe(404);
  });
});

describe("patina import", () => {
  test("imports NDJSON and CSV with the types of the table, and reports the result", async () => {
    const ndjson = await fleet.patina(...importArgs(fileIn(fleet, "a.ndjson", lines("nd", 2500)), "-o", "json"));
    expect(ndjson.status).toBe(0);
    expect(JSON.parse(ndjson.stdout.trim().split("\n").at(-1) ?? "")).toMatchObject({
      end: "done",
      committed_lines: 2500,
      rows_changed: 2500,
    });
    const csv = fileIn(
      fleet,
      "b.csv",
      'id,app,address,cpus,updated_ms\nv1,csv,"a, ""b""\nc",4,\nv2,csv,,,9007199254740993\n',
    );
    expect((await fleet.patina(...importArgs(csv))).status).toBe(0);
    const client = agent().client;
    const sql = "SELECT id, address, cpus, updated_ms FROM machines WHERE app = 'csv' ORDER BY id";
    expect((await client.query(sql)).rows).toEqual([
      ["v1", 'a, "b"\nc', 4, 0],
      ["v2", "", 0, "9007199254740993"],
    ]);
  });

  test("imports the CSV of spreadsheets: semicolons, mixed line ends, emptied rows, capitalized names, UTF-16", async () => {
    const text = "ID;App;cpus\r\nw1;sheet;2\nw2;sheet;\r\n;;\r\n";
    const utf16 = Buffer.from(`\uFEFF${text.replaceAll("w", "x")}`, "utf16le");
    for (const content of [text, utf16]) {
      const ran = await fleet.patina(...importArgs(fileIn(fleet, "sheet.csv", content)));
      expect([ran.status, ran.stderr]).toEqual([0, expect.any(String)]);
    }
    const { rows } = await agent().client.query("SELECT id, cpus FROM machines WHERE app = 'sheet' ORDER BY id");
    expect(rows).toEqual([
      ["w1", 2],
      ["w2", 0],
      ["x1", 2],
      ["x2", 0],
    ]);
  });

  test.each([
    ["a field of the wrong kind", "id,app,cpus\ni1,wrong,1\ni2,wrong,many\n", "line 3: cpus", 2, 2],
    ["a row the schema refuses", "id,app,state\nj1,wrong,created\nj2,wrong,flying\n", "line 3: CHECK", 1, 2],
    ["a record that is too short", "id,app\nk1,wrong\nk2\n", "line 3: the record", 2, 2],
    [
      "text that is not UTF-8",
      Buffer.from("id,app\ni1,wrong\ni2,M\xfcller\n", "latin1"),
      "line 3: app: the text is not UTF-8",
      2,
      2,
    ],
    ["an unknown column", "id,nothing\nl1,1\n", "no column named nothing", 2, 0],
  ])("names the line of %s and how to continue", async (_what, text, message, status, inUpTo) => {
    const ran = await fleet.patina(...importArgs(fileIn(fleet, "wrong.csv", text)));
    expect([ran.status, ran.stderr]).toEqual([status, expect.stringContaining(message)]);
    expect(ran.stderr.includes(`--skip ${inUpTo}`)).toBe(inUpTo > 0);
  });

  test.each([
    [
      "csv",
      "id;app;state\r\n",
      ["r1;rej;created", 'r2;rej;5" pipe', "r3;rej;flying", 'r4;rej;"open', "r5;rej", "r6;rej;started"],
      ["flying", '5" pipe', '"open', "r5;rej"],
    ],
    [
      "ndjson",
      "",
      ['{"id":"s1","app":"rej"}', '{"id":', '{"id":"s2","app":"rej","state":"flying"}', '{"id":"s3","app":"rej"}'],
      ['"flying"', '{"id":'],
    ],
  ])(
    "with --rejects, invalid rows of %s go to a file that can be corrected and imported",
    async (format, header, rows, mistakes) => {
      const name = (part: string): string => join(fleet.dir, `${part}.${format}`);
      const rejects = name("rejects");
      const before = await countOf(agent(), "rej");
      const path = fileIn(fleet, `rejected-from.${format}`, header + rows.join("\n"));
      const ran = await fleet.patina(...importArgs(path, "--rejects", rejects));
      expect([ran.status, ran.stdout]).toEqual([7, expect.stringContaining("2 rows read, 2 changed")]);
      for (const what of ["line 3: ", "CHECK constraint failed", `${rows.length - 2} rows rejected`])
        expect(ran.stderr).toContain(what);
      expect(await countOf(agent(), "rej")).toBe(before + 2);
      const left = rows.slice(1, -1);
      expect(readFileSync(rejects, "utf8")).toBe([header.trim(), ...left, ""].join("\n").trimStart());

      expect((await fleet.patina(...importArgs(path, "--rejects", rejects))).status).toBe(2); // It would be overwritten.
      const fixes = new Map([
        ['{"id":', '{"id":"s4","app":"rej"}'],
        ["r5;rej", "r5;rej;created"],
        ['"flying"', '"created"'],
      ]);
      const corrected = mistakes.reduce(
        (text, it) => text.replace(it, fixes.get(it) ?? "created"),
        readFileSync(rejects, "utf8"),
      );
      const again = await fleet.patina(
        ...importArgs(fileIn(fleet, `corrected.${format}`, corrected), "--rejects", name("none"), "-o", "json"),
      );
      expect([again.status, existsSync(name("none"))]).toEqual([0, false]);
      expect(await countOf(agent(), "rej")).toBe(before + rows.length);
    },
  );

  test("with --rejects reports every rejected row to programs, however many there are", async () => {
    const many = Array.from(
      { length: 2500 },
      (_, i) => `{"id":"m${i}","app":"many","state":"${i % 5 ? "flying" : "created"}"}`,
    );
    const path = fileIn(fleet, "many.ndjson", many.join("\n"));
    const ran = await fleet.patina(
      ...importArgs(path, "--rejects", join(fleet.dir, "many-rejects.ndjson"), "-o", "json"),
    );
    const said = ran.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    const rejected = said.filter(({ code }) => code !== undefined).map(({ line }) => line);
    expect(rejected).toEqual(many.flatMap((_, i) => (i % 5 ? [i + 1] : [])));
    expect(said.at(-1)).toMatchObject({ end: "done", committed_lines: 2500, rows_read: 500, rows_rejected: 2000 });
    expect([ran.status, await countOf(agent(), "many")]).toEqual([7, 500]);
  });

  test("refuses an unknown table, region or format before it reads the file", async () => {
    const path = fileIn(fleet, "c.ndjson", lines("never", 3));
    expect((await fleet.patina("import", "nothing", path, "--region", "iad")).status).toBe(3);
    expect((await fleet.patina("import", "machines", path, "--region", "nowhere")).status).toBe(3);
    expect((await fleet.patina("import", "machines", path)).status).toBe(2);
    expect((await fleet.patina(...importArgs(fileIn(fleet, "c.data", lines("never", 3))))).status).toBe(2);
    expect((await fleet.patina(...importArgs(join(fleet.dir, "none.csv")))).status).toBe(2);
    expect(await countOf(agent(), "never")).toBe(0);
  });
});
