/** Every file and key of a directory is followed or reported, and a bad file affects only its own rows. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { Listing } from "../listing.ts";
import { ServiceFiles } from "./service-files.ts";

const HCL_PROGRAM = new URL("./hcl.worker.ts", import.meta.url);
let state: string;
let dir: string;
beforeEach(() => {
  state = mkdtempSync(join(tmpdir(), "patina-files-"));
  mkdirSync((dir = join(state, "services")));
});
afterEach(() => rmSync(state, { recursive: true }));

/** As a registrar that has just started. */
async function listWith(files: Readonly<Record<string, string | object>>): Promise<Listing> {
  for (const [name, it] of Object.entries(files))
    writeFileSync(join(dir, name), typeof it === "string" ? it : JSON.stringify(it));
  return new ServiceFiles(dir, { dir: state, worker: "w" }, false, HCL_PROGRAM).list();
}
const idsIn = ({ services }: Listing): string[] => services.map(({ id }) => id);

test("neither the settings of Consul's agent nor a broken file keep a deleted service", async () => {
  await listWith({ "web.json": { name: "web" }, "consul.json": { datacenter: "dc1" }, "never.json": "{" });
  rmSync(join(dir, "web.json"));
  const listing = await listWith({});
  expect([idsIn(listing), listing.mayHave?.("web")]).toEqual([[], false]);
  expect(listing.problems).toEqual([
    expect.stringMatching(/consul.json .* defines no service/),
    expect.stringMatching(/never.json .* line 1/),
  ]);
});

test("a file keeps its last good services over a restart", async () => {
  await listWith({ "db.toml": 'name = "db"\n[check]\ntcp = true' });
  for (const text of ['name = "db', "", 'nmae = "db"']) {
    const listing = await listWith({ "db.toml": text });
    expect(listing).toMatchObject({
      services: [{ id: "db", checks: [{ kind: "tcp" }] }],
      problems: [expect.any(String)],
    });
    expect(listing.mayHave?.("other")).toBe(false);
  }
});

test("a mistake in a check outside a service keeps the last good check", async () => {
  const check = { name: "c", service_id: "a", tcp: ":1", interval: "2s" };
  await listWith({ "a.json": { service: { name: "a" }, check } });
  expect(await listWith({ "a.json": { service: { name: "a" }, check: { ...check, interval: "2" } } })).toMatchObject({
    checks: [{ check: { id: "c", intervalMs: 2000 } }],
    problems: [expect.stringMatching(/a.json is ignored.* check 1 outside a service: .*interval/)],
  });
});

test("only a file that was broken before the first start may own unknown rows", async () => {
  expect((await listWith({ "consul.json": { datacenter: "dc1" } })).mayHave?.("db")).toBe(false);
  rmSync(join(state, "files-w.json"));
  expect((await listWith({ "db.json": "{" })).mayHave?.("db")).toBe(true);
  expect((await listWith({})).mayHave?.("db")).toBe(true);
  expect((await listWith({ "db.json": { name: "db" } })).mayHave?.("other")).toBe(false);
});

test("Consul's forms are followed, with Consul's defaults", async () => {
  const check = { name: "c", tcp: "127.0.0.1:1" };
  const listing = await listWith({
    "a.json": { service: { name: "a", check }, services: [{ name: "b" }], check },
    "b.hcl": `service { name = "c", "port" = 80\r\n meta { k = "v" }\n check { http = "http://127.0.0.1/\${x}"\n header { A = ["1"] } } }
      checks = [{ id = "d", service_id = "a", grpc = "127.0.0.1:1" }]`,
    "c.json": { name: "bare", check },
  });
  expect(listing).toMatchObject({
    services: [
      { id: "a", checks: [{ failuresToFail: 1 }] },
      { id: "b" },
      { id: "c", port: 80, meta: { k: "v" }, checks: [{ target: `http://127.0.0.1/\${x}`, headers: { A: ["1"] } }] },
      { id: "bare", checks: [{ failuresToFail: 3 }] },
    ],
    checks: [{ serviceId: "" }, { serviceId: "a", check: { kind: "grpc" } }],
    problems: [],
  });
  expect(idsIn(await listWith({ "b.hcl": '# service { name = "c" }' }))).not.toContain("c");
});

test.each([
  ["a.toml", 'name = "a"\nprot = 9000', '"prot" is ignored', 1],
  ["a.toml", 'name = "a"\n[healthcheck]\nhttp = "/"', '"healthcheck" is ignored', 1],
  ["a.toml", '[service]\nname = "a"\n[check]\nhttp = "/"', 'outside a service are ignored: "check"', 1],
  ["a.json", '{"service": {"name": "a"}, "server": true}', '"server"', 1],
  ["a.json", '{"name": "a", "port": 1, "port": 2}', '"port" is named twice', 1],
  ["a.json", '{"name": "a", "check": {"ttl": "5s"}}', "add --consul", 1],
  ["a.json", '{"services": [{"name": "a"}, {"name": "a"}]}', "an earlier service has the id a", 1],
  ["a.json", '{"service": {"name": "a"}, "check": {"name": "m", "args": ["x"]}}', '"args"', 1],
  ["a.json", '{"check": {"name": "m", "service_id": "b", "tcp": ":1"}}', "no file has the service b", 0],
  ["a.json", '{"service": {"name": "a", "check": {"args": ["x"]}}}', '"args"', 0],
  ["a.hcl", 'service {\n name = "a\n}', "it is not HCL: At 2:", 0],
  ["a.hcl", 'service { name = "a"\n meta { k = "1" }\n meta { k = "2" } }', '"k" is in two blocks "meta"', 1],
  ["a.yaml", "name: a", "a.yaml is not read", 0],
])("%s with %s is reported", async (name, text, problem, count) => {
  const { problems, services } = await listWith({ [name]: text });
  expect([problems, services.length]).toEqual([[expect.stringContaining(problem)], count]);
});

test("an error in HCL gives its position, and never quotes the file", async () => {
  const { problems } = await listWith({
    "a.hcl": "\ntoken = SECRET",
    "b.hcl": 'a = "b"\n"SECRET"',
    "c.hcl": "token = 77777777777777777777777",
  });
  expect(problems).toEqual(["At 2:9", "At 2:9", "out of range"].map((it) => expect.stringContaining(it)));
  expect(problems.join()).not.toMatch(/SECRET|7777777/);
});

test("the watch reports the deletion of a file that only the registrar's own look has seen", async () => {
  const files = new ServiceFiles(dir, { dir: state, worker: "w" }, false, HCL_PROGRAM);
  const stop = new AbortController();
  let changes = 0;
  const watching = files.watch(() => changes++, stop.signal);
  await files.list();
  writeFileSync(join(dir, "web.json"), JSON.stringify({ name: "web" }));
  await files.list();
  expect(idsIn(await files.list())).toEqual(["web"]);
  changes = 0;
  rmSync(join(dir, "web.json"));
  await expect.poll(() => changes).toBe(1);
  stop.abort();
  await watching;
});
