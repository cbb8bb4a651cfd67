/** An agent that has missed a deploy and many other writes serves none of its old data after its restart. */
import { Resolver } from "node:dns/promises";
import { monotonicMs } from "@patina/system";
import { type Host, succeeds, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const MISSED_ROWS = 30_000;
const [OLD, NEW] = ["10.0.0.1", "10.0.0.2"];
/** A DNS reply may have the old machine only after the agent has waited for its peer. */
const DNS_HOLD_MS = 140;

async function deploy({ client, name }: Host, ip: string): Promise<void> {
  await client.transact([
    "DELETE FROM machines WHERE app = 'web'",
    [
      "INSERT INTO machines (id, app, worker, state, address) VALUES (?, 'web', ?, 'started', ?)",
      [ip, name, `${ip}:80`],
    ],
  ]);
}

function interfacesOf(host: Host): Record<string, () => Promise<string>> {
  const resolver = new Resolver({ timeout: 5000, tries: 1 });
  resolver.setServers([host.dns]);
  const text = (path: string, init?: RequestInit) => async () => (await host.fetch(path, init)).text();
  const body = JSON.stringify("SELECT address FROM machines WHERE app = 'web'");
  return {
    dns: async () => (await resolver.resolve4("web.patina.internal")).join(),
    endpoints: text("/v1/apps/web/endpoints"),
    placement: text("/v1/apps/web/placement"),
    instances: text("/v1/apps/web/instances"),
    sql: text("/v1/queries", { method: "POST", body }),
  };
}

test.each([0, 1])("with %i routers", async (global) => {
  const fleet = await startQuietFleet({ global, iad: 2 }, {}, global === 0 ? { initFlags: ["--standalone"] } : {});
  onTestFinished(async () => fleet.stop());
  const [writer, restarted] = [fleet.host("iad-1"), fleet.host("iad-2")];
  await deploy(writer, OLD);
  await fleet.untilEqual("iad");
  await restarted.stop();
  const others = Array.from({ length: MISSED_ROWS }, (_, n) => JSON.stringify({ id: `m-${n}`, app: `app-${n % 50}` }));
  await writer.client.load("machines", Buffer.from(others.join("\n")));
  await deploy(writer, NEW);

  restarted.launch();
  let isReady = false;
  const poll = async ([name, ask]: [string, () => Promise<string>]) => {
    const seen = { name, new: 0, old: 0, oldAtOnce: 0, other: 0, longestMs: 0 };
    await until(`${name} listens`, async () => succeeds(ask().then((it) => count(it, Infinity))));
    function count(answer: string, tookMs: number): void {
      const kind = answer.includes(OLD) ? "old" : answer.includes(NEW) ? "new" : "other";
      seen[kind]++;
      if (kind === "old" && tookMs < DNS_HOLD_MS) seen.oldAtOnce++;
    }
    do {
      const beganMs = monotonicMs();
      count(await ask().catch(String), monotonicMs() - beganMs);
      seen.longestMs = Math.max(seen.longestMs, Math.round(monotonicMs() - beganMs));
    } while (!isReady);
    return seen;
  };
  const polling = Promise.all(Object.entries(interfacesOf(restarted)).map(poll));
  await until("the agent is ready", async () => (await restarted.fetch("/readyz").catch(() => undefined))?.ok === true);
  isReady = true;
  const results = await polling;
  console.table(results);
  for (const { name, old, oldAtOnce, other } of results)
    expect.soft({ name, old: name === "dns" ? oldAtOnce : old, other }).toEqual({ name, old: 0, other: 0 });
});
