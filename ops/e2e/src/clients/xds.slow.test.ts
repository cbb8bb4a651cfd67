/** What xDS clients are sent by a router and by a worker, and who is refused. `xds.proof.test.ts` has the real clients. */
import { type Fleet, type Host, hostNameOf, outputOf, XdsClient, type XdsOptions } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 20_000 };
const [IAD, FRA] = ["iad 10.1.0.1:80 127.9.0.2:80", "fra 10.2.0.1:80"];

let fleet: Fleet;
let router: Host;
let token: string;

async function open(options: XdsOptions, host = router): Promise<XdsClient> {
  const client = await XdsClient.open(host.xds, options);
  onTestFinished(client.close);
  return client;
}

async function put(worker: string, app: string, addresses: readonly string[], state = "started"): Promise<void> {
  const body = addresses.map((address, n) => ({ id: `${app}-${worker}-${n}`, app, worker, address, state }));
  await fleet.client(worker).request("/v1/tables/machines/rows", { method: "PUT", body });
}

async function untilList(client: XdsClient, wanted: readonly string[], app = "web"): Promise<void> {
  await expect.poll(() => client.lists(app).at(-1), SOON).toEqual(wanted);
}

beforeAll(async () => {
  const settings = ({ xds, role }: Host) => ({
    "checkpoint.schedule": "off",
    xds: { address: xds, ...(role === "regional" && { anonymous: "read" }) },
  });
  fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1 }, {}, { settings });
  router = fleet.host("global-1");
  token = await fleet.token("global", "read");
  await put("iad-1", "web", ["10.1.0.1:80", `${hostNameOf("machine", "127.9.0.2")}:80`]);
  await put("fra-1", "web", ["10.2.0.1:80"]);
});

afterAll(async () => fleet.stop());

test("the client's region comes first, or else the worker's, and a drain takes it out", async () => {
  const inIad = await open({ apps: ["web"], region: "iad", token });
  const inFra = await open({ apps: ["web"], region: "fra", token });
  const atWorker = await open({ apps: ["web"], region: "mars" }, fleet.host("fra-1"));
  await untilList(inIad, [`0 ${IAD}`, `1 ${FRA}`]);
  for (const client of [inFra, atWorker]) await untilList(client, [`0 ${FRA}`, `1 ${IAD}`]);
  await fleet.client("fra-1").request("/v1/workers/fra-1/drain", { method: "POST" });
  for (const client of [inIad, inFra, atWorker]) await untilList(client, [`0 ${IAD}`]);
  await fleet.client("fra-1").request("/v1/workers/fra-1/resume", { method: "POST" });
  await untilList(inFra, [`0 ${FRA}`, `1 ${IAD}`]);
});

test("a client needs a credential, gets only its token's apps, and is cut when that is revoked", async () => {
  const stranger = await open({ apps: ["web"] });
  await expect.poll(() => stranger.ending, SOON).toMatch(/UNAUTHENTICATED: credential-missing: .*patina token create/);
  const body = { right: "discover", apps: ["w*"], expires_in_seconds: 3600 };
  const made = await router.client.request<{ id: string; token: string }>("/v1/tokens", { method: "POST", body });
  const limited = await open({ apps: ["db", "web"], region: "iad", token: made.token });
  await untilList(limited, [`0 ${IAD}`, `1 ${FRA}`]);
  expect([limited.lists("db"), await router.metric("patina_xds_unserved_names_total")]).toEqual([[], 1]);
  await outputOf(fleet.patina("revoke", "token", made.id, "--global"));
  await expect.poll(() => limited.ending, SOON).toBeDefined();
});

test("a refused update is counted and logged, until the client accepts another", async () => {
  const client = await open({ apps: [], token });
  client.refusal = "it has too few machines";
  client.follow(["api"]);
  await expect.poll(async () => router.metric("patina_xds_refusing_clients"), SOON).toBe(1);
  expect(await router.metric("patina_xds_refused_updates_total")).toBe(1);
  await expect.poll(() => router.log(), SOON).toContain("it has too few machines");
  client.refusal = undefined;
  await put("iad-1", "api", ["10.1.0.9:80"]);
  await expect.poll(async () => router.metric("patina_xds_refusing_clients"), SOON).toBe(0);
});

test.each([
  [/INVALID_ARGUMENT: bad-request: .*type "Secret"/, { typeUrl: "Secret" }],
  [/RESOURCE_EXHAUSTED: too-many/, { resourceNames: Array.from({ length: 5001 }, (_, n) => `a${n}`) }],
  [/RESOURCE_EXHAUSTED: body-too-large/, { node: { id: "x".repeat(600_000) } }],
])("a bad request ends its stream with %s", async (ending, fields) => {
  const client = await open({ apps: [], token });
  client.follow([], fields);
  await expect.poll(() => client.ending, SOON).toMatch(ending);
  await expect.poll(async () => router.metric("patina_xds_clients"), SOON).toBe(0);
});

test("an absent app has an empty list, and a worker without routers takes no list away", async () => {
  const worker = fleet.host("iad-1");
  await put("fra-1", "far", ["10.2.0.7:80"]);
  await untilList(await open({ apps: ["far"], token }), ["0 fra 10.2.0.7:80"], "far");
  await untilList(await open({ apps: ["none"] }, worker), [], "none");
  await router.kill();
  await worker.restart();
  const returning = await open({ apps: ["web", "far"], version: "earlier" }, worker);
  const fresh = await open({ apps: ["web", "far"] }, worker);
  await untilList(fresh, [`0 ${IAD}`]);
  expect([fresh.lists("far"), returning.received]).toEqual([[], []]);
  await router.start();
  await untilList(returning, [`0 ${IAD}`, `1 ${FRA}`]);
  await untilList(returning, ["0 fra 10.2.0.7:80"], "far");
  expect(returning.lists("far")).toHaveLength(1);
});
