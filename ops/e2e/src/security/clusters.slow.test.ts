/** Every route and listener against the credentials of its own cluster, another region and the global tier, and against smaller rights. */
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { must } from "@patina/base";
import {
  type CommandResult,
  Fleet,
  type Host,
  outputOf,
  PATINA,
  runCommand,
  succeeds,
  until,
  withoutTls,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { callOf, type Route, routesOf } from "../testing/callers.ts";
import {
  allListeners,
  clientPair,
  clientWith,
  headerFor,
  logInAt,
  memberPair,
  newToken,
} from "../testing/listeners.ts";
import { idsAt } from "../testing/lookups.ts";
import { fileIn, ROWS, STREAM } from "../testing/rows.ts";

const CLUSTERS = ["iad", "fra", "global"];
/** The promise of ops/guide/operate/security.md: all that the members of another tier may call. */
const FOR_GUESTS: Readonly<Record<string, readonly string[]>> = {
  iad: [
    ...[
      "apps/none/instances",
      "apps/none/watch",
      "apps/none/history",
      "apps/none/history/machines",
      "catalog",
      "explain/none",
      "queries",
    ],
    ...["border", "border/routers", "border/doubts", "overview", "restore-points", "restore-points/none"],
    ...[
      "checkpoints/none/beyond",
      "link",
      "timeline",
      "overview/emptied-apps",
      "overview/hurt-apps",
      "overview/workers/none",
    ],
  ],
  global: [
    ...["apps/none/placement", "consul", "apps/none/endpoints", "regions", "members", "index", "placements"],
    ...["placements/sums", "placements/parts", "revoked-hosts", "local-apps", "link"],
  ],
};
let fleet: Fleet;
const tokens = new Map<string, string>();

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 1, fra: 1 }, machines: 0, settings: allListeners });
  for (const cluster of CLUSTERS) tokens.set(cluster, await newToken(fleet, cluster, "--right", "operate"));
});

afterAll(async () => fleet.stop());

async function opensSocket(host: Host, path: string, authorization: string): Promise<boolean> {
  const socket = new WebSocket(withoutTls(host.api).replace("http", "ws") + path, { headers: { authorization } });
  const isOpen = await succeeds(once(socket, "open"));
  socket.terminate();
  return isOpen;
}

/** The routes and listeners that let this header in. Signed publications and public routes are left out. */
async function openedBy(host: Host, authorization: () => Promise<string>): Promise<string[]> {
  const api = withoutTls(host.api);
  const isLetIn = async (method: string, url: string): Promise<boolean> =>
    ![401, 403].includes((await callOf({ method, url, authorization: await authorization() })).status);
  const opened: string[] = [];
  for (const { method, path, right } of await routesOf(api))
    if (right !== "public" && (await isLetIn(method, api + path))) opened.push(`${method} ${path}`);
  for (const path of ["/v1/watch", "/v1/link"])
    if (await opensSocket(host, path, await authorization())) opened.push(`GET ${path}`);
  if (await isLetIn("GET", `${withoutTls(host.consul)}/v1/catalog/services`)) opened.push("Consul");
  if (host.role === "regional" && (await isLetIn("POST", `http://${host.corrosion}/v1/queries`)))
    opened.push("Corrosion");
  const password = (await authorization()).replace("Bearer ", "");
  if (await succeeds(logInAt(host, password).then(async (client) => client.end()))) opened.push("PostgreSQL");
  return opened;
}

const namesOf = (routes: readonly Route[]): string[] => routes.map(({ method, path }) => `${method} ${path}`);
const operatorOf = (cluster: string, host: Host) => async () =>
  headerFor(fleet, clientPair(fleet.identity, cluster), host);
const memberOf = (cluster: string, host: Host) => async () =>
  headerFor(fleet, memberPair(fleet.host(`${cluster}-1`)), host);

