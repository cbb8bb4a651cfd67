/** The hosts' resolver is out for two minutes, under steady requests through the guide's HAProxy. The workers are known by their names. */
import { Fleet, needsRealNetwork, proxyConfig, startTool, SteadyRequests, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startRegistrar, startWebServer, untilRow } from "../testing/checked-service.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const OUT_FOR_MS = 120_000;
/** Covers the first lookups after the outage. */
const AFTER_MS = 15_000;

test.for(["stop", "freeze"] as const)(
  "no request fails after a %s of the resolver",
  { ...needsRealNetwork("haproxy"), timeout: 400_000 },
  async (fault) => {
    const fleet = await Fleet.start({ network: "real", hosts: { global: 2, iad: 2, fra: 2 }, machines: 0 });
    onTestFinished(async () => fleet.stop());
    const workers = [fleet.host("iad-2"), fleet.host("fra-2")];
    for (const host of workers) {
      startWebServer(host);
      startRegistrar(host);
      await untilRow(host, `started ${host.address}:9000`);
    }
    // One proxy asks two workers, and the other the routers.
    const configs = ["iad", "global"].map((cluster) => proxyConfig(fleet, "haproxy", fleet.hosts(cluster)));
    const clients: SteadyRequests[] = [];
    for (const text of configs) {
      const { entrance, hosts, stop } = await startTool(fleet, "haproxy", 0, text);
      await until("the proxy finds the app", async () => /^(iad|fra)-2/.test(await hosts()), WITHIN_MS);
      const requests = new SteadyRequests(entrance);
      clients.push(requests);
      onTestFinished(async () => {
        await Promise.all([requests.stop(), stop()]);
      });
    }
    const untilAnsweredAfter = async (ms: number): Promise<void> => {
      const endMs = performance.now() + ms;
      const isOver = ({ lastSentMs, failed }: SteadyRequests): boolean =>
        failed > 0 || Math.max(...lastSentMs.values()) > endMs;
      await until("the proxies have answered for long enough", () => clients.every(isOver), ms + WITHIN_MS);
    };

    await fleet.nameServer[fault]();
    await untilAnsweredAfter(OUT_FOR_MS);
    await (fault === "stop" ? fleet.nameServer.start() : fleet.nameServer.thaw());
    await untilAnsweredAfter(AFTER_MS);

    console.log(`${fault}: ${clients.map(({ answered }) => answered).join(" and ")} requests were answered`);
    expect(clients.flatMap(({ failures }) => failures)).toEqual([]);
    for (const host of workers) await untilRow(host, `started ${host.address}:9000`);
  },
);
