/** Apps with more machines than an answer holds, as DNS clients see them. */
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { promisify } from "node:util";
import { needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import * as dns from "dns-packet";
import { expect, onTestFinished, test } from "vitest";
import { DnsServer } from "./dns-server.js";

const NAME = "_http._tcp.hello.patina.internal";
const machines = (count: number, address = (n: number) => `10.0.0.${n}:80`): string[] =>
  Array.from({ length: count }, (_, i) => address(i + 1));

/** Starts a server whose every app has these addresses, and returns its port. */
async function serve(addresses: readonly string[]): Promise<number> {
  const port = await freePorts();
  const instances = addresses.map((address) => ({ address }));
  const region = { region: "iad", class: "serving", grade: "live", ageMs: 0, source: "region", instances } as const;
  const server = await DnsServer.start({
    address: `127.0.0.1:${port}`,
    config: { domain: "patina.internal", ttlSeconds: 5, rules: { addressColumn: "address", only: {} }, recordsMax: 16 },
    resolve: async (app) => ({ app, result: "found", complete: true, missing: [], regions: [region] }),
    names: { hasRegion: () => false, spellingOf: () => undefined },
    lookup: async (name) => [{ address: name.replace("host-", "10.1.0."), family: 4 }],
    isOff: () => false,
    onLeftOut: () => undefined,
    onFault: (thrown) => expect.unreachable(String(thrown)),
  });
  onTestFinished(async () => server.close());
  return port;
}

async function ask(
  port: number,
  type: dns.RecordType,
  { bytes = 1232, from = "127.0.0.1" } = {},
): Promise<dns.DecodedPacket> {
  const client = createSocket("udp4").bind(0, from);
  const additionals = [{ type: "OPT", name: ".", udpPayloadSize: bytes } as dns.OptAnswer];
  client.send(dns.encode({ type: "query", questions: [{ name: NAME, type }], additionals }), port, "127.0.0.1");
  const [reply] = (await once(client, "message")) as [Buffer];
  client.close();
  expect(reply.length).toBeLessThanOrEqual(bytes);
  return dns.decode(reply);
}

const targetsOf = ({ answers = [] }: dns.Packet): string[] =>
  answers.flatMap((record) => (record.type === "SRV" ? [record.data.target] : []));

test.each([15, 16, 40])("one datagram has up to 16 of %i machines, with their addresses", async (count) => {
  const reply = await ask(await serve(machines(count)), "SRV");
  expect([reply.flag_tc, targetsOf(reply).length]).toEqual([false, Math.min(count, 16)]);
  const addressed = reply.additionals?.filter(({ type }) => type === "A").map(({ name }) => name);
  expect(new Set(addressed)).toEqual(new Set(targetsOf(reply)));
});

test("a truncated answer has the records that fit", async () => {
  const reply = await ask(await serve(machines(16)), "SRV", { bytes: 512 });
  expect([reply.flag_tc, targetsOf(reply).length]).toEqual([true, 9]);
});

test.each([512, 1232])("a client gets the same SRV records in %i bytes from every router", async (bytes) => {
  const routers = [await serve(machines(40)), await serve(machines(40).reverse())];
  const answers: string[][] = [];
  for (const port of routers) for (let n = 0; n < 16; n++) answers.push(targetsOf(await ask(port, "SRV", { bytes })));
  const subset = new Set(answers[0]);
  expect(new Set(answers.flat())).toEqual(subset);
  expect(new Set(answers.map(([first]) => first))).toEqual(subset);
});

test("many clients together get the SRV records of all machines", async () => {
  const port = await serve(machines(40));
  const replies = await Promise.all(
    machines(20, (n) => `127.0.0.${n}`).map(async (from) => ask(port, "SRV", { from })),
  );
  expect(new Set(replies.flatMap(targetsOf)).size).toBe(40);
});

test.each([
  ["IPv4 addresses", "AAAA", machines(40), 1],
  ["names of IPv4 hosts", "AAAA", machines(40, (n) => `host-${n}:80`), 1],
  ["addresses without a port", "SRV", machines(40, (n) => `10.0.0.${n}`), 1],
  ["ports of one host", "AAAA", machines(40, (n) => `[fdaa::2]:${n}`), 2],
] as const)("40 %s do not displace another machine from %s answers", async (_, type, others, records) => {
  const port = await serve([...others, "[fdaa::1]:80"]);
  for (let n = 0; n < 50; n++) expect((await ask(port, type)).answers).toHaveLength(records);
});

test("every host name is looked up in the end", async () => {
  const port = await serve(machines(16, (n) => `host-${n}:80`));
  await expect.poll(async () => (await ask(port, "A")).answers, { timeout: 20_000 }).toHaveLength(16);
});

test("dig reads compressed names, and gets the rest of a truncated answer over TCP", needs("dig"), async () => {
  const port = await serve(machines(40));
  const count = async (...flags: string[]): Promise<number | undefined> => {
    const { stdout } = await promisify(execFile)("dig", ["@127.0.0.1", "-p", String(port), NAME, "SRV", ...flags]);
    expect(stdout).not.toMatch(/malformed|extra bytes/);
    return stdout.match(/^_http\._tcp\.hello\.patina\.internal\.\s.*\sip-0a0000/gm)?.length;
  };
  expect([await count("+ignore"), await count("+noedns", "+ignore"), await count("+noedns")]).toEqual([16, 9, 16]);
});
