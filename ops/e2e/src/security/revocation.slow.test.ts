/** A revocation ends a credential with all that it issued, shuts a host out of both tiers, and outlasts a rollback. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { join } from "node:path";
import { PatinaClient } from "@patina/api";
import { asAppError } from "@patina/base";
import { signRequest } from "@patina/security";
import { type Fleet, type Host, outputOf, PATINA, runCommand, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { agentsIn, startQuietFleet } from "../testing/fleets.ts";
import { clientWith, headerFor, isAccepted, memberPair, newToken } from "../testing/listeners.ts";
import { idsAt } from "../testing/lookups.ts";
import { countOf, fileIn, ROWS } from "../testing/rows.ts";
import { checkpointOf } from "../testing/undoing.ts";

let fleet: Fleet;
let before: string;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 3 });
  before = await checkpointOf(fleet);
});

afterAll(async () => fleet.stop());

async function madeBy(client: PatinaClient, right: string): Promise<string> {
  const body = { right, expires_in_seconds: 3600 };
  return (await client.request<{ token: string }>("/v1/tokens", { method: "POST", body })).token;
}

async function untilTokens(host: Host, tokens: readonly string[], accepted: boolean): Promise<void> {
  for (const token of tokens)
    await until(
      `${host.name} ${accepted ? "accepts" : "refuses"} a token`,
      async () => (await isAccepted(host, token)) === accepted,
    );
}

async function put({ client, name }: Host, app: string): Promise<void> {
  await client.request(ROWS, {
    method: "PUT",
    body: { id: app, app, worker: name, state: "started", address: "10.0.0.1:80" },
  });
}

/** The refusal of a request of this host to another one. */
async function refusalOf(from: Host, to: Host): Promise<string> {
  const client = clientWith(to, async () => headerFor(fleet, memberPair(from), to));
  const path = to.role === "global" ? "/v1/regions" : "/v1/border";
  return client.request(path).then(
    () => "",
    (thrown: unknown) => asAppError(thrown).message,
  );
}

async function expectShutOut(lost: Host): Promise<void> {
  for (const host of fleet.hosts().filter((it) => it !== lost && it.isWanted))
    await until(`${host.name} refuses ${lost.name}`, async () =>
      (await refusalOf(lost, host)).includes("its host was revoked"),
    );
  const sign = async (request: Parameters<typeof signRequest>[1]): Promise<string> =>
    signRequest(memberPair(lost), request, fleet.nowMs());
  const publishing = new PatinaClient(withoutTls(fleet.host("global-1").api), { sign });
  const body = { region: "iad", generation: 9, rows: [] };
  await expect(publishing.request("/v1/placements", { method: "POST", body })).rejects.toThrow("its host was revoked");
}

test("a person's certificate ends with its tokens and theirs, and a replaced token can leave its successors", async () => {
  const [first, second, out] = [fleet.host("iad-1"), fleet.host("iad-2"), join(fleet.dir, "alice")];
  const flags = ["--ca", fleet.authority("iad"), "--name", "alice", "--right", "operate", "--out", out];
  const issue = async (): Promise<string> => outputOf(fleet.patina("tls", "client", ...flags));
  await issue();
  const listed = fileIn(fleet, "listed.json", JSON.stringify(agentsIn(fleet)));
  const asAlice = async (...args: string[]): Promise<string> =>
    (
      await outputOf(
        runCommand(process.execPath, [PATINA, ...args], {
          ...fleet.env,
          PATINA_ADDR: undefined,
          PATINA_FLEET: listed,
          PATINA_IDENTITY: out,
        }),
      )
    ).trim();
  const hers = await asAlice("token", "create", "--region", "iad", "--right", "operate");
  const child = await madeBy(clientWith(first, `Bearer ${hers}`), "write");
  const replaced = await newToken(fleet, "iad", "--right", "operate");
  const successor = await madeBy(clientWith(first, `Bearer ${replaced}`), "read");
  await untilTokens(second, [hers, child, successor], true);
  expect(await outputOf(fleet.patina("token", "list", "--region", "iad"))).toContain(
    "patina://iad/client/operate/alice",
  );

  // The file now has a renewed certificate, and her tokens are from the one before.
  await issue();
  for (const mistake of [
    ["token", "0".repeat(16), "--region", "iad"],
    ["token", hers, "--global"],
    ["certificate", "abc", "--region", "iad"],
  ])
    expect([mistake, (await fleet.patina("revoke", ...mistake)).status]).not.toEqual([mistake, 0]);
  const said = await outputOf(fleet.patina("revoke", "certificate", join(out, "iad.crt"), "--region", "iad"));
  for (const token of [hers, child]) expect(said).toContain(token.slice(7, 23));
  await outputOf(fleet.patina("revoke", "token", replaced, "--keep-issued", "--region", "iad"));
  const accepted = await Promise.all(
    [hers, child, replaced, successor].map(async (token) => isAccepted(second, token)),
  );
  expect(accepted).toEqual([false, false, false, true]);
  await expect(asAlice("token", "list", "--region", "iad")).rejects.toThrow("its certificate was revoked");
});

