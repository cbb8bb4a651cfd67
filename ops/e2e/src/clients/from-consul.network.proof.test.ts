/**
 * Follows the Consul migration through all steps and back, while real Nomad deploys behind HAProxy. The hosts have no systemd, so the test
 * does its work.
 */
import { must } from "@patina/base";
import {
  type CommandResult,
  expectThat,
  expectWithin,
  Fleet,
  guideBlock,
  type Host,
  manualBlocks,
  needsRealNetwork,
  outputOf,
  PATINA,
  Runbook,
  runPatina,
  type Service,
  SteadyRequests,
  until,
} from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { Deploys, fileOn, runUnusualJob, startConsulOn, startNomadOn } from "../testing/consul-site.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const PAGE = "integrate/consul#Migrating";
const CHANGES = 20;
const PROMISED_MS = 2000;

const get = async (host: Host, path: string): Promise<string> =>
  fetch(`http://${host.ip}:${path}`).then(
    async (answer) => answer.text(),
    () => "",
  );

async function put(host: Host, path: string, body: object = {}): Promise<void> {
  const answer = await fetch(`http://${host.ip}:8500/v1/${path}`, { method: "PUT", body: JSON.stringify(body) });
  expect(answer.status, await answer.text()).toBe(200);
}

class Move {
  readonly page = new Runbook(`../guide/${PAGE}`, async (...args) => this.fleet.patina(...args));
  readonly fleet: Fleet;
  readonly consuls: Map<Host, Service>;
  readonly registrars = new Map<Host, Service>();
  readonly env: Record<string, string> = {};
  readonly #proxy: Host;
  #resolver: Service | undefined;

  constructor(fleet: Fleet) {
    this.fleet = fleet;
    this.#proxy = fleet.host("iad-1");
    this.consuls = new Map(fleet.workers.map((host) => [host, startConsulOn(fleet, host)]));
  }

  next(expected: string): string[] {
    return this.page.take(expected).split(" ");
  }

  async operator([, ...args]: readonly string[]): Promise<CommandResult> {
    return runPatina(args, { ...this.fleet.env, ...this.env });
  }

  /** With the flags and the directory that the registrar's unit adds. */
  register(host: Host, [, ...args]: readonly string[], env: object = {}): Service {
    const command = [process.execPath, PATINA, ...args, "--agent", `unix:${host.socket}`] as const;
    const registrar = host.startService("registrar", command, { STATE_DIRECTORY: host.dir, ...env });
    this.registrars.set(host, registrar);
    return registrar;
  }

  /** HAProxy has a port for each region, and asks dnsmasq. */
  startProxy(): string[] {
    const host = this.#proxy;
    const flags = [
      "--no-daemon",
      "--no-resolv",
      "--conf-file=/dev/null",
      `--servers-file=${this.#serversFile("consul")}`,
    ];
    // With --no-daemon, dnsmasq keeps its user, and so can read the file again.
    this.#resolver = host.startService("dnsmasq", ["dnsmasq", ...flags]);
    const printed = guideBlock(this.fleet, "integrate/proxies#haproxy");
    const config = printed.replace(/nameserver .*\n.*nameserver .*/, "nameserver dnsmasq 127.0.0.1:53");
    return ["service.consul", "service.fra.consul"].map((domain, at) => {
      const address = `${host.ip}:${8000 + at}`;
      const own = config.replace("127.0.0.1:8000", address).replace(/_http\._tcp\.\S+/, `_web._tcp.${domain}`);
      host.startService(`haproxy-${at}`, ["haproxy", "-f", fileOn(host, `haproxy-${at}.cfg`, own)]);
      return address;
    });
  }

