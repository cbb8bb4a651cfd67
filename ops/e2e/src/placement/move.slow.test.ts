/** `patina move` takes a machine to another worker or region. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { moveMachine, settleMoves } from "@patina/operator";
import { type Fleet, outputOf, PATINA, runCommand, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { agentsIn, startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, lhr: 1 });
});

afterAll(async () => fleet.stop());

interface Endpoint {
  readonly id: string;
  readonly region: string;
  readonly host: string;
}

interface Placement {
  readonly endpoints?: readonly Endpoint[];
}

async function placementOf(app: string): Promise<Placement> {
  return fleet.client("global-1").request<Placement>(`/v1/apps/${app}/placement`, { accept: [404, 503] });
}

const endpointsOf = async (app: string): Promise<readonly Endpoint[] | undefined> => (await placementOf(app)).endpoints;

async function start(id: string, app: string, worker: string): Promise<void> {
  const sql = "INSERT INTO machines (id, app, worker, state, address) VALUES (?, ?, ?, 'started', '10.0.0.1:80')";
  await fleet.client(worker).transact([[sql, [id, app, worker]]]);
  await until("it is found", async () => (await endpointsOf(app))?.length === 1);
}

const rowsIn = async (agent: string, id: string): Promise<unknown[][]> =>
  (await fleet.client(agent).query(`SELECT worker, address FROM machines WHERE id = '${id}'`)).rows;

test("a machine moves to a worker of its region, of another one, and back", async () => {
  await start("m-1", "web", "iad-1");
  for (const [to, address] of [
    ["iad-2", "10.0.0.2:80"],
    ["lhr-1", "10.1.0.3:80"],
    ["iad-1", "10.0.0.4:80"],
  ] as const) {
    const { status, stderr, stdout } = await fleet.patina("move", "m-1", "--to", to, "--set", `address=${address}`);
    expect([status, stderr.includes("error"), stdout]).toEqual([
      0,
      false,
      `m-1 runs on ${to} in ${to.slice(0, 3)}. Stop it on its old worker.\n`,
    ]);
    const others = to.startsWith("iad") ? "lhr-1" : "iad-1";
    // The old owner deletes the row, and that may be iad-2.
    if (others === "iad-1") await fleet.untilEqual("iad");
    expect([await rowsIn(to, "m-1"), await rowsIn(others, "m-1")]).toEqual([[[to, address]], []]);
    await until("the router has it", async () => (await endpointsOf("web"))?.[0]?.host === address.split(":")[0]);
  }
});

test("the old worker cannot write the machine again, and learns where it went", async () => {
  await start("m-2", "old", "iad-2");
  await fleet.patina("move", "m-2", "--to", "lhr-1");
  const again = "INSERT INTO machines (id, app, worker, state) VALUES ('m-2', 'old', 'iad-2', 'started')";
  await expect(fleet.client("iad-2").transact([again])).rejects.toMatchObject({
    code: "not-owner",
    message: expect.stringContaining("moved to region lhr"),
  });
});

test.each([
  [["m-none", "--to", "iad-1"], "no region that answered has a machine m-none"],
  [["m-1", "--to", "mars-1"], "no region has a worker mars-1"],
  [["m-1", "--to", "iad-1", "--set", "address"], "--set address has no value"],
  [["m-1", "--to", "iad-1", "--table", "notes"], "machines cannot move in table notes"],
  [["--settle", "--table", "nope"], "no region has a table nope"],
])("%j is refused with the reason", async (words, message) => {
  const { status, stderr } = await fleet.patina("move", ...words);
  expect([status === 0, stderr]).toEqual([false, expect.stringContaining(message)]);
});

const moveRow = async (
  id: string,
  to: string,
  set: Record<string, string> = {},
  say: (said: string) => void = () => undefined,
) => moveMachine({ fleet: agentsIn(fleet), table: "machines", id, to, set, say });

/** Ends the move after the step that is reported with these words. */
async function interrupt(id: string, to: string, set: Record<string, string>, words: string): Promise<void> {
  const moving = moveRow(id, to, set, (said) => {
    if (said.includes(words)) throw new Error("interrupted");
  });
  await expect(moving).rejects.toThrow("interrupted");
}

async function expectNoneOpen(): Promise<void> {
  expect(await settleMoves({ fleet: agentsIn(fleet), mayWrite: false })).toEqual({ settled: [], open: [], unread: [] });
}

test("a cancel after the arrival keeps the values of the old row", async () => {
  await start("m-3", "cancelled", "iad-1");
  await interrupt("m-3", "lhr-1", { address: "10.1.0.3:80" }, "it runs in");
  expect(await outputOf(fleet.patina("move", "m-3", "--to", "iad-1"))).toBe(
    "the move to lhr is cancelled: m-3 runs on iad-1 in iad. If you have started it in lhr, stop it there.\n",
  );
  expect([await rowsIn("iad-1", "m-3"), await rowsIn("lhr-1", "m-3")]).toEqual([[["iad-1", "10.0.0.1:80"]], []]);
  await expectNoneOpen();
});

