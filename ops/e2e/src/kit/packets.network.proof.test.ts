/** Each fault of the real network, judged by what programs on the hosts see. */
import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { Fleet, type Host, needsRealNetwork, outputOf, type Service, until } from "@patina/testkit";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";

const PORT = 7;
/** Returns what it gets by TCP and UDP, and prints the size of each datagram. */
const ECHO = `
  const udp = dgram.createSocket("udp4", (data, { port, address }) => {
    console.log("heard", data.length);
    udp.send(data, port, address);
  });
  const tcp = net.createServer((socket) => socket.on("error", () => {}).pipe(socket));
  udp.bind(${PORT}, () => tcp.listen(${PORT}, () => console.log("listening", process.pid)));`;
/** Prints after how many ms all bytes were back, or an error's code, or "silence". */
const CALL = `
  const [protocol, ip, bytes, patienceMs] = process.argv.slice(1);
  const end = (outcome) => process.stdout.write(String(outcome), () => process.exit());
  const [data, startMs] = [Buffer.alloc(Number(bytes)), performance.now()];
  let left = data.length;
  const count = ({ length }) => (left -= length) === 0 && end(performance.now() - startMs);
  const socket = protocol === "tcp" ? new net.Socket().on("data", count) : dgram.createSocket("udp4", count);
  socket.on("error", ({ code }) => end(code));
  socket.connect(${PORT}, ip, () => (protocol === "tcp" ? socket.write(data) : socket.send(data)));
  setTimeout(end, Number(patienceMs), "silence");`;
const SILENCE_MS = 700;
const ANSWER_WITHIN_MS = 30_000;

type Call = readonly [from: Host, protocol: "tcp" | "udp", to: Host, bytes?: number];

async function nodeOn(host: Host, script: string, ...args: readonly (string | number)[]): Promise<string> {
  return outputOf(host.run([process.execPath, "-e", script, ...args.map(String)]));
}

async function outcomeOf([from, protocol, to, bytes = 10]: Call, patienceMs = ANSWER_WITHIN_MS): Promise<string> {
  return nodeOn(from, CALL, protocol, to.ip, bytes, patienceMs);
}

/** Returns how long it took, in ms. */
async function expectEcho(...call: Call): Promise<number> {
  const outcome = await outcomeOf(call);
  expect(outcome).toMatch(/^\d/);
  return Number(outcome);
}

async function expectSilence(...call: Call): Promise<void> {
  expect(await outcomeOf(call, SILENCE_MS)).toBe("silence");
}

async function startEcho(host: Host): Promise<Service> {
  const echo = host.startService("echo", [process.execPath, "-e", ECHO]);
  await until("the echo listens", () => echo.log().includes(`listening ${echo.pid}`));
  return echo;
}

