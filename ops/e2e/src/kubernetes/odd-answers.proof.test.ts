/** Answers that a real API server gives only by accident, from a stand-in. `register.proof.test.ts` has the real one. */
import { once } from "node:events";
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import { createServer as createSilent } from "node:net";
import { join } from "node:path";
import type { Endpoint } from "@patina/endpoints";
import { freePorts } from "@patina/security/testing";
import { type Fleet, outputOf, PATINA, type Started, startProgram } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 20_000 };

let fleet: Fleet;
const servers: Server[] = [];
let url: string;
/** Each pod has a page of the list. A number is a page that fails with this status. */
let pages: (string | number)[] = [];
const watches = new Set<ServerResponse>();
/** The annotation of the Service. Without one, the account lacks the right for Services, as with earlier charts. */
let weight: string | undefined;
const serviceWatches = new Set<ServerResponse>();

function service(): object {
  return {
    metadata: { namespace: "shop", name: "web", resourceVersion: "1", annotations: { "patina/weight": weight } },
  };
}

function answerServices(isWatch: boolean, response: ServerResponse): void {
  if (weight === undefined) response.writeHead(403).end('{"message":"services is forbidden"}');
  else if (isWatch) serviceWatches.add(response);
  else response.end(JSON.stringify({ metadata: { resourceVersion: "1" }, items: [service()] }));
}

/** A pod is in the namespace shop, unless it is written as NAMESPACE/POD. */
function sliceOf(page: string): { readonly metadata: { readonly namespace: string } } {
  const [pod, namespace = "shop"] = page.split("/").reverse();
  const labels = { "patina/app": "web", "kubernetes.io/service-name": "web" };
  const endpoints = [{ addresses: ["10.0.0.1"], targetRef: { name: pod } }];
  const metadata = { namespace, name: pod, resourceVersion: "1", labels };
  return { metadata, ...{ addressType: "IPv4", ports: [{ port: 80 }], endpoints } };
}

function answer({ searchParams: query, pathname }: URL, response: ServerResponse): void {
  if (pathname.endsWith("/services")) return answerServices(query.has("watch"), response);
  if (query.has("watch")) return void watches.add(response);
  const at = Number(query.get("continue"));
  const page = pages[at] ?? 500;
  if (typeof page === "number") return void response.writeHead(page).end('{"message":"no \\"page\\""}');
  const metadata = { resourceVersion: "1", continue: at + 1 < pages.length ? String(at + 1) : "" };
  const only = /namespaces\/([^/]+)/.exec(pathname)?.[1];
  const items = [sliceOf(page)].filter((slice) => only === undefined || slice.metadata.namespace === only);
  response.end(JSON.stringify({ metadata, items }));
}

/** Starts the API server of a cluster with its own authority. `account` gets the files of a service account. */
async function startApiServer(account: string): Promise<string> {
  const [authority, member, { ip }] = [join(account, "authority"), join(account, "server"), fleet.host("iad-1")];
  await outputOf(fleet.patina("tls", "ca", authority, "--region", "kubernetes"));
  await outputOf(fleet.patina("tls", "issue", "--ca", authority, "--out", member, "--host", ip));
  const [cert, key] = ["member.crt", "member.key"].map((name) => readFileSync(join(member, name)));
  copyFileSync(join(authority, "ca.crt"), join(account, "ca.crt"));
  writeFileSync(join(account, "token"), "secret");
  const server = createServer({ cert, key }, (request, response) => answer(new URL(request.url ?? "", url), response));
  servers.push(server);
  const port = await freePorts(1);
  await once(server.listen(port, ip), "listening");
  return `https://${ip}:${port}`;
}

function register(cluster: string, ...more: string[]): Started {
  const flags = ["--kubernetes-api", url, "--kubernetes-account", fleet.dir, "--agent", fleet.host("iad-1").api];
  const started = startProgram(
    process.execPath,
    [PATINA, "register", "--kubernetes", cluster, ...flags, ...more],
    fleet.env,
  );
  onTestFinished(async () => started.stop());
  return started;
}

