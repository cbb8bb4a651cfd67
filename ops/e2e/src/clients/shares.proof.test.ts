/** The guide's HAProxy, Envoy and two gRPC clients in iad follow the shares of a canary and of a failing region, and no request fails. */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { missingPrograms, skipBecause } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import {
  type Fleet,
  type Host,
  PATINA,
  serveBoth,
  startEnvoy,
  startProgram,
  proxyConfig,
  startTool,
  SteadyRequests,
  until,
} from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { hasPythonGrpc, startGrpcCaller } from "../testing/grpc-callers.ts";

const LACKING = [...missingPrograms(["envoy", "haproxy"]), ...(hasPythonGrpc() ? [] : ["grpcio for python3"])];
const REQUESTS = 2000;
/** A client has taken an update over once it has used the machines that are new in it, and sent so many more requests. */
const SETTLING_REQUESTS = 300;
const WITHIN_MS = 300_000;
const IAD = Array.from({ length: 12 }, (_, n) => `127.0.31.${n + 1}`);
const FRA = Array.from({ length: 4 }, (_, n) => `127.0.32.${n + 1}`);
const CANARY = "127.0.33.1";

/** By client, each request's machine, or `failed` with the reason. */
type Clients = ReadonlyMap<string, () => string[]>;

async function startClients(fleet: Fleet, agent: Host, port: number): Promise<Clients> {
  const haproxy = proxyConfig(fleet, "haproxy", [agent]).replaceAll("hello", "web");
  const proxies = {
    HAProxy: await startTool(fleet, "haproxy", port, haproxy),
    Envoy: await startEnvoy(fleet, agent, "iad"),
  };
  const clients = new Map<string, () => string[]>();
  for (const [name, { entrance, stop }] of Object.entries(proxies)) {
    onTestFinished(async () => stop());
    await until(
      `${name} serves`,
      async () => (await fetch(entrance.url).catch(() => undefined))?.ok === true,
      WITHIN_MS,
    );
    const answers: string[] = [];
    const requests = new SteadyRequests(entrance, (text) => answers.push(text));
    onTestFinished(async () => requests.stop());
    clients.set(name, () => answers);
  }
  for (const language of ["node", "python"] as const) {
    const caller = await startGrpcCaller(fleet, language, agent);
    onTestFinished(async () => caller.stop());
    clients.set(`gRPC for ${language}`, () => caller.output().split("\n").slice(0, -1));
  }
  return clients;
}

/** By client, the percent of its requests that these machines get. They must be new to it. */
async function percentsOf(machines: readonly string[], clients: Clients): Promise<Record<string, number>> {
  const measuring = [...clients].map(async ([name, answers]) => {
    const from = (): number => answers().findIndex((it) => machines.includes(it)) + SETTLING_REQUESTS;
    const isDone = (): boolean => from() >= SETTLING_REQUESTS && answers().length >= from() + REQUESTS;
    await until(`${name} has sent its requests`, isDone, WITHIN_MS);
    const counted = answers().slice(from(), from() + REQUESTS);
    return [name, (100 * counted.filter((it) => machines.includes(it)).length) / REQUESTS] as const;
  });
  return Object.fromEntries(await Promise.all(measuring));
}

/** Registers iad's machines with real checks. The result lets all but so many fail. */
async function register(fleet: Fleet, worker: Host, port: number): Promise<(passing: number) => void> {
  let passing = IAD.length;
  const [dir, healthPort] = [join(fleet.dir, "services"), await freePorts(1)];
  const health = createServer(({ url = "" }, response) =>
    response.writeHead(Number(url.slice(1)) < passing ? 200 : 500).end(),
  );
  await once(health.listen(healthPort, "127.0.0.1"), "listening");
  onTestFinished(() => health.close().closeAllConnections());
  const services = IAD.map((address, n) => {
    return {
      id: `web-${n}`,
      name: "web",
      address,
      port,
      check: { http: `http://127.0.0.1:${healthPort}/${n}`, interval: "1s" },
    };
  });
  mkdirSync(dir);
  writeFileSync(join(dir, "web.json"), JSON.stringify({ services }));
  const args = ["register", "--agent", `unix:${worker.socket}`, "--state", fleet.dir, "--services", dir];
  const registrar = startProgram(process.execPath, [PATINA, ...args]);
  onTestFinished(async () => registrar.stop());
  const started = async () => (await worker.client.query("SELECT count(*) FROM machines WHERE state = 'started'")).rows;
  await expect.poll(started, { timeout: WITHIN_MS }).toEqual([[IAD.length]]);
  return (count) => void (passing = count);
}

test(
  "a canary gets 5 %, a region with 1 of 12 passing keeps 20 %, and no request fails",
  { ...skipBecause(LACKING.length > 0 ? `not installed: ${LACKING.join(", ")}` : undefined), timeout: 900_000 },
  async () => {
    const settings = ({ xds }: Host) => ({ "endpoints.spill": true, xds: { address: xds, anonymous: "read" } });
    const fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1 }, {}, { settings });
    onTestFinished(async () => fleet.stop());
    const [worker, port] = [fleet.host("iad-1"), await freePorts(1)];
    for (const ip of [...IAD, ...FRA, CANARY]) onTestFinished(await serveBoth(ip, port, () => ip));
    const put = async (name: string, ips: readonly string[], more = {}) => {
      const body = ips.map((ip) => ({
        id: ip,
        app: "web",
        worker: name,
        state: "started",
        address: `${ip}:${port}`,
        ...more,
      }));
      await fleet.client(name).request("/v1/tables/machines/rows", { method: "PUT", body });
    };
    await put("fra-1", FRA);
    const letPass = await register(fleet, worker, port);
    const clients = await startClients(fleet, worker, port);

    await put("iad-1", [CANARY], { tags: `patina.weight=${(IAD.length * 5) / 95}` });
    const ofCanary = await percentsOf([CANARY], clients);
    await put("iad-1", [CANARY], { state: "stopped" });
    letPass(1);
    const ofFra = await percentsOf(FRA, clients);
    console.log({ ofCanary, ofFra });
    expect(Object.entries(ofCanary).filter(([, percent]) => Math.abs(percent - 5) > 2)).toEqual([]);
    expect(Object.entries(ofFra).filter(([, percent]) => Math.abs(percent - 80) > 5)).toEqual([]);

    letPass(IAD.length);
    for (const [name, answers] of clients) {
      const isHome = (): boolean =>
        answers()
          .slice(-SETTLING_REQUESTS)
          .every((it) => IAD.includes(it));
      await until(`${name} uses only iad again`, isHome, WITHIN_MS);
      expect(
        answers().filter((it) => !it.startsWith("127.")),
        name,
      ).toEqual([]);
    }
  },
);