describe("on the real network", needsRealNetwork(), () => {
  let fleet: Fleet;
  let a: Host, b: Host, c: Host;
  let echoOfA: Service, echoOfB: Service;

  beforeAll(async () => {
    fleet = await Fleet.start({ network: "real", hosts: { iad: 0 }, machines: 0 });
    [a, b, c] = [fleet.blankHost("iad"), fleet.blankHost("iad"), fleet.blankHost("iad")];
    [echoOfA, echoOfB] = await Promise.all([startEcho(a), startEcho(b)]);
  });
  afterEach(async () => fleet.heal());
  afterAll(async () => fleet.stop());

  test("the test and its hosts have one route, to the fleet's own addresses", async () => {
    for (const table of [readFileSync("/proc/net/route", "utf8"), await outputOf(a.run(["cat", "/proc/net/route"]))]) {
      expect(table.trim().split("\n").slice(1)).toEqual([expect.stringMatching(/^\S+\t00014E0A\t.*\t00FFFFFF\t/)]);
    }
  });

  test("a cut is silent, also for a later host, and leaves the others connected", async () => {
    await fleet.cutOff([a]);
    await Promise.all([expectSilence(a, "tcp", b), expectSilence(fleet.blankHost("iad"), "udp", a)]);
    await expectEcho(c, "tcp", b);
    await fleet.heal();
    await expectEcho(a, "tcp", b);
  });

  test("one direction can be dropped", async () => {
    fleet.drop([a], { to: [b], oneWay: true });
    await Promise.all([expectSilence(a, "udp", b, 21), expectSilence(b, "udp", a, 22), expectEcho(c, "udp", a)]);
    await until("the other direction is open", () => echoOfA.log().includes("heard 22"));
    expect(echoOfB.log()).not.toContain("heard 21");
  });

  test("one protocol can be dropped, and each fault ends alone", async () => {
    const passTcp = fleet.drop([a], { protocol: "tcp" });
    await Promise.all([expectSilence(a, "tcp", b), expectEcho(a, "udp", b)]);
    fleet.drop([a], { protocol: "udp" });
    passTcp();
    await Promise.all([expectEcho(a, "tcp", b), expectSilence(a, "udp", b)]);
  });

  test("a share of the packets can be dropped", async () => {
    const heal = fleet.drop([a], { percent: 50, oneWay: true });
    const burst = `const udp = dgram.createSocket("udp4").unref();
      for (let n = 0; n < 100; n++) udp.send(Buffer.alloc(33), ${PORT}, "${b.ip}");`;
    await nodeOn(a, burst);
    heal();
    await expectEcho(a, "udp", b);
    expect(Math.abs(echoOfB.log().split("heard 33").length - 50)).toBeLessThan(35);
  });

  test("packets above an MTU vanish, by the size that they would have on a wire", async () => {
    const headers = 28;
    fleet.drop([a], { aboveBytes: 1500 });
    await expectEcho(a, "tcp", b, 1_000_000);
    fleet.drop([a], { aboveBytes: 1420 });
    await Promise.all([expectEcho(a, "udp", b, 1420 - headers), expectSilence(a, "udp", b, 1421 - headers)]);
    await Promise.all([expectEcho(a, "tcp", b, 1000), expectSilence(a, "tcp", b, 2000)]);
  });

  test("a delay holds back every packet, so TCP has its handshake and its slow start", async () => {
    await fleet.delay([a], 200);
    expect(await expectEcho(a, "udp", b)).toBeGreaterThan(195);
    expect(await expectEcho(a, "tcp", b)).toBeGreaterThan(2 * 195);
    expect(await expectEcho(a, "tcp", b, 1_000_000)).toBeGreaterThan(6 * 195);
    await fleet.delay([a], 4 * ANSWER_WITHIN_MS);
    await Promise.all([expectSilence(a, "udp", b), expectEcho(c, "udp", b)]);
    await fleet.delay([a], 0);
    await expectEcho(a, "udp", b);
  });

  test("a limit slows TCP down until it is lifted", async () => {
    fleet.limit(a, 1_000_000);
    expect(await expectEcho(a, "tcp", b, 150_000)).toBeGreaterThan(1000);
    fleet.limit(a, Infinity);
    await expectEcho(a, "tcp", b, 10_000_000);
  });

  test("a host looks names up in its own file, and then at the name server", async () => {
    const script = "dns.lookup(process.argv[1], (error, ip) => process.stdout.write(error?.code ?? ip))";
    const lookUp = async (host: Host, name = b.address): Promise<string> => nodeOn(host, script, name);
    expect([await lookUp(a), await lookUp(a, "nobody.test")]).toEqual([b.ip, "ENOTFOUND"]);
    await fleet.nameServer.stop();
    appendFileSync(join(c.dir, "hosts"), `${b.ip} ${b.address}\n`);
    expect([await lookUp(a), await lookUp(c)]).toEqual(["EAI_AGAIN", b.ip]);
    await fleet.nameServer.start();
    expect(await lookUp(a)).toBe(b.ip);
  });

  test("a host's own clock lets a waiting thread sleep", async () => {
    const script = `const before = process.cpuUsage();
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
      const { user, system } = process.cpuUsage(before);
      process.stdout.write(String((user + system) / 1000));`;
    expect(Number(await nodeOn(a, script))).toBeLessThan(100);
  });

  test("a host without power says nothing, and has forgotten its connections when it is back", async () => {
    const socket = connect(PORT, b.ip);
    await once(socket, "connect");
    const seen: unknown[] = [];
    socket.on("data", () => seen.push("data")).on("end", () => seen.push("FIN"));
    socket.on("error", ({ code }: NodeJS.ErrnoException) => seen.push(code));
    await fleet.powerOff(b);
    socket.write("anybody there?");
    // Longer than the three seconds after which an unanswered ARP request becomes an error.
    expect(await Promise.all([outcomeOf([a, "tcp", b], 4000), outcomeOf([a, "udp", b], 4000)])).toEqual([
      "silence",
      "silence",
    ]);
    expect([seen, echoOfB.isRunning]).toEqual([[], false]);
    b.powerOn();
    expect(await outcomeOf([a, "tcp", b])).toBe("ECONNREFUSED");
    await expect.poll(() => seen, { timeout: ANSWER_WITHIN_MS }).toEqual(["ECONNRESET"]);
    await startEcho(b);
    await expectEcho(a, "tcp", b);
  });
});