test("a token of two lines is refused, and not shown", async () => {
  const env = { ...fleet.env, PATINA_TOKEN: "secret\nsecret" };
  const { stdout, stderr } = await runCommand(process.execPath, [PATINA, "members"], env);
  expect(stdout + stderr).toContain("PATINA_TOKEN has a line break");
  expect(stdout + stderr).not.toContain("secret");
});

test("status says that it could not check a cluster that refuses its token", async () => {
  const listed = fileIn(fleet, "listed.json", JSON.stringify(agentsIn(fleet)));
  const env = {
    ...fleet.env,
    PATINA_ADDR: undefined,
    PATINA_FLEET: listed,
    PATINA_TOKEN_GLOBAL: await fleet.token("iad", "read"),
  };
  let stdout = "";
  await until("the agents answer within the command's deadline", async () => {
    ({ stdout } = await runCommand(process.execPath, [PATINA, "status"], env));
    return !stdout.includes("does not answer");
  });
  expect(stdout).toMatch(/^global +\d of \d +\? +\?\s*$/m);
  expect(stdout).toContain("global refuses this credential");
});

test("a wrong PATINA_IDENTITY is not reported as an outage", async () => {
  const listed = fileIn(fleet, "listed.json", JSON.stringify(agentsIn(fleet)));
  const byFile = { PATINA_ADDR: undefined, PATINA_FLEET: listed };
  for (const way of [{ XDG_CONFIG_HOME: join(fleet.dir, "new-home") }, byFile]) {
    for (const [identity, ...command] of [
      ["/nowhere", "status"],
      [fleet.dir, "status"],
      ["", "token", "list", "--region", "iad"],
    ]) {
      const env = { ...fleet.env, ...way, PATINA_IDENTITY: identity };
      const { stdout, stderr } = await runCommand(process.execPath, [PATINA, ...command], env);
      expect(stdout + stderr).toContain("PATINA_IDENTITY");
      expect(stdout + stderr).not.toContain("is the port open");
    }
  }
});

test("a worker cannot make itself an operator, and a revoked one is shut out with its tokens, also after a rollback", async () => {
  const [first, lost, router] = [fleet.host("iad-1"), fleet.host("iad-3"), fleet.host("global-1")];
  await lost.restart({ "api.local.right": "operate", "api.signed_operators": false });
  const local = new PatinaClient(`unix:${lost.socket}`);
  const [forged, own] = [await madeBy(local, "operate"), await madeBy(local, "write")];
  await untilTokens(first, [own], true);
  await expect(clientWith(first, `Bearer ${forged}`).request("/v1/members")).rejects.toThrow(
    "needs an operator's signature",
  );
  await expect(madeBy(first.client, "operate")).rejects.toMatchObject({ code: "right-missing" });

  // Only one agent of the region is told: its peers learn by gossip, and the routers from the heartbeat.
  const { node } = await lost.client.request<{ node: string }>("/v1/digest");
  await first.client.request("/v1/revocations", { method: "POST", body: { id: `host:iad/${node}` } });
  await expectShutOut(lost);
  await untilTokens(fleet.host("iad-2"), [own], false);
  await put(lost, "stolen").catch(() => undefined); // It refuses writes once it has heard.
  await until("its peers tell it", async () => (await lost.readiness()).reasons.join().includes("was revoked"), 60_000);
  await expect(lost.client.query("SELECT 1")).rejects.toMatchObject({ code: "agent-unreachable" });
  await until("the lost host counts as dead", async () =>
    (await first.members()).some((it) => it.nodeId === node && it.state === "dead"),
  );
  const { stdout: told } = await fleet.patina("status");
  expect(told).toContain("was revoked, but is still running");
  expect(told).not.toContain("is divided");
  await put(first, "later");
  await until("routers follow the region", async () => (await idsAt(router, "later"))?.length === 1, 60_000);
  expect([await countOf(first, "stolen"), await idsAt(router, "stolen")]).toEqual([0, []]);

  await lost.kill();
  await outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", before));
  expect(await countOf(first, "later")).toBe(0);
  const refusedBefore = await first.metric("patina_refused_total", 'reason="revoked"');
  lost.launch();
  await until(
    "its gossip is refused",
    async () => (await first.metric("patina_refused_total", 'reason="revoked"')) > refusedBefore,
    60_000,
  );
  await expectShutOut(lost);
  expect(await isAccepted(first, own)).toBe(false);
  await until(
    "it knows, from the restored data",
    async () =>
      (
        await new PatinaClient(`unix:${lost.socket}`)
          .request<{ reasons: string[] }>("/readyz", { accept: [503] })
          .catch(() => undefined)
      )?.reasons
        .join()
        .includes("was revoked") === true,
  );
  await lost.kill();
});

