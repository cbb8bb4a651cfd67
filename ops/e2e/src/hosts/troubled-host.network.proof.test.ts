/**
 * The guide's HAProxy asks only the agent of one worker, whose registrar has a checked service. No request may fail while something that
 * this host depends on is out for two minutes.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  Fleet,
  type Host,
  needsRealNetwork,
  PATINA,
  S3_PROGRAMS,
  type Service,
  proxyConfig,
  startTool,
  SteadyRequests,
  expectWithin,
  until,
} from "@patina/testkit";
import { beforeAll, describe, expect, test } from "vitest";
import { untilRecovered, untilRefusing, untilResolves, untilStatusNamesDisk, writeFiller } from "../testing/disks.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const OUT_FOR_MS = 120_000;
/** Longer than a registrar's lease, and than HAProxy holds a machine that has left the DNS. */
const AFTERWARDS_MS = 15_000;
const PORTS: Readonly<Record<string, number>> = { "iad-1": 9001, "iad-2": 9002 };

let fleet: Fleet;
let own: Host;
let other: Host;
let registrar: Service;
let requests: SteadyRequests;

const servicesOf = (host: Host): string => join(host.dir, "services");

/** The registrar keeps its state and its log on the disk of its agent. */
function serve(host: Host): Service {
  const port = PORTS[host.name];
  const server = `require("node:http").createServer((_, it) => it.end("${host.name}")).listen(${port})`;
  host.startService("web", [process.execPath, "-e", server]);
  const check = { http: `http://${host.ip}:${port}/`, interval: "1s", timeout: "10s" };
  mkdirSync(servicesOf(host));
  writeFileSync(join(servicesOf(host), "web.json"), JSON.stringify({ service: { name: "web", port, check } }));
  const places = ["--agent", `unix:${host.socket}`, "--state", host.disk, "--services", servicesOf(host)];
  const command = [process.execPath, PATINA, "register", "--address", host.ip, ...places];
  return host.startService("register", ["sh", "-c", 'exec "$@" 2>>"$0"', join(host.disk, "register.log"), ...command]);
}

/** Both machines get requests throughout, and none fails. */
async function expectServedFor(ms: number): Promise<void> {
  for (const endMs = performance.now() + ms; performance.now() < endMs;) {
    const fromMs = performance.now();
    const isServed = (): boolean => [own, other].every(({ name }) => (requests.lastSentMs.get(name) ?? 0) > fromMs);
    expectWithin(AFTERWARDS_MS, await until(() => `both machines answer: ${requests.failures.join()}`, isServed));
  }
  expect(requests.failures).toEqual([]);
}

async function timed(what: string, work: () => Promise<unknown>): Promise<void> {
  const beganMs = performance.now();
  await work();
  console.log(`${what} after ${((performance.now() - beganMs) / 1000).toFixed(1)} s`);
}

describe("behind HAProxy", { ...needsRealNetwork(...S3_PROGRAMS, "haproxy"), timeout: 400_000 }, () => {
  beforeAll(async () => {
    fleet = await Fleet.start({ network: "real", checkpoints: "s3", hosts: { global: 1, iad: 2 }, machines: 0 });
    [own, other] = [fleet.host("iad-1"), fleet.host("iad-2")];
    registrar = serve(own);
    serve(other);
    await untilResolves(own, "web", Object.values(PORTS));
    const config = proxyConfig(fleet, "haproxy", [own]).replaceAll("hello", "web");
    const proxy = await startTool(fleet, "haproxy", 0, config);
    await until("HAProxy has both machines", async () => (await proxy.hosts()) === "iad-1,iad-2", WITHIN_MS);
    requests = new SteadyRequests(proxy.entrance);
    return async () => {
      await Promise.all([requests.stop(), proxy.stop()]);
      await fleet.stop();
    };
  }, 400_000);

  test("no request fails while the store hangs", async () => {
    await fleet.store.freeze();
    await writeFiller(other); // A checkpoint is due.
    await expectServedFor(OUT_FOR_MS);
    await fleet.store.thaw();
    await expectServedFor(AFTERWARDS_MS);
    expect([...own.failures, ...other.failures]).toEqual([]);
  });

  test("no request fails while the disk of the proxy's host is full", async () => {
    own.fillDisk();
    await timed("status names the disk", async () => untilStatusNamesDisk(fleet, own));
    await untilRefusing(own, other);
    // The registrar cannot store these rows, nor its state, nor the lines about them. They are more than the last page of its log holds.
    const services = Array.from({ length: 100 }, (_, n) => ({ id: `late-${n}`, name: "late", port: 7000 }));
    const check = { tcp: `${own.ip}:7000`, interval: "10s" };
    writeFileSync(
      join(servicesOf(own), "late.json"),
      JSON.stringify({ services: services.map((it) => ({ ...it, check })) }),
    );
    await expectServedFor(OUT_FOR_MS);
    await untilResolves(other, "web", Object.values(PORTS));

    own.freeDisk();
    await timed("the agent has recovered", async () => untilRecovered(own));
    const isWritten = async (): Promise<boolean> =>
      (await other.client.query("SELECT id FROM machines WHERE app = 'late'")).rows.length === services.length;
    await timed("the registrar's rows have arrived", async () => until("the late rows arrive", isWritten, WITHIN_MS));
    await timed("the copies are equal", async () => fleet.untilEqual("iad", WITHIN_MS));
    await expectServedFor(AFTERWARDS_MS);
    expect([own.failures, registrar.isRunning]).toEqual([[], true]);
    console.log(`${requests.answered} requests were answered`);
  });
});
