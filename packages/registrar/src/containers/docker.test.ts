/** Which containers are inspected, and what the engine's events trigger. A small server sends the engine's answers. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Container } from "./container.ts";
import { Docker } from "./docker.ts";

const SOON = { timeout: 20_000 };
const PODMAN = { "libpod-api-version": "4" };
const SERVER = {
  Id: "web",
  State: { Status: "running" },
  Config: { Labels: { "patina.app": "web", "patina.port": "80" } },
  HostConfig: { NetworkMode: "host" },
} satisfies Container;

/** Returns a function that starts a registrar's source. Each source finds the state of the one before it. */
async function serve(listener: RequestListener): Promise<() => Docker> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const state = { dir: mkdtempSync(join(tmpdir(), "patina-docker-")), worker: "w" };
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(state.dir, { recursive: true });
  });
  const settings = { host: "127.0.0.1", isInternal: false, network: undefined, composeNames: undefined };
  return () => new Docker(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`, settings, state, async () => []);
}

/** Returns a function that tells how often the source has asked for a listing. */
function watch(docker: Docker): () => number {
  const stop = new AbortController();
  let changes = 0;
  void docker.watch(() => changes++, stop.signal);
  onTestFinished(() => stop.abort());
  return () => changes;
}

test("only a changed container is inspected, and it keeps its check if that fails", async () => {
  const listed = ["web", "old", "odd"].map((Id) => ({ Id, State: "running", Status: "Up 1 second" }));
  const [asked, failing] = [[] as string[], new Set(["odd"])];
  const open = await serve(({ url = "" }, response) => {
    const Id = /^\/containers\/(\w+)\/json/.exec(url)?.[1];
    if (Id === undefined) return void response.end(JSON.stringify(listed));
    asked.push(Id);
    const Config = { Labels: { "patina.app": Id, "patina.port": "80", "patina.check": "tcp" } };
    const container = { Id, State: { Status: "running" }, Config, HostConfig: { NetworkMode: "host" } };
    response.writeHead(failing.has(Id) ? 500 : 200).end(JSON.stringify(container));
  });
  const docker = open();

  const first = await docker.list();
  expect(first.services).toMatchObject([{ id: "web", state: "started", checks: [{ kind: "tcp" }] }, { id: "old" }]);
  expect([first.mayHave?.("odd"), first.mayHave?.("gone")]).toEqual([true, false]);

  asked.length = 0;
  failing.add("web");
  for (const it of listed) it.Status = it.Id === "web" ? "Up 2 seconds (healthy)" : "Up 2 seconds";
  const second = await docker.list();
  expect(asked.sort()).toEqual(["odd", "web"]);
  expect(second.services).toEqual(first.services);
  expect(second.problems).toContainEqual(expect.stringContaining("container web cannot be inspected"));
});

test("Podman's container that starts and begins to stop between two polls is noticed", async () => {
  let listed = [{ Id: "web", State: "running" }];
  const open = await serve(({ url = "" }, response) => {
    if (url.startsWith("/events")) return;
    response.writeHead(url.startsWith("/containers/json") ? 200 : 404, PODMAN);
    response.end(JSON.stringify(listed));
  });
  const docker = open();
  await docker.list();
  listed = [];
  const noticed = new AbortController();
  await docker.watch(() => noticed.abort(), noticed.signal);
  expect(noticed.signal.aborted).toBe(true);
});

test("a poll of Podman that returns no list triggers a listing, which reports the error", async () => {
  let body = "[]";
  const open = await serve(({ url = "" }, response) => {
    if (!url.startsWith("/events")) response.writeHead(200, PODMAN).end(body);
  });
  const docker = open();
  await docker.list();
  body = "{}";
  const noticed = new AbortController();
  onTestFinished(() => noticed.abort());
  await docker.watch(() => noticed.abort(), noticed.signal);
  await expect(docker.list()).rejects.toThrow("is not Docker's API");
});

test.each([
  ["5.6", { State: "stopping", Status: "Stopping" }],
  ["6", { State: "running", Status: "Stopping" }],
])("a stopping container of Podman %s loses its traffic, although it is shown as running", async (_, stopping) => {
  let entry = { Id: "web", State: "running", Status: "Up 5 seconds" };
  const open = await serve(({ url = "" }, response) => {
    if (url.startsWith("/events")) return;
    const inspection = { ...SERVER, State: { Status: "running", Running: entry.Status !== "Stopping" } };
    response.writeHead(200, PODMAN).end(JSON.stringify(url.includes("/web/") ? inspection : [entry]));
  });
  const docker = open();
  expect((await docker.list()).services).toMatchObject([{ state: "started" }]);
  const changes = watch(docker);
  entry = { ...entry, ...stopping };
  await expect.poll(changes, SOON).toBeGreaterThan(0);
  expect((await docker.list()).services).toMatchObject([{ state: "stopped", stateCause: "the container is stopping" }]);
});

test("a change of a container's networks triggers a listing", async () => {
  let events: ServerResponse | undefined;
  const open = await serve(({ url = "" }, response) => {
    if (decodeURIComponent(url).includes('"network"')) (events = response).flushHeaders();
  });
  const changes = watch(open());
  await expect.poll(changes, SOON).toBe(1);
  const Actor = { ID: "overlay", Attributes: { container: "web" } };
  events?.write(`${JSON.stringify({ Type: "network", Action: "disconnect", Actor })}\n`);
  await expect.poll(changes, SOON).toBe(2);
});

test("a failed start is noticed, although it changes no list entry and causes no event", async () => {
  const State = { Status: "created", Error: "" };
  const servers = [SERVER, { ...SERVER, Id: "new", Created: new Date().toISOString(), State }];
  const open = await serve(({ url = "" }, response) => {
    if (url.startsWith("/events")) return;
    const list = servers.map((it) => ({ Id: it.Id, State: it.State.Status }));
    response.end(JSON.stringify(servers.find(({ Id }) => url.includes(`/${Id}/`)) ?? list));
  });
  const docker = open();
  docker.noteStarted((await docker.list()).services.slice(0, 1));
  State.Error = "port is already allocated";
  await expect.poll(watch(docker), SOON).toBeGreaterThan(0);
  expect((await docker.list()).services[1]?.failure?.output).toBe(State.Error);
});

test("the first listing after a restart has the container that crashed and was removed in the meantime", async () => {
  let servers = [{ ...SERVER, HostConfig: { NetworkMode: "host", AutoRemove: true } }];
  const earlier: object[] = [];
  const open = await serve(({ url = "" }, response) => {
    if (url.includes("&since=")) response.write(earlier.map((it) => `${JSON.stringify(it)}\n`).join(""));
    else if (!url.startsWith("/events")) response.end(JSON.stringify(url.includes("/web/") ? servers[0] : servers));
  });
  const first = open();
  first.noteStarted((await first.list()).services);
  servers = [];
  const Actor = { ID: "web", Attributes: { exitCode: "3" } };
  earlier.push(...["die", "destroy"].map((Action) => ({ Action, Actor, timeNano: Date.now() * 1e6 })));
  await expect.poll(Date.now).toBeGreaterThan(Date.now() + 1);
  const second = open();
  watch(second);
  expect((await second.list()).services).toMatchObject([{ failure: { cause: "the container exited with status 3" } }]);
});
