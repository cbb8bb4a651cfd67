/** Answers that a real API server gives only by accident, from a stand-in. `register.proof.test.ts` has the real one. */
import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import { createServer as createSilent } from "node:net";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { type Fleet, outputOf, PATINA, type Started, startProgram } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";

const SOON = { timeout: 20_000 };

let fleet: Fleet;
let server: Server;
let url: string;
/** Each pod has a page of the list. A number is a page that fails with this status. */
let pages: (string | number)[] = [];
const watches = new Set<ServerResponse>();

function sliceOf(pod: string): object {
  const labels = { "patina/app": "web", "kubernetes.io/service-name": "web" };
  const endpoints = [{ addresses: ["10.0.0.1"], targetRef: { name: pod } }];
  const metadata = { namespace: "shop", name: pod, resourceVersion: "1", labels };
  return { metadata, addressType: "IPv4", ports: [{ port: 80 }], endpoints };
}

function answer(query: URLSearchParams, response: ServerResponse): void {
  if (query.has("watch")) return void watches.add(response);
  const at = Number(query.get("continue"));
  const page = pages[at] ?? 500;
  if (typeof page === "number") return void response.writeHead(page).end('{"message":"no \\"page\\""}');
  const metadata = { resourceVersion: "1", continue: at + 1 < pages.length ? String(at + 1) : "" };
  response.end(JSON.stringify({ metadata, items: [sliceOf(page)] }));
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

async function rows(): Promise<string> {
  const found = await fleet.client("iad-1").query("SELECT id FROM machines ORDER BY id");
  return found.rows.join(" ").replaceAll(/k8s\/|shop\/web\//g, "");
}

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 1 });
  const { tlsDir, ip } = fleet.host("iad-1");
  const [cert, key] = ["member.crt", "member.key"].map((name) => readFileSync(join(tlsDir, name)));
  copyFileSync(join(tlsDir, "ca.crt"), join(fleet.dir, "ca.crt"));
  writeFileSync(join(fleet.dir, "token"), "secret");
  server = createServer({ cert, key }, (request, response) =>
    answer(new URL(request.url ?? "", url).searchParams, response),
  );
  const port = await freePorts(1);
  await once(server.listen(port, ip), "listening");
  url = `https://${ip}:${port}`;
}, 60_000);

afterAll(async () => {
  server.close().closeAllConnections();
  await fleet.stop();
});

test("a partial list deletes nothing, and a cluster touches only its own rows", async () => {
  pages = ["a", "b"];
  const first = [register("east"), register("east-2")];
  await expect.poll(rows, SOON).toBe("east-2/a east-2/b east/a east/b");
  await Promise.all(first.map(async ({ stop }) => stop()));
  watches.clear();

  pages = ["c", 403];
  const again = register("east");
  await expect.poll(again.output, SOON).toContain('status 403: no "page". Let its service account list and watch');
  expect(await rows()).toBe("east-2/a east-2/b east/a east/b");
  pages = ["c", "b"];
  await expect.poll(rows, SOON).toBe("east-2/a east-2/b east/b east/c");

  // A watch that is too old has the status 200.
  await expect.poll(() => watches.size, SOON).toBe(1);
  pages = ["d"];
  for (const watch of watches) watch.write('{"type":"ERROR","object":{"code":410,"message":"too old"}}\n');
  await expect.poll(rows, SOON).toBe("east-2/a east-2/b east/d");

  await again.stop("SIGTERM");
  expect((await again.ended).status).toBe(0);
  await outputOf(fleet.patina("register", "--kubernetes", "east", "--leave", "--agent", fleet.host("iad-1").api));
  expect(await rows()).toBe("east-2/a east-2/b");
}, 60_000);

test("a name that could reach into another cluster's rows is refused", async () => {
  const { status, stderr } = await register("east/shop").ended;
  expect([status > 0, stderr]).toEqual([true, expect.stringContaining("cannot be a cluster's name")]);
});

test.each([
  ["--namespace", "Bad NS", "cannot be a namespace's name"],
  ["--agent", "10.0.0.1:8080", "is no URL"],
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
  await expect.poll(rows, { timeout: 45_000 }).toContain("west/e");

  const id = "k8s/west/shop/web/e";
  expect((await fleet.patina("move", id, "--to", "iad-1")).stderr).toContain("Move the pod in Kubernetes");
  await fleet.client("iad-1").transact([["UPDATE machines SET worker = 'iad-1' WHERE id = ?", [id]]]);
  for (const watch of watches) watch.write('{"type":"ERROR","object":{"code":410,"message":"too old"}}\n');
  await expect.poll(registrar.output, SOON).toContain(`${id} belongs to the worker iad-1`);
}, 90_000);