test("a wrong --set leaves the machine where it is, and no move open", async () => {
  await start("m-4", "wrong", "iad-1");
  for (const column of ["id", "app", "worker"])
    await expect(moveRow("m-4", "lhr-1", { [column]: "x" })).rejects.toThrow(`--set cannot change ${column}`);
  for (const set of [{ nocol: "1" }, { state: "bogus" }]) {
    await expect(moveRow("m-4", "lhr-1", set)).rejects.toMatchObject({
      hint: expect.stringContaining("The move is cancelled: m-4 stays in iad."),
    });
  }
  const note = { number: 1, state: "here", region: "iad" };
  const body = { kind: "arrive", id: "m-x", seen: null, note, row: { id: "m-y", app: "wrong" } };
  await expect(fleet.client("lhr-1").request("/v1/moves", { method: "POST", body })).rejects.toThrow(
    "cannot change the id",
  );
  expect([await rowsIn("iad-1", "m-4"), await rowsIn("lhr-1", "m-4")]).toEqual([[["iad-1", "10.0.0.1:80"]], []]);
  await expectNoneOpen();
});

test("a token that is missing or only reads stops the move before its first step, and names the region", async () => {
  await start("m-5", "tokens", "iad-1");
  const tokens = { PATINA_TOKEN_IAD: await fleet.token("iad", "write") };
  const file = join(fleet.dir, "tokens.json");
  writeFileSync(file, JSON.stringify(agentsIn(fleet)));
  const ca = join(fleet.dir, "both.crt");
  writeFileSync(ca, ["iad", "lhr"].map((it) => readFileSync(join(fleet.authority(it), "ca.crt"), "utf8")).join(""));
  const env = { ...fleet.env, ...tokens, PATINA_IDENTITY: undefined, PATINA_FLEET_DIR: undefined, PATINA_CA: ca };
  const words = [PATINA, "move", "m-5", "--to", "lhr-1", "--fleet", file];
  for (const token of [undefined, await fleet.token("lhr", "read")]) {
    const { stderr } = await runCommand(process.execPath, words, { ...env, PATINA_TOKEN_LHR: token });
    expect(stderr).toMatch(/region lhr: this request needs the \w+ permission[^]*PATINA_TOKEN_LHR/);
  }
  await expectNoneOpen();
});

test("a move to a worker or region without traffic warns", async () => {
  await start("m-6", "warned", "iad-1");
  const send = async (path: string) => fleet.client("lhr-1").request(path, { method: "POST" });
  for (const path of ["/v1/workers/lhr-1", "/v1/region"]) {
    await send(`${path}/drain`);
    const { warnings } = await moveRow("m-6", "lhr-1");
    await send(`${path}/resume`);
    expect(warnings).toEqual([expect.stringMatching(/lhr.*drained.*the machine is in no endpoint list/)]);
  }
  expect((await moveRow("m-6", "lhr-1")).warnings).toEqual([]);
});

/** Stands before iad-1, records the paths, and cuts the requests that `isCut` selects. */
async function startRelay(isCut: (path: string) => boolean): Promise<{ api: string; paths: string[] }> {
  const [paths, authorization] = [[] as string[], `Bearer ${await fleet.token("iad", "write")}`];
  const server = createServer((asked, answer) => {
    const { url: path = "", method } = asked;
    paths.push(path);
    if (isCut(path)) return void asked.socket.destroy();
    const headers = { authorization, "content-type": "application/json" };
    asked.pipe(
      request(withoutTls(fleet.host("iad-1").api) + path, { method, headers }, (got) =>
        got.pipe(answer.writeHead(got.statusCode ?? 500, got.headers)),
      ),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { api: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, paths };
}

async function settleThrough(apis: readonly string[]) {
  const agents = agentsIn(fleet);
  const iad = apis.map((api) => ({ name: api, api }));
  return settleMoves({ fleet: { ...agents, regions: { ...agents.regions, iad } }, mayWrite: true });
}

test("settling reads no finished moves one by one, and survives an agent that fails", async () => {
  const counting = await startRelay(() => false);
  expect(await settleThrough([counting.api])).toEqual({ settled: [], open: [], unread: [] });
  expect(counting.paths.filter((path) => path.startsWith("/v1/moves"))).toHaveLength(1);

  await start("m-7", "failing", "iad-1");
  await interrupt("m-7", "lhr-1", {}, "it runs in");
  const failing = await startRelay((path) => path.startsWith("/v1/moves/m-7"));
  expect(await settleThrough([failing.api])).toMatchObject({ open: [], unread: [{ region: "iad" }] });
  expect(await settleThrough([failing.api, fleet.host("iad-1").api])).toMatchObject({
    settled: [{ id: "m-7" }],
    open: [],
    unread: [],
  });
});
