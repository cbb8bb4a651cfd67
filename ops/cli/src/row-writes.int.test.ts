/** Reading and writing whole rows: with conditions, in bulk over HTTP, and from files with `patina import`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { agentsOf, digestsOf, isEqual } from "@patina/fleet";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startTestFleet, type TestFleet, until } from "./testing/fleet.js";

let running: TestFleet;

beforeAll(async () => {
  running = await startTestFleet(["iad"]);
}, 90_000);

afterAll(async () => {
  await running.stop();
}, 60_000);

const agents = () => agentsOf(running.fleet.layout.fleet, "iad");
const api = (i = 0): string => must(agents()[i], "an agent").api;
const rowsUrl = (i = 0): string => `${api(i)}/v1/tables/machines/rows`;

async function send(method: string, body: unknown, headers: Record<string, string> = {}, i = 0) {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const response = await fetch(rowsUrl(i), { method, body: text, headers });
  const document = (await response.json()) as Record<string, unknown>;
  return { status: response.status, etag: response.headers.get("etag"), ...document };
}

async function read(id: string, i = 0) {
  const response = await fetch(`${rowsUrl(i)}?id=${id}`);
  const object = (await response.json()) as Record<string, unknown>;
  return { status: response.status, etag: must(response.headers.get("etag") ?? "", "an etag"), object };
}

async function countOf(app: string, i = 0): Promise<number> {
  const { rows } = await new PatinaClient(api(i)).query(["SELECT count(*) FROM machines WHERE app = ?", [app]]);
  return Number(rows[0]?.[0]);
}

const STREAM = { "content-type": "application/x-ndjson" };
const lines = (app: string, count: number, more: object = {}): string =>
  Array.from({ length: count }, (_, i) => `${JSON.stringify({ id: `${app}-${i}`, app, ...more })}\n`).join("");

describe("a conditional write of a row", { timeout: 30_000 }, () => {
  test("succeeds for one of several simultaneous writers, and the others try again", async () => {
    await send("PUT", { id: "counter", app: "condition" }, { "if-none-match": "*" });
    let refused = 0;
    const add = async (): Promise<void> => {
      for (;;) {
        const { object, etag } = await read("counter");
        const next = { ...object, cpus: Number(object["cpus"]) + 1 };
        const { status, code } = { code: "", ...(await send("PUT", next, { "if-match": etag })) };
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
    const { etag } = await send("PUT", { id: "moved", app: "condition" });
    await until("the row has replicated", async () => (await read("moved", 1)).etag === etag);
    const changed = await send("PUT", { id: "moved", app: "condition", cpus: 1 }, { "if-match": etag ?? "" }, 1);
    expect(changed.status).toBe(200);
    await until("the change has replicated", async () => (await read("moved", 0)).etag === changed.etag);
    expect((await send("DELETE", { id: "moved" }, { "if-match": etag ?? "" })).status).toBe(412);
    expect((await send("DELETE", { id: "moved" }, { "if-match": changed.etag ?? "" })).status).toBe(200);
    expect(await read("moved")).toMatchObject({ status: 404, object: { code: "row-absent" } });
  });

  test.each([
    ["If-Match: * for a missing row", { "if-match": "*" }, { id: "none" }, 412, "version-mismatch"],
    ["a tag without quotes", { "if-match": "abc" }, { id: "none" }, 400, "bad-request"],
    ["a tag for several rows", { "if-match": '"a:1"' }, [{ id: "x" }, { id: "y" }], 400, "bad-request"],
    ["If-None-Match with a tag", { "if-none-match": '"a:1"' }, { id: "none" }, 400, "bad-request"],
    ["both headers", { "if-none-match": "*", "if-match": "*" }, { id: "none" }, 400, "bad-request"],
  ])("with %s is refused", async (_what, headers, body, status, code) => {
    expect(await send("PUT", body, headers as Record<string, string>)).toMatchObject({ status, code });
  });
});

describe("a bulk write", { timeout: 60_000 }, () => {
  test("has no size limit, is split into versions that every peer accepts, and can be deleted in the same way", async () => {
    const text = lines("bulk", 30_000, { address: "x".repeat(300) });
    expect(text.length).toBeGreaterThan(8 << 20);
    const put = await send("PUT", text, STREAM);
    expect(put).toMatchObject({ status: 200, committed_lines: 30_000, rows_read: 30_000, rows_changed: 30_000 });
    expect(Number((put as Record<string, unknown>)["versions"])).toBeGreaterThanOrEqual(300);
    expect(await send("PUT", lines("bulk", 500, { address: "x".repeat(300) }), STREAM)).toMatchObject({
      rows_changed: 0,
      versions: 0,
      version: null,
    });
    await until("all agents have the rows", async () => isEqual(await digestsOf("iad", agents())));
    expect(await countOf("bulk", 2)).toBe(30_000);
    const keys = Array.from({ length: 30_000 }, (_, i) => `{"id":"bulk-${i}"}\n`).join("");
    expect(await send("DELETE", keys, STREAM)).toMatchObject({ status: 200, rows_changed: 30_000 });
    expect(await countOf("bulk")).toBe(0);
  });

  test("stops at the first invalid line, names it, and keeps the rows before it", async () => {
    const text = `${lines("bad", 150)}{"id":"bad-x","app":"bad","state":"flying"}\n${lines("bad-later", 50)}`;
    const answer = await send("PUT", text, STREAM);
    expect(answer).toMatchObject({ status: 400, code: "sql-error", line: 151, field: "state", committed_lines: 150 });
    expect([await countOf("bad"), await countOf("bad-later")]).toEqual([150, 0]);
    const malformed = `${lines("bad", 3)}{"id":"bad-y",,}\n`;
    expect(await send("PUT", malformed, STREAM)).toMatchObject({ line: 4, column: 15, committed_lines: 3 });
    const absent = await fetch(`${api()}/v1/tables/nothing/rows`, { method: "PUT", body: "{}", headers: STREAM });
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
    const answer = await fetch(`${rowsUrl()}?on_error=continue`, { method: "PUT", body: text, headers: STREAM });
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
    expect(await countOf("on")).toBe(210);
  });

  test("with `If-None-Match: *` stops at the first row that exists", async () => {
    await send("PUT", { id: "only-7", app: "taken" });
    const answer = await send("PUT", lines("only", 10), { ...STREAM, "if-none-match": "*" });
    expect(answer).toMatchObject({ status: 412, code: "version-mismatch", line: 8, committed_lines: 7 });
    expect(await countOf("taken")).toBe(1);
  });

  test("keeps whole slices of rows if the client disconnects, and the agent continues", async () => {
    const sending = request(rowsUrl(), { method: "PUT", headers: STREAM });
    sending.on("error", () => undefined); // This test breaks the connection on purpose.
    sending.write(lines("gone", 1050));
    await until("most rows are written", async () => (await countOf("gone")) >= 1000);
    sending.write('{"id":"gone-half","app":"go');
    sending.destroy();
    const after = await send("PUT", lines("stays", 150), STREAM);
    expect(after).toMatchObject({ status: 200, rows_changed: 150 });
    expect((await countOf("gone")) % 100).toBe(0);
    expect((await read("gone-half")).status).toBe(404);
  });
});

const BIN = fileURLToPath(new URL("../bin/patina.js", import.meta.url));

describe("patina import", { timeout: 60_000 }, () => {
  const importArgs = (file: string, ...more: string[]): string[] => [
    "import",
    "machines",
    file,
    "--region",
    "iad",
    ...more,
  ];
  const file = (name: string, text: string | Buffer): string => {
    const path = join(running.dir, name);
    writeFileSync(path, text);
    return path;
  };

  test("imports NDJSON and CSV with the types of the table, and reports the result", async () => {
    const ndjson = await running.patina(...importArgs(file("a.ndjson", lines("nd", 2500)), "-o", "json"));
    expect(ndjson.status).toBe(0);
    expect(JSON.parse(ndjson.stdout.trim().split("\n").at(-1) ?? "")).toMatchObject({
      end: "done",
      committed_lines: 2500,
      rows_changed: 2500,
    });
    const csv = file("b.csv", 'id,app,address,cpus,updated_ms\nv1,csv,"a, ""b""\nc",4,\nv2,csv,,,9007199254740993\n');
    expect((await running.patina(...importArgs(csv))).status).toBe(0);
    const client = new PatinaClient(api());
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
      const ran = await running.patina(...importArgs(file("sheet.csv", content)));
      expect([ran.status, ran.stderr]).toEqual([0, expect.any(String)]);
    }
    const { rows } = await new PatinaClient(api()).query(
      "SELECT id, cpus FROM machines WHERE app = 'sheet' ORDER BY id",
    );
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
    const ran = await running.patina(...importArgs(file("wrong.csv", text)));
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
      const name = (part: string): string => join(running.dir, `${part}.${format}`);
      const rejects = name("rejects");
      const before = await countOf("rej");
      const path = file(`rejected-from.${format}`, header + rows.join("\n"));
      const ran = await running.patina(...importArgs(path, "--rejects", rejects));
      expect([ran.status, ran.stdout]).toEqual([7, expect.stringContaining("2 rows read, 2 changed")]);
      for (const what of ["line 3: ", "CHECK constraint failed", `${rows.length - 2} rows rejected`])
        expect(ran.stderr).toContain(what);
      expect(await countOf("rej")).toBe(before + 2);
      const left = rows.slice(1, -1);
      expect(readFileSync(rejects, "utf8")).toBe([header.trim(), ...left, ""].join("\n").trimStart());

      expect((await running.patina(...importArgs(path, "--rejects", rejects))).status).toBe(2); // It would be overwritten.
      const fixes = new Map([
        ['{"id":', '{"id":"s4","app":"rej"}'],
        ["r5;rej", "r5;rej;created"],
        ['"flying"', '"created"'],
      ]);
      const corrected = mistakes.reduce(
        (text, it) => text.replace(it, fixes.get(it) ?? "created"),
        readFileSync(rejects, "utf8"),
      );
      const again = await running.patina(
        ...importArgs(file(`corrected.${format}`, corrected), "--rejects", name("none"), "-o", "json"),
      );
      expect([again.status, existsSync(name("none"))]).toEqual([0, false]);
      expect(await countOf("rej")).toBe(before + rows.length);
    },
  );

  test("with --rejects reports every rejected row to programs, however many there are", async () => {
    const many = Array.from(
      { length: 2500 },
      (_, i) => `{"id":"m${i}","app":"many","state":"${i % 5 ? "flying" : "created"}"}`,
    );
    const path = file("many.ndjson", many.join("\n"));
    const ran = await running.patina(
      ...importArgs(path, "--rejects", join(running.dir, "many-rejects.ndjson"), "-o", "json"),
    );
    const said = ran.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    const rejected = said.filter(({ code }) => code !== undefined).map(({ line }) => line);
    expect(rejected).toEqual(many.flatMap((_, i) => (i % 5 ? [i + 1] : [])));
    expect(said.at(-1)).toMatchObject({ end: "done", committed_lines: 2500, rows_read: 500, rows_rejected: 2000 });
    expect([ran.status, await countOf("many")]).toEqual([7, 500]);
  });

  test("refuses an unknown table, region or format before it reads the file", async () => {
    const path = file("c.ndjson", lines("never", 3));
    expect((await running.patina("import", "nothing", path, "--region", "iad")).status).toBe(3);
    expect((await running.patina("import", "machines", path, "--region", "nowhere")).status).toBe(3);
    expect((await running.patina("import", "machines", path)).status).toBe(2);
    expect((await running.patina(...importArgs(file("c.data", lines("never", 3))))).status).toBe(2);
    expect((await running.patina(...importArgs(join(running.dir, "none.csv")))).status).toBe(2);
    expect(await countOf("never")).toBe(0);
  });

  test("stops at Ctrl-C, reports the last imported line, and continues from there", async () => {
    const total = 60_000;
    const path = file("d.ndjson", lines("stop", total));
    const args = [...importArgs(path, "-o", "json"), "--fleet", join(running.dir, "fleet.json")];
    const child = spawn(process.execPath, [BIN, ...args], { stdio: ["ignore", "pipe", "pipe"] });
    let [stdout, stderr] = ["", ""];
    child.stdout.setEncoding("utf8").on("data", (text: string) => (stdout += text));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    await until("the import has begun", async () => (await countOf("stop")) > 0);
    child.kill("SIGINT");
    const [status] = (await once(child, "close")) as [number];
    const last = JSON.parse(stdout.trim().split("\n").at(-1) ?? "") as { end: string; committed_lines: number };
    const { end, committed_lines: line } = last;
    expect([status, end]).toEqual([130, "stopped"]);
    expect(line).toBeGreaterThan(0);
    expect(line).toBeLessThan(total);
    expect(stderr).toContain(`--skip ${line}`);
    expect(await countOf("stop")).toBe(line);
    const rest = await running.patina(...importArgs(path, "--skip", String(line), "-o", "json"));
    expect(JSON.parse(rest.stdout.trim().split("\n").at(-1) ?? "")).toMatchObject({
      committed_lines: total,
      rows_read: total - line,
    });
    expect(await countOf("stop")).toBe(total);
  });

  test("continues with another agent if the first one is killed", async () => {
    const path = file("e.ndjson", lines("over", 40_000));
    const importing = running.patina(...importArgs(path));
    await until("the import has begun", async () => (await countOf("over", 1)) > 0);
    const { name } = must(agents()[0], "an agent");
    await running.fleet.supervisor.kill(name);
    const { status, stderr } = await importing;
    const besidesProgress = stderr.split("\n").filter((line) => !/^(\d+ rows, .* left)?$/.test(line));
    expect([status, besidesProgress]).toEqual([0, []]);
    // The killed agent took rows that it had not sent to any peer. They are on its disk, and spread after its restart.
    running.fleet.supervisor.start(name);
    await running.fleet.supervisor.ready();
    await until("all agents are equal", async () => isEqual(await digestsOf("iad", agents())));
    expect(await countOf("over", 1)).toBe(40_000);
  });
});