  async moveReaders(to: "patina" | "consul"): Promise<void> {
    this.#serversFile(to);
    this.next("systemctl reload dnsmasq");
    process.kill(must(this.#resolver, "dnsmasq").pid, "SIGHUP");
    const dig = async (...question: readonly string[]): Promise<string> =>
      outputOf(this.#proxy.run(["dig", "+short", "@127.0.0.1", ...question]));
    const target = to === "patina" ? / ip-\w+\.consul/ : /\.(addr|node)\.\w+\.consul/;
    for (const name of ["web.service.consul", "web.service.fra.consul"])
      await until(`${to} answers ${name}`, async () => target.test(await dig(name, "SRV")));
    for (const name of ["iad-1.node.consul", "consul.service.consul"])
      expectThat((await dig(name)).includes(this.#proxy.ip), `Consul answers ${name}`);
  }

  /** Step 4, or its way back. */
  async switchHost(host: Host, to: "--consul" | "--from-consul", deploys: Deploys): Promise<void> {
    const consul = must(this.consuls.get(host), "Consul's agent");
    const onHost = async (expected: string): Promise<string> =>
      outputOf(host.run(this.next(expected) as [string], { CHECKPOINT_DISABLE: "1" }));
    await deploys.between(async () => onHost("nomad node drain -self -enable"));
    await outputOf(this.operator(this.next(`patina workers drain ${host.name}`)));
    await this.registrars.get(host)?.stop();
    if (to === "--consul") await onHost("consul leave");
    this.next(`systemctl ${to === "--consul" ? "disable" : "enable"} --now consul`);
    if (to === "--consul") await consul.stop();
    else consul.launch();
    this.register(host, this.next(`patina register ${to}`));
    await outputOf(this.operator(this.next(`patina workers resume ${host.name}`)));
    await onHost("nomad node drain -self -disable");
  }

  #serversFile(to: "patina" | "consul"): string {
    const files = manualBlocks(PAGE, "text").filter((it) => it.startsWith("server="));
    const block = must(files[to === "consul" ? 0 : 1], "the lines for dnsmasq");
    return fileOn(this.#proxy, "dnsmasq.servers", block);
  }
}

async function feedAndCompare(move: Move): Promise<string[]> {
  const [iad, other, fra] = ["iad-1", "iad-2", "fra-1"].map((name) => move.fleet.host(name)) as [Host, Host, Host];
  const feed = move.next("patina register --from-consul");
  for (const host of [iad, other]) move.register(host, feed);
  const [name = "", address = ""] = move.page.take("export ").slice("export ".length).split("=");
  move.env[name] = address.replace("iad-1.internal", iad.ip);
  const compare = move.next("patina consul compare");
  // An instance that a deploy replaces meanwhile is no lasting difference, so the planted ones stay.
  await put(fra, "agent/service/register", { Name: "planted", Port: 1 });
  await put(iad, "catalog/register", { Node: "far", Address: "192.0.2.9", Service: { Service: "planted", Port: 2 } });
  const { status, stdout } = await move.operator(compare);
  expect(stdout).toMatch(/planted +fra-1 .* its node has no registrar/);
  expect(stdout).toMatch(/planted +far .* the node is external/);
  expect(status).toBe(7);
  await put(iad, "catalog/deregister", { Node: "far" });
  // The operator's variable names another host's agent.
  const misled = move.register(fra, feed, move.env);
  await until("the registrar warns", () => misled.log().includes(`another host's Consul agent, at ${iad.ip}`));
  expect((await move.operator(compare)).stdout).toMatch(/registrar:fra-1 .* another host's Consul agent/);
  await misled.stop();
  move.register(fra, feed, { CONSUL_HTTP_ADDR: `${fra.ip}:8500` });
  return compare;
}

/** From a report to Consul's agent in one region, until a worker of the other lists the change. */
async function measureDelay(from: Host, at: Host): Promise<void> {
  await put(from, "agent/service/register", { Name: "timed", Port: 3, Check: { TTL: "1h" } });
  const tookMs: number[] = [];
  for (let n = 0; n <= CHANGES; n++) {
    const passes = n % 2 === 0;
    await put(from, `agent/check/${passes ? "pass" : "fail"}/service:timed`);
    const isListed = async (): Promise<boolean> =>
      (await (await at.fetch("/v1/apps/timed/endpoints")).text()).includes('"passing"');
    tookMs.push(Math.round(await until("the list follows", async () => (await isListed()) === passes)));
  }
  const sorted = tookMs.slice(1).sort((a, b) => a - b);
  console.log(`a change in Consul → another region's list: median ${sorted[CHANGES / 2]} ms, at most ${sorted.at(-1)}`);
  expectWithin(PROMISED_MS, must(sorted[CHANGES / 2], "a median"));
}

test(
  "no request fails through all steps and back",
  { ...needsRealNetwork("consul", "nomad", "haproxy", "dnsmasq", "dig"), timeout: 600_000 },
  async () => {
    const settings = () => ({ "dns.address": "0.0.0.0:5353", "consul.address": "0.0.0.0:8501" });
    const fleet = await Fleet.start({ network: "real", hosts: { global: 1, iad: 2, fra: 1 }, machines: 0, settings });
    onTestFinished(async () => fleet.stop());
    const [move, first, replaced] = [new Move(fleet), fleet.host("iad-1"), fleet.host("iad-2")];
    const hasJoined = async (): Promise<boolean> =>
      (await get(replaced, "8500/v1/catalog/nodes?dc=fra")).includes("fra-1");
    await until("Consul has joined", hasJoined, WITHIN_MS);
    const nomads = new Map(fleet.workers.map((host) => [host, startNomadOn(fleet, host)]));
    const areReady = async (): Promise<boolean> => (await get(first, "4646/v1/nodes")).match(/"ready"/g)?.length === 3;
    await until(() => `Nomad is ready: ${nomads.get(first)?.lastWords()}`, areReady, WITHIN_MS);
    const deploys = new Deploys(first);
    onTestFinished(async () => deploys.stop());
    const addresses = move.startProxy();
    for (const port of [8000, 8001])
      await until("HAProxy serves", async () => / v\d+$/.test(await get(first, `${port}/`)), WITHIN_MS);
    const clients = addresses.map((host) => new SteadyRequests({ url: `http://${host}/`, headers: { host } }));
    onTestFinished(async () => {
      await Promise.all(clients.map(async (it) => it.stop()));
    });
    const expectEqual = async (compare: readonly string[]): Promise<void> => {
      expect(await outputOf(move.operator(compare))).toMatch(/^iad: no difference.*\nfra: no difference/);
      expect(clients.flatMap(({ failures }) => failures)).toEqual([]);
    };
    const untilNewOn = async ({ name }: Host): Promise<void> => {
      const before = new Set(clients[0]?.lastSentMs.keys());
      const isNew = (text: string): boolean => text.startsWith(name) && !before.has(text);
      await until(
        `a new version on ${name} serves`,
        () => [...(clients[0]?.lastSentMs.keys() ?? [])].some(isNew),
        90_000,
      );
    };

    const compare = await feedAndCompare(move);
    await expectEqual(compare);
    await move.moveReaders("patina");
    await measureDelay(first, fleet.host("fra-1"));
    await expectEqual(compare);

    await move.switchHost(replaced, "--consul", deploys);
    const logged = must(nomads.get(replaced), "Nomad").log().length;
    const stopUnusual = await runUnusualJob(replaced);
    await untilNewOn(replaced);
    await expectEqual(move.next("patina consul compare --consul-nodes"));
    const far = await outputOf(replaced.run(["consul", "catalog", "services", "-datacenter", "fra"]));
    expect(far).toContain("planted");
    expect(move.registrars.get(replaced)?.log()).toContain("unusual is started");
    await deploys.untilNext();
    expect(nomads.get(replaced)?.log().slice(logged)).not.toMatch(/registrations different/);
    await stopUnusual();

    await move.switchHost(replaced, "--from-consul", deploys);
    await untilNewOn(replaced);
    await expectEqual(move.next("patina consul compare"));
    await move.moveReaders("consul");
    const leave = move.next("patina register --leave");
    for (const host of fleet.workers) {
      await move.registrars.get(host)?.stop();
      expect(await move.register(host, leave).ended()).toBe(0);
    }
    await deploys.untilNext();

    console.log(`${clients.map(({ answered }) => answered).join(" and ")} requests, ${deploys.finished} deploys`);
    expect(clients.flatMap(({ failures }) => failures)).toEqual([]);
    expect((await first.client.query("SELECT id FROM machines")).rows).toEqual([]);
    expect(move.page.left).toEqual([]);
  },
);
