/** Where the command sends a token. The later tests stop the router, and record what arrives at its address. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { hashOf } from "@patina/api";
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { certificateFor } from "@patina/operator";
import { signGrant } from "@patina/security";
import { type CommandResult, Fleet, type Host, outputOf, PATINA, runCommand, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { agentsIn } from "../testing/fleets.ts";
import { memberPair } from "../testing/listeners.ts";
import { fileIn } from "../testing/rows.ts";

const QUERY = ["query", "--region", "iad", "SELECT 7"];
let fleet: Fleet;
let worker: Host;
let router: Host;
let regionToken: string;
let globalToken: string;
/** A valid token of the region whose text names no cluster, as 0.7.0 creates them. */
let unmarkedToken: string;
let authorities: string;

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 1 }, machines: 0 });
  [worker, router] = [fleet.host("iad-1"), fleet.host("global-1")];
  [regionToken, globalToken] = await Promise.all([fleet.token("iad", "read"), fleet.token("global", "read")]);
  unmarkedToken = await createUnmarkedToken();
  const certificates = fleet.clusters.map((it) => readFileSync(join(fleet.authority(it), "ca.crt"), "utf8"));
  authorities = fileIn(fleet, "authorities.crt", certificates.join(""));
  await untilPublished(worker.api);
});

afterAll(async () => fleet.stop());

async function createUnmarkedToken(): Promise<string> {
  const id = randomBytes(8).toString("hex");
  const token = `patina_${id}_${randomBytes(32).toString("base64url")}`;
  const [hash, nowMs, seconds] = [hashOf(token), Date.now(), 3600];
  const keys = must(certificateFor({ regions: {}, global: [], identity: fleet.identity }, "iad", {}), "a certificate");
  const grant = signGrant(keys, { id, hash, expiresMs: nowMs + seconds * 1000 }, nowMs);
  const body = {
    right: "read",
    name: "unmarked",
    expires_in_seconds: seconds,
    signed: { id, hash, ...grant },
  } as const;
  await worker.client.call(API.createToken, { body });
  return token;
}

async function untilPublished(api: string): Promise<void> {
  await until(`the router lists ${api}`, async () =>
    (await router.client.call(API.listRegions)).regions.some(({ apis }) => apis.includes(api)),
  );
}

/** Runs the command with the region's token, without a certificate, and without a remembered fleet. */
async function patina(args: readonly string[], env: Record<string, string> = {}): Promise<CommandResult> {
  const defaults = {
    PATINA_TOKEN: regionToken,
    PATINA_CA: authorities,
    XDG_CONFIG_HOME: mkdtempSync(join(fleet.dir, "home-")),
  };
  return runCommand(process.execPath, [PATINA, ...args], {
    ...fleet.env,
    PATINA_IDENTITY: undefined,
    ...defaults,
    ...env,
  });
}

/** Returns the `authorization` header of each request that arrives. */
async function recordAtRouter(): Promise<Set<string | undefined>> {
  const { certificate: cert, key } = memberPair(router);
  const seen = new Set<string | undefined>();
  const server = createHttpsServer({ cert, key }, ({ url, headers: { authorization } }, response) => {
    // The worker keeps sending its own signed requests.
    if (authorization?.startsWith("Bearer") !== false) seen.add(authorization);
    response.writeHead(url === "/livez" ? 200 : 503).end(JSON.stringify({ status: "ok", cluster: router.cluster }));
  });
  await once(server.listen(router.ports.api, router.ip), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return seen;
}

test("the routers' token reaches no worker, even with --region", async () => {
  const env = { PATINA_TOKEN: globalToken, PATINA_ADDR: router.api };
  await outputOf(patina(["apps", "list"], env));
  expect((await patina(QUERY, env)).stderr).toContain("has no credential");
  expect(await worker.client.text("/metrics")).not.toMatch(/refused_total\{code="credential-refused"\} [1-9]/);
});

test("a region's token works through a router that has its own token, or needs none, or is down", async () => {
  const args = [...QUERY, "--addr", router.api];
  const withEachToken = async (env: Record<string, string>): Promise<void> => {
    for (const token of [regionToken, unmarkedToken]) await outputOf(patina(args, { ...env, PATINA_TOKEN: token }));
  };
  await withEachToken({ PATINA_TOKEN_GLOBAL: globalToken });
  router.configure({ "api.access": "open" });
  await router.restart();
  await untilPublished(worker.api);
  const remembering = { XDG_CONFIG_HOME: join(fleet.dir, "remembering") };
  await withEachToken(remembering);
  await router.stop();
  await withEachToken(remembering);
});

test("a region's token reaches no router that is discovered, listed or named", async () => {
  const seen = await recordAtRouter();
  const listed = fileIn(fleet, "listed.json", JSON.stringify(agentsIn(fleet)));
  for (const env of [{ PATINA_TOKEN: regionToken }, { PATINA_TOKEN: unmarkedToken }]) {
    await outputOf(patina([...QUERY, "--addr", worker.api], env));
    await patina(["status", "--addr", worker.api], env);
    await patina(["status", "--fleet", listed], env);
    await patina(["region", "drain", "--region", "iad", "--dry-run", "--fleet", listed], env);
  }
  expect((await patina(["members", "--global", "--fleet", listed])).stderr).toContain("created in another cluster");
  expect([...seen]).toEqual([undefined]);
});

test("after an HTTPS address, an agent that advertises HTTP is called by HTTPS", async () => {
  let sent = "";
  const relay = createServer((from) => {
    const to = connect(worker.ports.api, worker.ip).on("error", () => from.destroy());
    from.on("data", (bytes) => (sent += String(bytes))).on("error", () => to.destroy());
    from.pipe(to).pipe(from);
  });
  // The worker's certificate does not name this address.
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void relay.close());
  const advertised = `http://127.0.0.1:${(relay.address() as AddressInfo).port}`;
  worker.configure({ "api.advertise": advertised });
  await Promise.all([worker.restart(), router.restart()]);
  await untilPublished(advertised);
  for (const { api } of [worker, router]) await outputOf(patina([...QUERY, "--addr", api]));
  await outputOf(patina([...QUERY, "--addr", router.api], { PATINA_TOKEN: "", PATINA_IDENTITY: fleet.identity }));
  expect(sent).not.toContain(regionToken);

  await outputOf(patina([...QUERY, "--addr", withoutTls(worker.api)]));
  expect(sent).toContain(regionToken);
});
