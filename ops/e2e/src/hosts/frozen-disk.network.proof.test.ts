/** A snapshot freezes a worker's file system. Its main thread blocks on a peer's write, and its DNS has to keep answering. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import {
  DNS_DOMAIN,
  type Fleet,
  type Host,
  type Machine,
  needsPowerCuts,
  needsRealNetwork,
  PowerDisk,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

/** The length of the fault. No assertion depends on it. */
const FROZEN_MS = 5000;
/** glibc reaches the second domain only after an answer for the first, in which no name exists. */
const SEARCH = `nowhere.${DNS_DOMAIN} ${DNS_DOMAIN}`;
const TRANSPORTS = [
  { transport: "UDP", digFlag: "+notcp", glibcOption: "" },
  { transport: "TCP", digFlag: "+tcp", glibcOption: "use-vc" },
];

let fleet: Fleet;
let worker: Host;
let peer: Host;
let disk: PowerDisk;

/** The status of the reply, and the data of its records. */
async function dig(name: string, type: string, flag = "+notcp"): Promise<string[]> {
  const options = ["-r", flag, "+tries=1", "+noall", "+comments", "+answer"];
  const { stdout } = await worker.run(["dig", `@${worker.ip}`, ...options, name, type]);
  const records = [...stdout.matchAll(/\sIN\s+\w+\s+(.*)/g)].map(([, data = ""]) => data);
  return [/status: (\w+)/.exec(stdout)?.[1] ?? "no reply", ...records.sort()];
}

/** Asks for A and AAAA records through the search list. */
async function getaddrinfo(name: string, option: string): Promise<string[]> {
  const env = { LOCALDOMAIN: SEARCH, RES_OPTIONS: `attempts:1 ${option}` };
  const withResolver = [
    "sh",
    "-c",
    'mount --bind "$0" /etc/resolv.conf && exec "$@"',
    join(worker.etc, "resolv.conf"),
  ] as const;
  const { stdout } = await worker.run([...withResolver, "getent", "--no-addrconfig", "ahosts", name], env);
  return [...stdout.matchAll(/^(\S+)\s+STREAM/gm)].map(([, ip = ""]) => ip).sort();
}

interface Lookup {
  readonly title: string;
  readonly ask: () => Promise<string[]>;
  readonly answer: readonly string[];
}

function recordLookups(name: string, type: string, answer: readonly string[]): Lookup[] {
  return TRANSPORTS.map(({ transport, digFlag }) => {
    return { title: `${type} ${name} over ${transport}`, ask: async () => dig(name, type, digFlag), answer };
  });
}

async function lookupsOf({ app, ip }: Machine): Promise<Lookup[]> {
  const name = `${app}.${DNS_DOMAIN}`;
  await expect.poll(async () => dig(name, "A")).toEqual(["NOERROR", ip]);
  const srv = await dig(name, "SRV");
  const target = must(srv[1]?.split(" ").at(-1), `an SRV record of ${name}`);
  return [
    ...recordLookups(name, "A", ["NOERROR", ip]),
    ...recordLookups(name, "SRV", srv),
    ...(target.endsWith(`${DNS_DOMAIN}.`) ? recordLookups(target, "A", ["NOERROR", ip]) : []),
    ...TRANSPORTS.map(({ transport, glibcOption }) => {
      return {
        title: `${app} through glibc over ${transport}`,
        ask: async () => getaddrinfo(app, glibcOption),
        answer: [ip],
      };
    }),
  ];
}

async function expectAnswers(lookups: readonly Lookup[]): Promise<void> {
  const answers = await Promise.all(lookups.map(async ({ title, ask }) => [title, await ask()]));
  expect(answers).toEqual(lookups.map(({ title, answer }) => [title, answer]));
}

/** A writer to a frozen file system waits for this lock in the kernel. */
function isMainThreadFrozen(): boolean {
  return /percpu_rwsem|sb_start_write/.test(readFileSync(`/proc/${worker.pid}/wchan`, "utf8"));
}

const network = needsRealNetwork();

describe("a frozen file system", network.skip ? network : needsPowerCuts("dig", "getent"), () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 }, {}, { network: "real" });
    [worker, peer] = [fleet.host("iad-1"), fleet.host("iad-2")];
    await worker.stop();
    disk = new PowerDisk(worker.disk);
    worker.configure({ "dns.address": `${worker.ip}:53` });
    writeFileSync(join(worker.etc, "resolv.conf"), `nameserver ${worker.ip}\n`);
    await worker.start();
  });
  afterAll(async () => {
    await fleet.killAgents();
    await disk.remove();
    await fleet.stop();
  });

  test("blocks the HTTP API, while the DNS answers every name that it knew", async () => {
    await fleet.machines.spread("unasked", 7, [peer]); // The kit gives the tenth machine a host name.
    const machines = await fleet.machines.start([
      { app: "own", worker },
      { app: "far", worker: fleet.host("fra-1") },
      { app: "named", worker: peer },
    ]);
    expect(machines.at(-1)?.address).toMatch(/^[a-z]/);
    const lookups = [
      ...(await Promise.all(machines.map(lookupsOf))).flat(),
      ...recordLookups(`absent.${DNS_DOMAIN}`, "A", ["NXDOMAIN"]),
    ];
    await expect.poll(async () => dig(`absent.${DNS_DOMAIN}`, "A")).toEqual(["NXDOMAIN"]);
    await expectAnswers(lookups);

    const events: string[] = [];
    const { request } = await disk.whileFrozen(async () => {
      const thawMs = performance.now() + FROZEN_MS;
      await fleet.machines.spread("late", 1, [peer]);
      await until("the main thread waits for the disk", isMainThreadFrozen);
      const blocked = worker.fetch("/v1/apps/own/endpoints").then(
        ({ status }) => events.push(`HTTP answered ${status}`),
        () => events.push("HTTP failed"),
      );
      do await expectAnswers(lookups);
      while (performance.now() < thawMs);
      events.push("the DNS answered");
      return { request: blocked };
    });
    await request;
    expect(events).toEqual(["the DNS answered", "HTTP answered 200"]);

    await expect.poll(async () => getaddrinfo("late", "")).toEqual(fleet.machines.running("late").map(({ ip }) => ip));
    expect(worker.failures).toEqual([]);
  });
});
