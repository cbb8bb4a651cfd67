/**
 * The nearest region loses its power and its disks under steady requests, and is restored from S3. The clients have the guide's
 * configurations, and ask a worker in fra. The app runs in iad and in syd.
 */
import { join } from "node:path";
import {
  CHECKOUT,
  Fleet,
  type Host,
  needsRealNetwork,
  outputOf,
  S3_PROGRAMS,
  startEnvoy,
  proxyConfig,
  startTool,
  SteadyRequests,
  until,
} from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { hasPythonGrpc, startGrpcCaller } from "../testing/grpc-callers.ts";

const PORTS = Array.from({ length: 10 }, (_, n) => 9000 + n);
/** A later answer is a failure. */
const DEADLINE_SECONDS = 3;
const RECOVERED_AFTER_MS = 30_000;
/** The region stays away for longer than Envoy avoids a dead machine by itself. */
const LOST_FOR_MS = 65_000;
const WITHIN_MS = 120_000;
const IN_A_ROW = 100;

/** By client, its outcomes so far: the region that has answered, or `failed` with the reason. */
type Clients = Map<string, () => readonly string[]>;

function serveMachines(host: Host): void {
  const program = `const { serveBoth } = await import(${JSON.stringify(join(CHECKOUT, "ops/testkit/src/tools/serve-both.ts"))});
    for (const port of [${PORTS.join()}]) await serveBoth("0.0.0.0", port, () => "${host.cluster}");`;
  host.startService("machines", [process.execPath, "--input-type=module", "-e", program]);
}

async function startClients(fleet: Fleet, agent: Host): Promise<Clients> {
  const clients: Clients = new Map();
  const haproxy = proxyConfig(fleet, "haproxy", [agent]).replaceAll("hello", "web");
  const proxies = {
    HAProxy: await startTool(fleet, "haproxy", 0, haproxy),
    Envoy: await startEnvoy(fleet, agent, "fra"),
  };
  for (const [name, { entrance, stop }] of Object.entries(proxies)) {
    const outcomes: string[] = [];
    const requests = new SteadyRequests(entrance, (outcome) => outcomes.push(outcome), 50, DEADLINE_SECONDS * 1000);
    onTestFinished(async () => {
      await Promise.all([requests.stop(), stop()]);
    });
    clients.set(name, () => outcomes);
  }
  for (const language of hasPythonGrpc() ? (["node", "python"] as const) : (["node"] as const)) {
    const caller = await startGrpcCaller(fleet, language, agent, DEADLINE_SECONDS);
    onTestFinished(async () => caller.stop());
    clients.set(`gRPC for ${language}`, () => caller.output().split("\n").slice(0, -1));
  }
  return clients;
}

async function untilServedBy(region: string, clients: Clients): Promise<void> {
  const waits = [...clients].map(async ([name, outcomes]) => {
    const from = outcomes().length;
    const isServed = (): boolean =>
      outcomes().length >= from + IN_A_ROW &&
      outcomes()
        .slice(-IN_A_ROW)
        .every((it) => it === region);
    await until(() => `${region} serves ${name}, which last got: ${outcomes().at(-1)}`, isServed, WITHIN_MS);
  });
  await Promise.all(waits);
}

/** By client, the last failure from now on, and when it was seen. */
function watchFailures(clients: Clients): Map<string, { afterMs: number; outcome: string }> {
  const [beganMs, last] = [performance.now(), new Map<string, { afterMs: number; outcome: string }>()];
  for (const [name, outcomes] of clients) {
    let seen = outcomes().length;
    const timer = setInterval(() => {
      const news = outcomes().slice(seen);
      seen += news.length;
      const outcome = news.findLast((it) => it.startsWith("failed"));
      if (outcome !== undefined) last.set(name, { afterMs: performance.now() - beganMs, outcome });
    }, 100);
    onTestFinished(() => clearInterval(timer));
  }
  return last;
}

test(
  "from 30 s after the loss no request fails, and the traffic returns with the region",
  { ...needsRealNetwork(...S3_PROGRAMS, "haproxy", "envoy"), timeout: 480_000 },
  async () => {
    const fleet = await Fleet.start({
      network: "real",
      checkpoints: "s3",
      hosts: { global: 1, iad: 2, fra: 1, syd: 1 },
      machines: 0,
      settings: ({ xds }) => ({ xds: { address: xds, anonymous: "read" } }),
    });
    onTestFinished(async () => fleet.stop());
    for (const host of [...fleet.hosts("iad"), ...fleet.hosts("syd")]) {
      serveMachines(host);
      const body = PORTS.map((port) => ({
        id: `${host.name}-${port}`,
        app: "web",
        worker: host.name,
        state: "started",
        address: `${host.ip}:${port}`,
      }));
      await host.client.request("/v1/tables/machines/rows", { method: "PUT", body });
    }
    await outputOf(fleet.patina("verify", "--all", "--within", "30"));
    await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
    const clients = await startClients(fleet, fleet.host("fra-1"));
    await untilServedBy("iad", clients);

    const [lostMs, failures] = [performance.now(), watchFailures(clients)];
    await Promise.all(fleet.hosts("iad").map(async (host) => fleet.powerOff(host)));
    await fleet.loseDisks("iad");
    while (performance.now() < lostMs + LOST_FOR_MS) await untilServedBy("syd", clients);

    await outputOf(fleet.patina("region", "restore", "--region", "iad", "--from", "latest"));
    for (const host of fleet.hosts("iad")) {
      host.powerOn();
      serveMachines(host);
    }
    await fleet.startAgents("iad");
    await untilServedBy("iad", clients);

    for (const [name, { afterMs }] of failures)
      console.log(`${name}: the last request failed ${(afterMs / 1000).toFixed(1)} s after the loss`);
    expect([...failures].filter(([, { afterMs }]) => afterMs > RECOVERED_AFTER_MS)).toEqual([]);
    expect([...failures.keys()]).toContain("gRPC for node"); // It would have failed over at once if the hosts had closed their connections.
  },
);
