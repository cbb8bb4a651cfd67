/** The DNS server on real sockets: forged queries, stopping, and clients that do not read. */
import { channel } from "node:diagnostics_channel";
import { createSocket, type Socket as Datagrams } from "node:dgram";
import { EventEmitter, once } from "node:events";
import { connect, type Socket } from "node:net";
import { freePorts } from "@patina/security/testing";
import type { Placement } from "@patina/router";
import * as dns from "dns-packet";
import { afterEach, expect, test, vi } from "vitest";
import { DnsServer } from "./dns-server.js";

const NOERROR = 0;
const NXDOMAIN = 3;
const config = {
  domain: "apps.internal",
  ttlSeconds: 5,
  rules: { addressColumn: "address", only: {} },
  recordsMax: 16,
};
const placed = (app: string): Placement => {
  const instances = Array.from({ length: 16 }, (_, i) => ({ address: `10.0.0.${i + 1}:80` }));
  const region = { region: "iad", class: "serving", grade: "live", ageMs: 0, source: "region", instances } as const;
  return { app, result: "found", complete: true, missing: [], regions: [region] };
};
const absent = (app: string): Placement => ({ app, result: "absent", complete: true, missing: [], regions: [] });

/** Gives access to the server's sockets, to cause events that the kernel never causes here. */
const inside: { datagrams: Datagrams[]; connections: Socket[] } = { datagrams: [], connections: [] };
channel("udp.socket").subscribe((message) => inside.datagrams.push((message as { socket: Datagrams }).socket));
channel("net.server.socket").subscribe((message) => inside.connections.push((message as { socket: Socket }).socket));

const faults: unknown[] = [];
let close: () => Promise<void> = async () => undefined;

afterEach(async () => {
  await close();
  inside.datagrams = [];
  inside.connections = [];
  faults.length = 0;
});

/** Starts a server on its own port. */
async function start(resolve: (app: string) => Promise<Placement>): Promise<number> {
  const port = await freePorts();
  inside.datagrams = [];
  const server = await DnsServer.start({
    address: `127.0.0.1:${port}`,
    config,
    resolve,
    names: { hasRegion: (region) => region === "iad", spellingOf: (lower) => (lower === "shop" ? "Shop" : undefined) },
    isOff: () => false,
    onLeftOut: () => undefined,
    onFault: (thrown) => faults.push(thrown),
  });
  close = async () => {
    close = async () => undefined;
    await server.close();
  };
  return port;
}

const question = (name: string, type: "A" | "SRV" = "A"): Buffer =>
  dns.encode({ type: "query", id: 7, questions: [{ name, type }] });

async function ask(port: number, name: string, message = question(name)): Promise<dns.DecodedPacket> {
  const asker = createSocket("udp4");
  asker.send(message, port, "127.0.0.1");
  const [reply] = (await once(asker, "message")) as [Buffer];
  asker.close();
  return dns.decode(reply);
}

test("ignores a query from port 0", async () => {
  const resolve = vi.fn<(app: string) => Promise<Placement>>(async (app) => absent(app));
  const port = await start(resolve);
  inside.datagrams[0]?.emit("message", question("forged.apps.internal"), { address: "127.0.0.1", port: 0 });
  await ask(port, "web.apps.internal");
  expect(faults).toEqual([]);
  expect(resolve.mock.calls.map(([app]) => app)).toEqual(["web"]);
});

test("an internal error costs one answer, and is reported", async () => {
  const port = await start(async (app) => absent(app));
  inside.datagrams[0]?.emit("message", question("web.apps.internal"), { address: "127.0.0.1", port: 65_536 });
  await vi.waitFor(() => expect(faults).toMatchObject([{ code: "ERR_SOCKET_BAD_PORT" }]));
  await ask(port, "web.apps.internal");
});

test("a query in progress gets no answer after the stop", async () => {
  const onUnhandled = vi.fn<() => void>();
  const steps = new EventEmitter();
  const port = await start(async (app) => {
    steps.emit("asked");
    await once(steps, "closed");
    return absent(app);
  });
  const asker = createSocket("udp4");
  const asked = once(steps, "asked");
  asker.send(question("web.apps.internal"), port, "127.0.0.1");
  await asked;
  await close();
  process.on("unhandledRejection", onUnhandled);
  steps.emit("closed");
  await new Promise((resolve) => setImmediate(resolve)); // An answer would have been sent by now.
  process.off("unhandledRejection", onUnhandled);
  expect(onUnhandled).not.toHaveBeenCalled();
  asker.close();
});

test("a region's own name exists and is empty", async () => {
  const port = await start(async (app) => absent(app));
  const codeOf = async (name: string): Promise<number> => ((await ask(port, name)).flags ?? 0) & 15;
  expect([await codeOf("iad.apps.internal"), await codeOf("mars.apps.internal")]).toEqual([NOERROR, NXDOMAIN]);
  expect(await codeOf("all.apps.internal")).toBe(NOERROR);
});

