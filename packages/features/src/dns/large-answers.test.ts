/** Apps with more machines than an answer holds, as DNS clients see them. */
import { execFile } from "node:child_process";
import { setImmediate as nextTurn } from "node:timers/promises";
import { promisify } from "node:util";
import { needs, needsLinux } from "@patina/base/testing";
import type * as dns from "dns-packet";
import { expect, test } from "vitest";
import { type DnsOptions, dataOf, DOMAIN, machines, type Served, Tiers } from "./testing/tiers.ts";

const NAME = "_http._tcp.hello";
const EDNS = { bytes: 1232 };

async function serve(addresses: readonly string[], options: Partial<DnsOptions> = {}): Promise<Served> {
  return new Tiers().run("hello", "iad", addresses).atRouter(options);
}

const targetsOf = ({ answers = [] }: dns.Packet): string[] => answers.map(dataOf);
const addressedIn = ({ additionals = [] }: dns.Packet): string[] =>
  additionals.filter(({ type }) => type === "A").map(({ name }) => name);

test.each([15, 16, 40])("one datagram has up to 16 of %i machines, with their addresses", async (count) => {
  let leftOut = 0;
  const served = await serve(machines(count), { onLeftOut: (more) => (leftOut += more) });
  const reply = await served.ask(NAME, "SRV", EDNS);
  expect([reply.flag_tc, targetsOf(reply).length, leftOut]).toEqual([
    false,
    Math.min(count, 16),
    Math.max(0, count - 16),
  ]);
  expect(addressedIn(reply)).toEqual(targetsOf(reply));
});

test("a truncated answer has the records that fit", async () => {
  const reply = await (await serve(machines(16))).ask(NAME, "SRV", { bytes: 512 });
  expect([reply.flag_tc, targetsOf(reply).length]).toEqual([true, 9]);
  const ofAddresses = await (await serve(machines(16, (n) => `fdaa::${n}`))).ask(`_${"x".repeat(60)}.hello`, "AAAA");
  expect([ofAddresses.flag_tc, targetsOf(ofAddresses).length]).toEqual([true, 14]);
});

test.each([512, 1232])("a client gets the same SRV records in %i bytes from every router", async (bytes) => {
  const routers = [await serve(machines(40)), await serve(machines(40).reverse())];
  const answers: string[][] = [];
  for (const router of routers)
    for (let n = 0; n < 16; n++) answers.push(targetsOf(await router.ask(NAME, "SRV", { bytes })));
  const subset = new Set(answers[0]);
  expect(new Set(answers.flat())).toEqual(subset);
  expect(new Set(answers.map(([first]) => first))).toEqual(subset);
});

test(
  "many clients together get the SRV records of all machines",
  needsLinux("loopback addresses beside 127.0.0.1"),
  async () => {
    const served = await serve(machines(40));
    const clients = machines(20, (n) => `127.0.0.${n}`);
    const replies = await Promise.all(clients.map(async (from) => served.ask(NAME, "SRV", { ...EDNS, from })));
    expect(new Set(replies.flatMap(targetsOf)).size).toBe(40);
  },
);

test("each machine is the first one in turn, whatever else is asked and changes in between", async () => {
  const tiers = new Tiers().run("hello", "iad", machines(40));
  const served = await tiers.atRouter();
  const answers: string[][] = [];
  for (let n = 0; n < 40; n++) {
    answers.push(targetsOf(await served.ask(n % 2 === 0 ? "hello" : "hELLo")));
    await served.ask("hello", "AAAA");
    tiers.run("hello", "iad", [...machines(40), { address: `10.9.0.${n}`, state: "stopped" }]);
  }
  expect(new Set(answers.map(([first]) => first)).size).toBe(40);
  expect(new Set(answers.flatMap((answer) => answer.slice(1))).size).toBe(40);
  expect(answers.map((answer) => new Set(answer).size)).toEqual(Array(40).fill(16));
});

test("a large region leaves room for a small one, and the nearest has the first priority", async () => {
  const worker = await new Tiers().run("hello", "iad", machines(40)).run("hello", "fra", ["10.0.1.1:81"]).atWorker();
  expect(targetsOf(await worker.ask("hello.all"))).toContain("10.0.1.1");
  const { answers = [] } = await worker.ask("hello.all", "SRV", EDNS);
  expect(answers).toMatchObject([
    ...Array<unknown>(15).fill({ data: { priority: 0, port: 80 } }),
    { data: { priority: 1, port: 81 } },
  ]);
});

test.each([
  ["IPv4 addresses", "AAAA", machines(40), 1],
  ["names of IPv4 hosts", "AAAA", machines(40, (n) => `host-${n}:80`), 1],
  ["addresses without a port", "SRV", machines(40, (n) => `10.0.0.${n}`), 1],
  ["ports of one host", "AAAA", machines(40, (n) => `[fdaa::2]:${n}`), 2],
] as const)("40 %s do not displace another machine from %s answers", async (_, type, others, records) => {
  const served = await serve([...others, "[fdaa::1]:80"]);
  for (let n = 0; n < 50; n++) expect((await served.ask(NAME, type)).answers).toHaveLength(records);
});

test("the first answers have all of 40 machines with host names", async () => {
  const served = await serve(
    machines(40, (n) => `host-${n}:80`),
    { lookup: async (name) => nextTurn([{ address: name.replace("host-", "10.1.0.") }]) },
  );
  const replies = await Promise.all(machines(40).map(async () => served.ask("hello")));
  expect(replies.map((reply) => targetsOf(reply).length)).toEqual(Array(40).fill(16));
  expect(new Set(replies.map((reply) => targetsOf(reply)[0])).size).toBe(40);
});

test("every SRV target resolves here, also if its address did not fit, and no other foreign name does", async () => {
  const served = await serve([...machines(8, (n) => `host-${n}:80`), ...machines(4)]);
  const reply = await served.ask(NAME, "SRV");
  expect([reply.flag_tc, targetsOf(reply).length]).toEqual([false, 12]);
  expect(addressedIn(reply).length).toBeGreaterThan(0);
  expect(addressedIn(reply).length).toBeLessThan(12);
  const found = await Promise.all(targetsOf(reply).map(async (target) => served.find(`${target}.`)));
  expect(found.sort()).toEqual([...machines(4, (n) => `10.0.0.${n}`), ...machines(8, (n) => `10.1.0.${n}`)]);
  expect([await served.find("host-1.", "AAAA"), await served.find("host-9.")]).toEqual(["NOERROR", "REFUSED"]);
});

test("dig reads compressed names, and gets the rest of a truncated answer over TCP", needs("dig"), async () => {
  const { port } = await serve(machines(40));
  const count = async (...flags: string[]): Promise<number | undefined> => {
    const question = ["@127.0.0.1", "-p", String(port), `${NAME}.${DOMAIN}`, "SRV"];
    const { stdout } = await promisify(execFile)("dig", [...question, ...flags]);
    expect(stdout).not.toMatch(/malformed|extra bytes/);
    return stdout.match(/^_http\._tcp\.hello\.patina\.internal\.\s.*\sip-0a0000/gm)?.length;
  };
  expect([await count("+ignore"), await count("+noedns", "+ignore"), await count("+noedns")]).toEqual([16, 9, 16]);
});
