/**
 * Workers are rebooted and replaced, and a region is drained, behind a real HAProxy with the guide's configuration. No request may fail.
 * The machines of a host that is off answer 410: HAProxy would hide a refused connection by trying the next machine.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import { type Host, NO_CREDENTIALS, outputOf, proxyConfig, startTool, SteadyRequests, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const STEP_WITHIN_MS = 40_000;

test(
  "HAProxy loses no request to drains, reboots and new workers",
  { ...needs("haproxy"), timeout: 400_000 },
  async () => {
    const fleet = await startQuietFleet({ global: 2, iad: 2, fra: 1 }, NO_CREDENTIALS);
    onTestFinished(async () => fleet.stop());
    const [port, off] = [await freePorts(1), new Set<Host>()];
    const patina = async (...args: string[]): Promise<string> => outputOf(fleet.patina(...args));
    const serve = async (host: Host): Promise<void> => {
      const server = createServer((_request, response) => response.writeHead(off.has(host) ? 410 : 200).end(host.name));
      server.keepAliveTimeout = 0;
      onTestFinished(() => server.close().closeAllConnections());
      await once(server.listen(port, host.ip), "listening");
      const sql = "INSERT INTO machines (id, app, worker, state, address) VALUES (?1, 'hello', ?1, 'started', ?2)";
      await host.client.transact([[sql, [host.name, `${host.ip}:${port}`]]]);
    };
    const old = fleet.hosts("iad");
    for (const host of old) await serve(host);
    // The proxy asks the routers, because the test replaces every worker of iad.
    const tool = await startTool(fleet, "haproxy", port, proxyConfig(fleet, "haproxy", fleet.hosts("global")));
    onTestFinished(async () => tool.stop());
    await until(
      () => `HAProxy serves: ${tool.output()}`,
      async () => (await tool.hosts()) === "iad-1,iad-2",
      STEP_WITHIN_MS,
    );
    const requests = new SteadyRequests(tool.entrance);
    onTestFinished(async () => requests.stop());
    const untilUsed = async (...hosts: Host[]): Promise<void> => {
      const sinceMs = performance.now();
      const isUsed = ({ name }: Host): boolean => (requests.lastSentMs.get(name) ?? 0) > sinceMs;
      await until(`${hosts.map(({ name }) => name).join()} get requests`, () => hosts.every(isUsed), STEP_WITHIN_MS);
    };

    for (const host of old) {
      await patina("workers", "drain", host.name, "--wait");
      off.add(host);
      await host.restart();
      off.delete(host);
      await patina("workers", "resume", host.name);
      await untilUsed(...old);
    }

    const fresh = [await fleet.add("iad"), await fleet.add("iad")];
    for (const host of fresh) await serve(host);
    await untilUsed(...fresh);
    await Promise.all(old.map(async ({ name }) => patina("workers", "drain", name, "--wait")));
    for (const host of old) {
      off.add(host);
      await fleet.remove(host);
    }
    const remove = async (): Promise<boolean> =>
      (await fleet.patina("workers", "remove", "iad-1", "iad-2")).status === 0;
    await until("the old workers are removed", remove, STEP_WITHIN_MS);
    await untilUsed(...fresh);

    // The far region is only used once the near one is drained.
    await fleet.delay(fleet.hosts("fra"), 100);
    await serve(fleet.host("fra-1"));
    const drain = async (): Promise<boolean> =>
      (await fleet.patina("region", "drain", "--region", "iad", "--wait")).status === 0;
    await until("the app runs elsewhere, too, so the region is drained", drain, STEP_WITHIN_MS);
    for (const host of fresh) off.add(host);
    await untilUsed(fleet.host("fra-1"));
    await requests.stop();
    expect({ failed: requests.failed, failures: requests.failures }, tool.output().slice(-3000)).toEqual({
      failed: 0,
      failures: [],
    });
  },
);