test("only negative answers say how long they may be cached", async () => {
  const port = await start(async (app) => (app === "web" ? placed(app) : absent(app)));
  const authorityOf = async (name: string): Promise<unknown[]> =>
    ((await ask(port, name)).authorities ?? []).map((it) =>
      it.type === "SOA" ? [it.type, it.name, it.data.minimum] : it,
    );
  const soa = ["SOA", "apps.internal", config.ttlSeconds];
  expect(await authorityOf("none.apps.internal")).toEqual([soa]);
  expect(await authorityOf("iad.apps.internal")).toEqual([soa]);
  expect(await authorityOf("web.apps.internal")).toEqual([]);
  expect(await authorityOf("example.com")).toEqual([]);
});

test("a client that does not read its answers is paused until it does", async () => {
  const questions = 30_000;
  let asked = 0;
  const port = await start(async (app) => (asked++, placed(app)));
  const client = connect(port, "127.0.0.1");
  const message = question("web.apps.internal", "SRV");
  const head = Buffer.alloc(2);
  head.writeUInt16BE(message.length);
  client.write(Buffer.concat(Array<Buffer[]>(questions).fill([head, message]).flat()));
  const isPaused = (): boolean => inside.connections[0]?.isPaused() === true;
  await vi.waitFor(() => expect(isPaused()).toBe(true), { timeout: 15_000 });
  const askedUnread = asked;
  expect(askedUnread).toBeLessThan(questions / 2);
  client.resume();
  await vi.waitFor(() => expect(asked).toBeGreaterThan(askedUnread));
  client.destroy();
});

const opt = (ednsVersion: number): dns.Answer => {
  return {
    type: "OPT",
    name: ".",
    udpPayloadSize: 4096,
    extendedRcode: 0,
    ednsVersion,
    flags: 0,
    flag_do: false,
    options: [],
  };
};
const packet = (more: dns.Packet): Buffer =>
  dns.encode({ type: "query", id: 7, questions: [{ name: "web.apps.internal", type: "A" }], ...more });

test("a query with EDNS gets an OPT record back, and its flag for recursion", async () => {
  const port = await start(async (app) => placed(app));
  const plain = await ask(port, "", packet({}));
  expect([plain.additionals, plain.flag_rd]).toEqual([[], false]);
  const reply = await ask(port, "", packet({ flags: dns.RECURSION_DESIRED, additionals: [opt(0)] }));
  expect([reply.additionals?.map(({ type }) => type), reply.flag_rd, reply.answers?.length]).toEqual([
    ["OPT"],
    true,
    16,
  ]);
  const later = await ask(port, "", packet({ additionals: [opt(1)] }));
  expect([later.answers, later.additionals]).toMatchObject([[], [{ type: "OPT", extendedRcode: 1 }]]);
});

test("the domain has a name server, whose address this server knows", async () => {
  const port = await start(async (app) => absent(app));
  const of = async (name: string, type: string): Promise<dns.Answer[]> =>
    (await ask(port, "", packet({ questions: [{ name, type: type as dns.RecordType }] }))).answers ?? [];
  const [ns] = await of("apps.internal", "NS");
  expect(ns).toMatchObject({ type: "NS", data: "ip-7f000001.apps.internal" });
  expect(await of("ip-7f000001.apps.internal", "A")).toMatchObject([{ type: "A", data: "127.0.0.1" }]);
  expect((await of("apps.internal", "ANY")).map(({ type }) => type)).toEqual(["SOA", "NS"]);
});

test("classes other than the internet's are refused", async () => {
  const port = await start(async (app) => placed(app));
  const reply = await ask(port, "", packet({ questions: [{ name: "web.apps.internal", type: "A", class: "CH" }] }));
  expect((reply.flags ?? 0) & 15).toBe(5);
});

test("an app with capitals in its name is found", async () => {
  const asked: string[] = [];
  const port = await start(async (app) => (asked.push(app), placed(app)));
  await ask(port, "shop.apps.internal");
  expect(asked).toEqual(["Shop"]);
});

test("an SRV target that is a host name comes with its address", async () => {
  const instances = [{ address: "localhost:80" }];
  const port = await start(async (app) => ({
    ...placed(app),
    regions: placed(app).regions.map((it) => ({ ...it, instances })),
  }));
  const name = "_http._tcp.web.apps.internal";
  await vi.waitFor(async () => {
    const { answers, additionals } = await ask(port, name, question(name, "SRV"));
    expect(answers).toMatchObject([{ data: { target: "localhost" } }]);
    expect(additionals).toContainEqual(expect.objectContaining({ name: "localhost", data: "127.0.0.1" }));
  }, 10_000);
});