describe.each(["iad", "global"])("an agent of %s", (home) => {
  const others = CLUSTERS.filter((cluster) => cluster !== home);

  test("opens everything but the members' routes to its own operators, and nothing to other clusters' operators", async () => {
    const host = fleet.host(`${home}-1`);
    for (const cluster of others) {
      expect([cluster, await openedBy(host, async () => `Bearer ${tokens.get(cluster)}`)]).toEqual([cluster, []]);
      expect([cluster, await openedBy(host, operatorOf(cluster, host))]).toEqual([cluster, []]);
    }
    const routes = (await routesOf(withoutTls(host.api))).filter(
      ({ right }) => right !== "public" && right !== "member",
    );
    const listeners = [
      "GET /v1/watch",
      "GET /v1/link",
      "Consul",
      ...(home === "iad" ? ["Corrosion"] : []),
      "PostgreSQL",
    ];
    expect(await openedBy(host, async () => `Bearer ${tokens.get(home)}`)).toEqual([...namesOf(routes), ...listeners]);
    // One of these routes has drained the region.
    if (home === "iad") await host.client.request("/v1/region/resume", { method: "POST" });
  });

  test("opens only the named routes to the members of the other tier, and nothing to another region's", async () => {
    const host = fleet.host(`${home}-1`);
    const opened = await openedBy(host, memberOf(home === "iad" ? "global" : "fra", host));
    const paths = new Set(opened.map((route) => route.replace(/^\w+ \/v1\//, "")));
    expect(paths).toEqual(new Set(FOR_GUESTS[home]));
    if (home === "iad") expect(await openedBy(host, memberOf("fra", host))).toEqual([]);
  });

  test("lets `discover` resolve apps without SQL, and a limited token only touch routes of single apps and rows", async () => {
    const host = fleet.host(`${home}-1`);
    const discover = await newToken(fleet, home, "--right", "discover");
    const routes = (await routesOf(withoutTls(host.api))).filter(({ right }) => right === "discover");
    expect(await openedBy(host, async () => `Bearer ${discover}`)).toEqual([
      ...namesOf(routes),
      "GET /v1/watch",
      "Consul",
    ]);
    expect(namesOf(routes)).toEqual(
      expect.arrayContaining(["GET /v1/apps/none/endpoints", "GET /v1/apps/none/placement"]),
    );
    const limited = await newToken(fleet, home, "--right", "write", "--apps", "shop-*");
    const ofRows = ["GET", "PUT", "DELETE"].map((method) => `${method} ${ROWS}`);
    expect(new Set(await openedBy(host, async () => `Bearer ${limited}`))).toEqual(
      new Set([...ofRows, "GET /v1/schema", "GET /v1/watch"]),
    );
  });
});

test("a limited token sees and changes its own apps, and no row of another app in any way", async () => {
  const host = fleet.host("iad-1");
  const token = await newToken(fleet, "iad", "--right", "write", "--apps", "shop-*,web");
  const [own, authorization] = [clientWith(host, `Bearer ${token}`), `Bearer ${token}`];
  const row = (id: string, app: string): object => ({ id, app, worker: "iad-1", state: "started" });
  await host.client.request(ROWS, { method: "PUT", body: row("b-1", "bank") });
  await own.request(ROWS, { method: "PUT", body: [row("s-1", "shop-eu"), row("w-1", "web")] });
  const refused = [
    ["PUT", [row("s-2", "shop-eu"), row("x-1", "shop")]],
    ["PUT", row("b-1", "shop-eu")],
    ["PUT", row("s-1", "bank")],
    ["PUT", row("w-2", "webs")],
    ["DELETE", { id: "b-1" }],
  ] as const;
  for (const [method, body] of refused)
    await expect(own.request(ROWS, { method, body })).rejects.toMatchObject({ code: "right-missing" });
  const body = `${JSON.stringify(row("b-2", "bank"))}\n`;
  const load = await fetch(withoutTls(host.api) + ROWS, { method: "PUT", headers: { ...STREAM, authorization }, body });
  expect(load.status).toBe(403);
  await own.request(ROWS, { method: "DELETE", body: { id: "w-1" } });
  expect((await host.client.query("SELECT id, app FROM machines ORDER BY id")).rows).toEqual([
    ["b-1", "bank"],
    ["s-1", "shop-eu"],
  ]);

  const statusOf = async (url: string): Promise<number> =>
    (await callOf({ method: "GET", url: withoutTls(url), authorization })).status;
  const urlsOf = (app: string, id: string): string[] => [
    ...["endpoints", "placement", "instances", "watch"].map((route) => `${host.api}/v1/apps/${app}/${route}`),
    `${host.api}${ROWS}?id=${id}`,
    `${host.consul}/v1/health/service/${app}`,
  ];
  await until("its own app is resolved", async () =>
    (await Promise.all(urlsOf("shop-eu", "s-1").map(statusOf))).every((it) => it === 200),
  );
  for (const url of urlsOf("bank", "b-1")) expect([url, await statusOf(url)]).toEqual([url, 403]);
  const socket = new WebSocket(`${withoutTls(host.api).replace("http", "ws")}/v1/watch`, {
    headers: { authorization },
  });
  onTestFinished(() => socket.terminate());
  await once(socket, "open");
  socket.send(JSON.stringify({ watch: "bank" }));
  expect(JSON.parse(String((await once(socket, "message"))[0]))).toMatchObject({
    app: "bank",
    error: { code: "right-missing" },
  });
});

test("where names ignore case, a limited token needs the app that is found, also after a wait", async () => {
  const host = fleet.host("iad-1");
  const authorization = `Bearer ${await newToken(fleet, "iad", "--right", "discover", "--apps", "case-*")}`;
  const put = async (app: string): Promise<unknown> =>
    host.client.request(ROWS, {
      method: "PUT",
      body: { id: app, app, worker: "iad-1", state: "started", address: "10.0.0.1:80" },
    });
  const ask = async (name: string): Promise<Response> =>
    fetch(`${withoutTls(host.consul)}/v1/health/service/${name}`, { headers: { authorization } });
  await until("the token is known", async () => (await ask("case-b")).ok);
  await put("case-a");
  await until("its own app is found in capitals", async () => (await ask("CASE-A")).ok);
  const index = (await ask("case-b")).headers.get("x-consul-index");
  const waiting = ask(`case-b?index=${index}`);
  await put("Case-B");
  expect((await waiting).status).toBe(403);
  expect((await ask("case-b")).status).toBe(403);
});

test("a worker refuses to watch a name that no app can have", async () => {
  for (const query of ["", "?everywhere=true"]) {
    const watch = fleet.client("iad-1").request(`/v1/apps/${"x".repeat(256)}/watch${query}`);
    await expect(watch).rejects.toMatchObject({ code: "bad-request" });
  }
});

test("the command resolves and imports with a limited token, at a worker and at a router", async () => {
  const file = fileIn(fleet, "rows.csv", "id,app,worker,state,address\nc-1,shop-cli,iad-1,started,10.0.0.1:80\n");
  const commandAt = async (
    { api, cluster }: Host,
    right: string,
  ): Promise<(...args: string[]) => Promise<CommandResult>> => {
    const token = await newToken(fleet, cluster, "--right", right, "--apps", "shop-*");
    return async (...args) =>
      runCommand(process.execPath, [PATINA, ...args], { ...fleet.env, PATINA_ADDR: api, PATINA_TOKEN: token });
  };
  const [atWorker, atRouter] = [
    await commandAt(fleet.host("iad-1"), "write"),
    await commandAt(fleet.host("global-1"), "discover"),
  ];
  await outputOf(atWorker("import", "machines", file, "--region", "iad"));
  await until("the router knows the app", async () => (await idsAt(fleet.host("global-1"), "shop-cli"))?.length === 1);
  for (const patina of [atWorker, atRouter]) {
    expect(await outputOf(patina("apps", "resolve", "shop-cli"))).toContain("found");
    expect((await patina("apps", "resolve", "bank")).stderr).toContain("is limited to shop-*");
  }
});

test("the command gives no token to a server that only claims to be of the global tier", async () => {
  const { certificate: cert, key } = memberPair(fleet.host("iad-1"));
  const seen: (string | undefined)[] = [];
  const server = createServer({ cert, key }, (request, response) => {
    seen.push(request.headers.authorization);
    response.end(JSON.stringify({ status: "ok", cluster: "global" }));
  });
  const { ip } = fleet.host("iad-1");
  await once(server.listen(0, ip), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `https://${ip}:${(server.address() as AddressInfo).port}`;
  const env = { ...fleet.env, PATINA_ADDR: url, PATINA_TOKEN_GLOBAL: must(tokens.get("global"), "a token") };
  const { stderr } = await runCommand(process.execPath, [PATINA, "status"], env);
  expect(seen).toEqual([undefined]);
  expect(stderr).toContain("its certificate is from iad, so it gets no credential for global");
});