test("`workers remove --revoke` shuts a running worker out, and its name then gets another key", async () => {
  const lost = await fleet.add("iad");
  const before = memberPair(lost).key;
  // The operator's list has to name the ports of these hosts.
  const list = join(fleet.dir, "patina-fleet/fleet.json");
  const plan = JSON.parse(readFileSync(list, "utf8")) as { machines: { name: string }[] };
  writeFileSync(
    list,
    JSON.stringify({ ...plan, machines: plan.machines.map((it) => ({ ...it, api: fleet.host(it.name).api })) }),
  );
  const { status, stderr } = await fleet.patina("workers", "remove", lost.name, "--revoke", "--force", "--keep-rows");
  expect([status, stderr]).toEqual([0, expect.stringMatching(/iad-4 \(node \w+\) is revoked/)]);
  await expectShutOut(lost);
  await expect(put(lost, "stolen")).rejects.toThrow("the host of iad-4 was revoked");
  await lost.kill();
  const file = join(fleet.dir, "again.machine");
  await outputOf(fleet.patina("fleet", "add", lost.name, "--region", "iad", "--address", lost.address, "--out", file));
  const { files } = JSON.parse(readFileSync(file, "utf8")) as { files: { path: string; text: string }[] };
  expect(files.find(({ path }) => path.endsWith("member.key"))?.text).toEqual(expect.not.stringContaining(before));
});

test("regions refuse a revoked router, and a rebuilt index keeps the revocations", async () => {
  const [router, lost] = [fleet.host("global-1"), fleet.host("global-2")];
  const { node } = await lost.client.request<{ node: string }>("/v1/digest");
  await lost.kill();
  await router.client.request("/v1/revocations", { method: "POST", body: { id: `host:global/${node}` } });
  await until(
    "the region refuses it",
    async () => (await refusalOf(lost, fleet.host("iad-2"))).includes("its host was revoked"),
    60_000,
  );
  await outputOf(fleet.patina("region", "restore", "--global", "--from", "regions"));
  expect(await outputOf(fleet.patina("revoke", "list", "--global"))).toContain(`host:global/${node}`);
});

test("workers send nothing to a revoked router, even if no other router is running", async () => {
  const lost = fleet.host("global-2");
  for (const name of ["iad-1", "iad-2"])
    await until(`${name} refuses it`, async () => (await refusalOf(lost, fleet.host(name))).includes("was revoked"));
  const { certificate: cert, key } = memberPair(lost);
  const paths: unknown[] = [];
  let closedCount = 0;
  const server = createServer({ cert, key }, ({ url }, response) => {
    paths.push(url);
    response.destroy();
  }).on("connection", (socket) => socket.once("close", () => closedCount++));
  await once(server.listen(Number(new URL(lost.api).port), lost.ip), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  await fleet.host("global-1").kill();
  await until("the workers have tried it repeatedly", () => closedCount >= 10, 60_000);
  expect(paths).toEqual([]);
});