/** The pods of this cluster that get traffic. */
async function passing(cluster: string): Promise<string> {
  const list = await fleet
    .client("global-1")
    .request<{ endpoints?: Endpoint[] }>("/v1/apps/web/endpoints", { accept: [404, 503] });
  const own = (list.endpoints ?? []).filter(
    ({ id, health }) => id.startsWith(`k8s/${cluster}/`) && health === "passing",
  );
  return own
    .map(({ id }) => id.split("/").at(-1) ?? "")
    .sort()
    .join(" ");
}

async function fleetStatus(): Promise<string> {
  const { status, stdout } = await fleet.patina("status");
  return `${status === 0 ? "passes" : "fails"} ${stdout}`;
}

/** Waits until the agent has found this cluster's registrar silent, and skips the minutes. */
async function skipWhileSilent(cluster: string, minutes: number): Promise<void> {
  const found = new RegExp(`^fails [^]*cluster [^.]*${cluster}[^.]*, so they stay as last known`);
  await expect.poll(fleetStatus, { timeout: 60_000 }).toMatch(found);
  await fleet.skip({ seconds: minutes * 60 });
}

async function rows(cluster = ""): Promise<string> {
  const found = await fleet
    .client("iad-1")
    .query(["SELECT id FROM machines WHERE instr(id, ?) = 1 ORDER BY id", [`k8s/${cluster}`]]);
  return found.rows.join(" ").replaceAll(/k8s\/|shop\/web\//g, "");
}

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { daysAgo: 1 });
  url = await startApiServer(fleet.dir);
});

afterAll(async () => {
  for (const server of servers) server.close().closeAllConnections();
  await fleet.stop();
});

test("no pod leaves a list in ten minutes without its API server or its registrar, and all do after fifteen", async () => {
  const over = new AbortController();
  onTestFinished(() => over.abort());
  const lists: string[] = [];
  // It always passes, so that the pods are never the last resort.
  const body = [{ id: "machine", app: "web", worker: "iad-1", state: "started", address: "10.0.1.1:80" }];
  await fleet.client("iad-1").request("/v1/tables/machines/rows", { method: "PUT", body });
  pages = ["a", "b"];
  const registrar = register("long");
  await expect.poll(async () => passing("long"), SOON).toBe("a b");
  const watching = (async () => {
    for await (const event of fleet
      .client("global-1")
      .events("/v1/apps/web/watch", { timeoutMs: 0, signal: over.signal })) {
      const { endpoints } = (event["snapshot"] ?? event) as { endpoints?: Endpoint[] };
      if (endpoints !== undefined) lists.push(endpoints.map(({ health }) => health).join());
    }
  })().catch(() => lists.push("ended"));
  await expect.poll(() => lists.length * watches.size, SOON).toBeGreaterThan(0);
  /** The agent has ticked since the skip once its count of machines has followed a write. */
  let stopped = 0;
  const untilTicked = async (): Promise<void> => {
    const row = { id: `sick-${++stopped}`, app: "other", worker: "iad-1", state: "stopped", address: "h:1" };
    await fleet
      .client("iad-1")
      .request("/v1/tables/machines/rows", { method: "PUT", body: [{ ...row, tags: "patina.failing" }] });
    await expect.poll(async () => fleet.host("iad-1").metric("patina_machines", "failing"), SOON).toBe(stopped);
  };

  pages = [503];
  for (const watch of watches) watch.destroy();
  await expect.poll(registrar.output, SOON).toContain("listing the EndpointSlices again");
  await fleet.skip({ seconds: 61 });
  await skipWhileSilent("long", 10);
  await untilTicked();
  expect([await passing("long"), await fleetStatus()]).toEqual([
    "a b",
    expect.stringMatching(/^fails [^]*as last known/),
  ]);
  pages = ["a", "b"];
  await expect.poll(fleetStatus, SOON).not.toContain("cluster long");

  await registrar.stop();
  await skipWhileSilent("long", 10);
  await untilTicked();
  expect([await passing("long"), await fleetStatus()]).toEqual([
    "a b",
    expect.stringMatching(/^fails [^]*as last known/),
  ]);
  expect(new Set(lists)).toEqual(new Set(["passing,passing,passing"]));
  await fleet.skip({ seconds: 301 });
  await expect.poll(() => lists.at(-1), SOON).toBe("passing");
  await expect.poll(fleetStatus, SOON).toContain("cluster long, so they count as unhealthy");
  over.abort();
  await watching;
  expect((await register("long", "--leave").ended).status).toBe(0);
  await fleet.client("iad-1").transact(["DELETE FROM machines WHERE worker = 'iad-1'"]);
  watches.clear();
});

