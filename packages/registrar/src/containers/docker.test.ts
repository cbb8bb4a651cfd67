/** Which containers are inspected, and what a failed inspection does. A small server sends Docker's answers. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { Docker } from "./docker.js";

const state = { dir: mkdtempSync(join(tmpdir(), "patina-docker-")), worker: "w" };
afterAll(() => rmSync(state.dir, { recursive: true }));

test("only a changed container is inspected, and it keeps its check if that fails", async () => {
  const listed = ["web", "old", "odd"].map((Id) => ({ Id, State: "running", Status: "Up 1 second" }));
  const [asked, failing] = [[] as string[], new Set(["odd"])];
  const server = createServer(({ url = "" }, response) => {
    const Id = /^\/containers\/(\w+)\/json/.exec(url)?.[1];
    if (Id === undefined) return void response.end(JSON.stringify(listed));
    asked.push(Id);
    const Config = { Labels: { "patina.app": Id, "patina.port": "80", "patina.check": "tcp" } };
    const container = { Id, State: { Status: "running" }, Config, HostConfig: { NetworkMode: "host" } };
    response.writeHead(failing.has(Id) ? 500 : 200).end(JSON.stringify(container));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const settings = { host: "127.0.0.1", isInternal: false, network: undefined, composeNames: undefined };
  const docker = new Docker(
    `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`,
    settings,
    state,
    async () => [],
  );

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
  const server = createServer(({ url = "" }, response) => {
    if (url.startsWith("/events")) return;
    response.writeHead(url.startsWith("/containers/json") ? 200 : 404, { "libpod-api-version": "4" });
    response.end(JSON.stringify(listed));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const settings = { host: "127.0.0.1", isInternal: false, network: undefined, composeNames: undefined };
  const docker = new Docker(
    `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`,
    settings,
    state,
    async () => [],
  );
  await docker.list();
  listed = [];
  const noticed = new AbortController();
  await docker.watch(() => noticed.abort(), noticed.signal);
  expect(noticed.signal.aborted).toBe(true);
});

test("a poll of Podman that returns no list triggers a listing, which reports the error", async () => {
  let body = "[]";
  const server = createServer(({ url = "" }, response) => {
    if (!url.startsWith("/events")) response.writeHead(200, { "libpod-api-version": "4" }).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const settings = { host: "127.0.0.1", isInternal: false, network: undefined, composeNames: undefined };
  const docker = new Docker(
    `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`,
    settings,
    state,
    async () => [],
  );
  await docker.list();
  body = "{}";
  const noticed = new AbortController();
  onTestFinished(() => noticed.abort());
  await docker.watch(() => noticed.abort(), noticed.signal);
  await expect(docker.list()).rejects.toThrow("is not Docker's API");
});
