/** The DNS server on real sockets: the parts of a reply, bad queries, stopping, and clients that do not read. */
import { channel } from "node:diagnostics_channel";
import type { Socket as Datagrams } from "node:dgram";
import { EventEmitter, once } from "node:events";
import { connect, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as dns from "dns-packet";
import { expect, test } from "vitest";
import { type DnsOptions, DOMAIN, machines, questionFor, type Served, Tiers } from "./testing/tiers.ts";

/** Gives access to the server's sockets, to cause events that the kernel never causes here. */
const inside: { datagrams: Datagrams[]; connections: Socket[] } = { datagrams: [], connections: [] };
channel("udp.socket").subscribe((message) => inside.datagrams.push((message as { socket: Datagrams }).socket));
channel("net.server.socket").subscribe((message) => inside.connections.push((message as { socket: Socket }).socket));

async function serve(options: Partial<DnsOptions> = {}): Promise<Served> {
  inside.connections = [];
  return new Tiers().run("web", "iad", machines(16)).run("named", "iad", ["host-1"]).atRouter(options);
}

/** For the server that has just started. */
function deliver(name: string, port: number): void {
  inside.datagrams.at(-1)?.emit("message", questionFor(name), { address: "127.0.0.1", port });
}

test("ignores a query from port 0", async () => {
  const served = await serve();
  const { view } = served;
  deliver("forged", 0);
  await served.ask("service.consul."); // This follows no app, and any earlier question has been read by now.
  expect(view.size).toBe(0);
});

test.each(["web", "ip-0a000001"])("an internal error costs one answer for %s, and is reported", async (name) => {
  const faults: unknown[] = [];
  const served = await serve({ onFault: (thrown) => faults.push(thrown) });
  deliver(name, 65_536);
  await expect.poll(() => faults).toMatchObject([{ code: "ERR_SOCKET_BAD_PORT" }]);
  expect((await served.ask(name)).rcode).toBe("NOERROR");
});

test("a known app is answered at once", async () => {
  const faults: unknown[] = [];
  const served = await serve({ onFault: (thrown) => faults.push(thrown) });
  const [socket] = inside.datagrams.slice(-1);
  await served.ask("named");
  // The attempt to send to this port shows when the reply is ready.
  socket?.emit("message", questionFor("NAMED"), { address: "127.0.0.1", port: 65_536 });
  expect(faults).toHaveLength(1);
});

test("a query in progress gets no answer after the stop", async () => {
  const faults: unknown[] = [];
  const steps = new EventEmitter();
  const lookup = async (): Promise<never[]> => {
    steps.emit("asked");
    await once(steps, "closed");
    return [];
  };
  const { server } = await serve({ lookup, onFault: (thrown) => faults.push(thrown) });
  const asked = once(steps, "asked");
  deliver("named", 65_536);
  await asked;
  await server.close();
  steps.emit("closed");
  await nextTurn(); // An answer would have been tried by now.
  expect(faults).toEqual([]);
});

test("only negative answers say how long they may be cached", async () => {
  const served = await serve();
  const authorityOf = async (name: string, type = "A"): Promise<unknown> => (await served.ask(name, type)).authorities;
  const soa = [{ type: "SOA", name: DOMAIN, data: { mname: DOMAIN, rname: `hostmaster.${DOMAIN}`, minimum: 5 } }];
  expect([await authorityOf("none"), await authorityOf("iad")]).toMatchObject([soa, soa]);
  expect([await authorityOf("web", "TXT"), await authorityOf("named", "SRV")]).toMatchObject([soa, soa]);
  expect([await authorityOf("web"), await authorityOf("example.com.")]).toEqual([[], []]);
});

test("a reply has the case of its own question", async () => {
  const served = await serve();
  for (const name of [`named.${DOMAIN}`, "nAmEd.PATINA.internal"])
    expect(await served.ask(`${name}.`)).toMatchObject({ id: 7, questions: [{ name }], answers: [{ name }] });
});

test("a client that does not read its answers is paused until it does", async () => {
  const questions = 30_000;
  let asked = 0;
  const served = await serve({ isOff: () => (asked++, false) });
  await served.ask("web");
  const client = connect(served.port, "127.0.0.1");
  const message = questionFor("web", "SRV");
  const head = Buffer.alloc(2);
  head.writeUInt16BE(message.length);
  client.write(Buffer.concat(Array<Buffer[]>(questions).fill([head, message]).flat()));
  await expect.poll(() => inside.connections[0]?.isPaused()).toBe(true);
  const askedUnread = asked;
  expect(askedUnread).toBeLessThan(questions / 2);
  client.resume();
  await expect.poll(() => asked).toBeGreaterThan(askedUnread);
  client.destroy();
});

test("a query with EDNS gets an OPT record back, and its flag for recursion", async () => {
  const served = await serve();
  expect(await served.ask("web")).toMatchObject({ additionals: [], flag_rd: false, flag_aa: true });
  const reply = await served.ask("web", "A", { flags: dns.RECURSION_DESIRED, bytes: 4096 });
  expect(reply).toMatchObject({ additionals: [{ type: "OPT", udpPayloadSize: 1232 }], flag_rd: true });
  const additionals = [{ type: "OPT", name: ".", ednsVersion: 1 } as dns.OptAnswer];
  const later = await served.ask("web", "A", { additionals });
  expect(later).toMatchObject({ answers: [], additionals: [{ type: "OPT", extendedRcode: 1 }] });
});

test("the domain has a name server, whose address this server knows", async () => {
  const served = await serve();
  expect((await served.ask(`${DOMAIN}.`, "NS")).answers).toMatchObject([{ type: "NS", data: `ip-7f000001.${DOMAIN}` }]);
  expect([await served.find("ip-7f000001"), await served.find("ip-7f000001", "AAAA")]).toEqual([
    "127.0.0.1",
    "NOERROR",
  ]);
  expect((await served.ask(`${DOMAIN}.`, "ANY")).answers).toMatchObject([{ type: "SOA" }, { type: "NS" }]);
});

const web = { name: `web.${DOMAIN}`, type: "A" } as const;

test.each<[string, dns.Packet, string]>([
  ["another class", { questions: [{ ...web, class: "CH" }] }, "REFUSED"],
  ["no question", { questions: [] }, "FORMERR"],
  ["two questions", { questions: [web, web] }, "FORMERR"],
  ["an update", { flags: 5 << 11 }, "NOTIMP"],
])("a message with %s is refused", async (_, packet, rcode) => {
  expect(await (await serve()).ask("web", "A", packet)).toMatchObject({ id: 7, rcode, answers: [] });
});

test("the switch turns prepared answers off as well", async () => {
  let isOff = false;
  const served = await serve({ isOff: () => isOff });
  expect(await served.find("named")).toBe("10.1.0.1");
  isOff = true;
  expect(await served.find("named")).toBe("REFUSED");
});