test("a registrar works without the right for Services, and follows their annotation with it", async () => {
  const tags = async (): Promise<string> =>
    (await fleet.client("iad-1").query("SELECT tags FROM machines")).rows.join();
  pages = ["a"];
  const first = register("light");
  await expect.poll(async () => passing("light"), SOON).toBe("a");
  await expect.poll(first.output, SOON).toMatch(/annotation patina\/weight is not read.*list and watch services/);
  await first.stop();

  weight = "0.05";
  onTestFinished(() => void (weight = undefined));
  const second = register("light");
  await expect.poll(tags, SOON).toBe('["patina.weight=0.05"]');
  await expect.poll(() => serviceWatches.size, SOON).toBe(1);
  weight = "3";
  for (const watch of serviceWatches) watch.write(`${JSON.stringify({ type: "MODIFIED", object: service() })}\n`);
  await expect.poll(tags, SOON).toBe('["patina.weight=3"]');
  await second.stop();
  expect((await register("light", "--leave").ended).status).toBe(0);
  watches.clear();
});

test("a partial list deletes nothing, and a cluster touches only its own rows", async () => {
  pages = ["a", "b"];
  const first = [register("east"), register("east-2")];
  await expect.poll(async () => rows(), SOON).toBe("east-2/a east-2/b east/a east/b");
  await Promise.all(first.map(async ({ stop }) => stop()));
  watches.clear();

  pages = ["c", 403];
  const again = register("east");
  await expect.poll(again.output, SOON).toContain('status 403: no "page". Let its service account list and watch');
  expect(await rows()).toBe("east-2/a east-2/b east/a east/b");
  pages = ["c", "b"];
  await expect.poll(async () => rows(), SOON).toBe("east-2/a east-2/b east/b east/c");

  // A watch that is too old has the status 200.
  await expect.poll(() => watches.size, SOON).toBe(1);
  pages = ["d"];
  for (const watch of watches) watch.write('{"type":"ERROR","object":{"code":410,"message":"too old"}}\n');
  await expect.poll(async () => rows(), SOON).toBe("east-2/a east-2/b east/d");

  await again.stop("SIGTERM");
  expect((await again.ended).status).toBe(0);
  await outputOf(fleet.patina("register", "--kubernetes", "east", "--leave", "--agent", fleet.host("iad-1").api));
  expect(await rows()).toBe("east-2/a east-2/b");
});

test("a name that could reach into another cluster's rows is refused", async () => {
  const { status, stderr } = await register("east/shop").ended;
  expect([status > 0, stderr]).toEqual([true, expect.stringContaining("cannot be a cluster's name")]);
});

test.each([
  ["--namespace", "Bad NS", "cannot be a namespace's name"],
  ["--agent", "10.0.0.1:8080", "is not a URL"],
])("%s %s is refused", async (flag, value, reason) => {
  expect((await register("east", flag, value).ended).stderr).toContain(reason);
});

test("a registrar starts although its first agent is silent, and a pod's row does not move", async () => {
  const { api, ip } = fleet.host("iad-1");
  const silent = createSilent((socket) => socket.resume().on("error", () => undefined));
  const port = await freePorts(1);
  await once(silent.listen(port, ip), "listening");
  onTestFinished(() => void silent.close());
  pages = ["e"];
  const registrar = register("west", "--agent", `https://${ip}:${port},${api}`);
  await expect.poll(async () => rows(), { timeout: 45_000 }).toContain("west/e");

  const id = "k8s/west/shop/web/e";
  expect((await fleet.patina("move", id, "--to", "iad-1")).stderr).toContain("Move the pod in Kubernetes");
  await fleet.client("iad-1").transact([["UPDATE machines SET worker = 'iad-1' WHERE id = ?", [id]]]);
  for (const watch of watches) watch.write('{"type":"ERROR","object":{"code":410,"message":"too old"}}\n');
  await expect.poll(registrar.output, SOON).toContain(`${id} belongs to the worker iad-1`);
});

test("a registrar touches only its namespace, and the rows of other namespaces stop passing", async () => {
  pages = ["a", "bank/b"];
  const whole = register("north");
  await expect.poll(async () => passing("north"), SOON).toBe("a b");
  await whole.stop();

  pages = ["c", "bank/b"];
  const [wrong, shop] = [register("north", "--namespace", "shoop"), register("north", "--namespace", "shop")];
  await expect.poll(wrong.output, SOON).toContain("no Service in shoop has the label");
  await skipWhileSilent("north", 16);
  await expect.poll(async () => passing("north"), SOON).toBe("c");
  expect(await rows("north")).toBe("north/bank/web/b north/c");
  await expect.poll(fleetStatus, SOON).toMatch(/Kubernetes cluster .*north/);

  await outputOf(
    fleet.patina(
      "register",
      "--kubernetes",
      "north",
      "--namespace",
      "bank",
      "--leave",
      "--agent",
      fleet.host("iad-1").api,
    ),
  );
  expect(await rows("north")).toBe("north/c");
  await expect.poll(fleetStatus, SOON).not.toContain("north");

  await shop.stop();
  await skipWhileSilent("north in the namespace shop", 16);
  await expect.poll(async () => passing("north"), SOON).toBe("");
  register("north");
  await expect.poll(async () => passing("north"), SOON).toBe("b c");
});

test("another cluster with the same name is refused, until the old rows have left", async () => {
  pages = ["a"];
  const first = register("south");
  await expect.poll(async () => rows("south"), SOON).toBe("south/a");
  await first.stop();

  pages = ["b"];
  const account = join(fleet.dir, "rebuilt");
  const rebuilt = ["--kubernetes-api", await startApiServer(account), "--kubernetes-account", account];
  for (const scope of [[], ["--namespace", "bank"]]) {
    const { status, stderr } = await register("south", ...rebuilt, ...scope).ended;
    expect([status, stderr]).toEqual([
      6,
      expect.stringMatching(/name-taken: another Kubernetes cluster[^]*south --leave/),
    ]);
  }
  expect(await rows("south")).toBe("south/a");

  expect((await register("south", "--leave").ended).status).toBe(0);
  const second = register("south", ...rebuilt);
  await expect.poll(async () => rows("south"), SOON).toBe("south/b");
  await second.stop();

  // During the rotation of an authority, ca.crt has the old and the new one.
  pages = ["c"];
  appendFileSync(join(fleet.dir, "ca.crt"), readFileSync(join(account, "ca.crt")));
  register("south");
  await expect.poll(async () => rows("south"), SOON).toBe("south/c");
});

test("--leave says that a name has no rows", async () => {
  const { status, stderr } = await register("nowhere", "--leave").ended;
  expect([status, stderr]).toEqual([3, expect.stringContaining("row-absent: no row begins with k8s/nowhere/")]);
});
