/** Streams on real sockets: members of one cluster connect, and everything else is refused with a reason. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect as connectPlain, createServer } from "node:net";
import { Transform } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type ConnectionOptions, connect } from "node:tls";
import { parseCredentials, type Credentials } from "@patina/security";
import { HOUR_MS, Issuer } from "@patina/security/testing";
import { afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { systemNow } from "@patina/system";
import { End } from "../testing/stream-end.ts";

const idOf = (n: number): string => n.toString(16).padStart(32, "0");
const [ALICE, BOB, CAROL] = [idOf(1), idOf(2), idOf(3)];
const nowMs = systemNow().wallMs;
const issuer = new Issuer(nowMs);
const iad = await issuer.authority("iad");
const fra = await issuer.authority("fra");

afterEach(async () => End.stopAll());

const told = async (end: End, what: string): Promise<void> =>
  vi.waitFor(() => expect(end.told).toContain(what), { timeout: 20_000, interval: 5 });
const nothingOpened = (...all: End[]): void => {
  expect(all.flatMap(({ told: it }) => it).filter((line) => line.includes("opened"))).toEqual([]);
};

let alice: Credentials;
let bob: Credentials;
beforeAll(async () => {
  alice = await issuer.credentials(iad, { node: ALICE });
  bob = await issuer.credentials(iad, { node: BOB });
});

test("an unusable address closes the stream like an address without a listener", async () => {
  const end = await End.open();
  for (const address of ["127.0.0.256:1", "[fe80::1%eth0]:7946", "host:70000", "a#b:1"]) end.dial({ address }, BOB);
  await vi.waitFor(() => expect(end.told).toEqual(["closed", "closed", "closed", "closed"]), 20_000);
});

describe("between members of a cluster", () => {
  test("a stream opens, and both ends know the other's node id", async () => {
    const [a, b] = [await End.open(alice), await End.open(bob)];
    a.dial(b, BOB);
    await told(a, "frame hello");
    expect([a.told[0], b.told]).toEqual(["out opened by 2", ["in opened by 1"]]);
  });

  test("plaintext works if both ends use it, and proves no node id", async () => {
    const [a, b] = [await End.open(), await End.open()];
    a.dial(b, BOB);
    await told(a, "frame hello");
    expect(b.told).toEqual(["in opened by 0"]);
  });
});

test("a busy host that has accepted the connection may take longer for its handshake than a connection may take", async () => {
  const [a, b] = [await End.open(alice), await End.open(bob)];
  const BUSY_MS = 4000;
  const busy = createServer((near) => {
    near.on("error", () => undefined);
    setTimeout(() => {
      const far = connectPlain(Number(b.address.split(":")[1]), "127.0.0.1").on("error", () => undefined);
      near.pipe(far).pipe(near);
    }, BUSY_MS);
  }).listen(0, "127.0.0.1");
  await once(busy, "listening");
  a.dial({ address: `127.0.0.1:${(busy.address() as AddressInfo).port}` }, BOB);
  await vi.waitFor(() => expect(a.told).not.toEqual([]), { timeout: 30_000 });
  expect(a.told[0]).toBe("out opened by 2");
  busy.close();
});

describe("a peer that stops answering on an open stream", () => {
  const eachUnit = (look: () => void): (() => void) => {
    const timer = setInterval(look, 20);
    return () => clearInterval(timer);
  };
  const IMPATIENT = { eachUnit, silentUnits: 1, unansweredMax: 3, idlePingsPerUnit: 1 };
  /** A socket that was cut reports its end within so many turns of the event loop. */
  const TURNS_TO_CLOSE = 10;

  /** Accepts a stream and never sends anything, not even a close frame. */
  async function mute(): Promise<{ address: string; close: () => void }> {
    const server = createServer((socket) => {
      socket.once("data", (request) => {
        const key = /sec-websocket-key: (\S+)/i.exec(request.toString())?.[1] ?? "";
        const accept = createHash("sha1").update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
        const upgrade = ["HTTP/1.1 101 Switching Protocols", "Upgrade: websocket", "Connection: Upgrade"];
        socket.write(`${upgrade.join("\r\n")}\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`);
      });
      socket.on("error", () => undefined);
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, close: () => server.close() };
  }

  /** Forwards at most 16 KiB every 5 ms. */
  async function slowLink(to: string): Promise<{ address: string; close: () => void }> {
    const server = createServer((near) => {
      const far = connectPlain(Number(to.split(":")[1]), "127.0.0.1");
      const slowly = new Transform({
        highWaterMark: 1,
        transform: (chunk: Buffer, _encoding, done) => setTimeout(done, (5 * chunk.length) / (16 << 10), null, chunk),
      });
      near.on("error", () => undefined).pipe(slowly);
      slowly.pipe(far);
      far.on("error", () => undefined).pipe(near);
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, close: () => server.close() };
  }

  test("is detected by its silence, and a peer that answers stays connected", async () => {
    const [a, b, silent] = [await End.open(undefined, IMPATIENT), await End.open(undefined, IMPATIENT), await mute()];
    a.dial(b, BOB);
    await told(a, "frame hello");
    const asked = a.told.length;
    a.dial(silent, CAROL);
    await told(a, "closed");
    expect(a.told.slice(asked)).toEqual(["out opened by 0", "closed"]);
    expect(b.told).not.toContain("closed");
    silent.close();
  });

  test("gets four times as long from a host with a slowdown of four", async () => {
    const unitsUntilClosed = async (slowdown: number): Promise<number> => {
      let look = (): void => undefined;
      const byHand = (each: () => void): (() => void) => ((look = each), () => undefined);
      const [a, silent] = [await End.open(undefined, { ...IMPATIENT, eachUnit: byHand }), await mute()];
      a.slowDown(slowdown);
      a.dial(silent, CAROL);
      await told(a, "out opened by 0");
      let units = 0;
      for (; !a.told.includes("closed"); units++) {
        look();
        for (let turn = 0; turn < TURNS_TO_CLOSE; turn++) await nextTurn();
      }
      silent.close();
      return units;
    };
    expect(await unitsUntilClosed(4)).toBe(4 * (await unitsUntilClosed(1)));
  });

  test("stays connected while a large frame crosses a slow link", async () => {
    const [a, b] = [await End.open(undefined, IMPATIENT), await End.open(undefined, IMPATIENT)];
    const link = await slowLink(b.address);
    a.dial(link, BOB);
    await told(a, "frame hello");
    a.send("x".repeat(2 << 20)); // The link needs ten times as long for it as an unanswered ping may take.
    await vi.waitFor(() => expect(b.told.at(-1)).toHaveLength((2 << 20) + "frame ".length), { timeout: 20_000 });
    expect(a.told).not.toContain("closed");
    link.close();
  });

  test("is disconnected within about a second, although it never confirms the close", async () => {
    const [a, silent] = [await End.open(), await mute()];
    a.dial(silent, CAROL);
    await told(a, "out opened by 0");
    a.hangUp();
    await told(a, "closed");
    silent.close();
  });
});

describe("refuses, at either end, a certificate", () => {
  const both = async (mine: Credentials, why: string, theirs = bob): Promise<void> => {
    const [stranger, member] = [await End.open(mine), await End.open(theirs)];
    stranger.dial(member, BOB);
    await told(member, `refused: ${why}`);
    await told(stranger, "closed");
    member.dial(stranger, mine.self.node);
    await told(member, "closed");
    await vi.waitFor(() => expect(member.told.filter((line) => line === `refused: ${why}`)).toHaveLength(2), 20_000);
    nothingOpened(stranger, member);
  };

  /** Trusts the authority of iad, so that only the member's own check can refuse. */
  const trusting = (credentials: Credentials): Credentials => {
    return { ...credentials, ca: credentials.ca + iad.certificate };
  };

  test("of another region", async () => {
    const stranger = trusting(await issuer.credentials(fra, { node: CAROL }));
    await both({ ...stranger, self: { ...stranger.self, cluster: "iad" } }, "untrusted");
  });

  test("of another region whose authority is trusted", async () => {
    const stranger = trusting(await issuer.credentials(fra, { node: CAROL }));
    const friend = await issuer.credentials(iad, { node: BOB, alsoTrusts: [fra] });
    await both({ ...stranger, self: { ...stranger.self, cluster: "iad" } }, "foreign-member", friend);
  });

  test("of another role", async () => {
    const stranger = await issuer.credentials(iad, { node: CAROL, role: "global" });
    await both({ ...stranger, self: { ...stranger.self, role: "regional" } }, "foreign-member");
  });

  test("of an unknown authority with a known name", async () => {
    const impostor = await issuer.authority("iad");
    await both(trusting(await issuer.credentials(impostor, { node: CAROL })), "untrusted");
  });

  test("that has expired", async () => {
    await both(await issuer.credentials(iad, { node: CAROL, forMs: -HOUR_MS }), "expired");
  });

  test("that is not valid yet", async () => {
    const early = await issuer.credentials(iad, { node: CAROL, inMs: HOUR_MS, forMs: 2 * HOUR_MS });
    await both(early, "not-yet-valid");
  });

  test("that belongs to an authority itself", async () => {
    const { certificate, key } = iad;
    await both({ ...alice, ca: certificate, certificate, key }, "untrusted");
  });
});

test("the dialing end refuses a member other than the expected one", async () => {
  const [a, b] = [await End.open(alice), await End.open(bob)];
  a.dial(b, CAROL);
  await told(a, "refused: wrong-node");
  await told(a, "closed");
  nothingOpened(a, b);
});

describe("a listener", () => {
  const knock = async (options: ConnectionOptions): Promise<string> => {
    const [host, port] = listener.address.split(":");
    const socket = connect({ host: host ?? "", port: Number(port), rejectUnauthorized: false, ...options });
    return new Promise((resolve) => {
      socket.on("error", ({ message }) => resolve(message));
      socket.on("close", () => resolve("closed"));
      socket.on("data", (data) => resolve(data.toString().split("\r\n", 1)[0] ?? ""));
      socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    });
  };
  const mine = () => ({ cert: alice.certificate, key: alice.key });

  let listener: End;
  const listen = async (): Promise<void> => void (listener = await End.open(bob));

  test("refuses clients without a certificate or with a self-signed one", async () => {
    await listen();
    await knock({});
    await told(listener, "refused: no-certificate");
    const self = await issuer.pair(await issuer.authority("iad"), { node: ALICE });
    await knock({ cert: self.certificate, key: self.key });
    await told(listener, "refused: untrusted");
    nothingOpened(listener);
  });

  test("refuses TLS 1.2", async () => {
    await listen();
    await knock({ ...mine(), maxVersion: "TLSv1.2" });
    await told(listener, "refused: old-tls");
  });

  test("refuses plaintext and noise", async () => {
    await listen();
    const plain = await End.open();
    plain.dial(listener, BOB);
    await told(listener, "refused: handshake-failed");
    const [host = "", port] = listener.address.split(":");
    const noise = connectPlain(Number(port), host, () => noise.end(Buffer.alloc(400, 0xb8)));
    noise.on("error", () => undefined).resume();
    await vi.waitFor(() => expect(listener.told).toHaveLength(2), { timeout: 20_000 });
    nothingOpened(listener, plain);
  });

  test("serves only streams, and issues no session tickets", async () => {
    await listen();
    const sessions: Buffer[] = [];
    const [host = "", port] = listener.address.split(":");
    const socket = connect({ host, port: Number(port), rejectUnauthorized: false, ...mine() });
    socket.on("session", (session) => sessions.push(session));
    expect(await knock(mine())).toBe("HTTP/1.1 426 Upgrade Required");
    socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    await new Promise((resolve) => socket.resume().on("close", resolve));
    const [session] = sessions;
    const again = connect({
      host,
      port: Number(port),
      rejectUnauthorized: false,
      ...mine(),
      ...(session && { session }),
    });
    await new Promise((resolve) => again.on("secureConnect", resolve));
    expect(again.isSessionReused()).toBe(false);
    again.destroy();
  });
});

describe("replacing certificates at run time", () => {
  test("a renewed certificate opens streams where the expired one failed, and open streams stay", async () => {
    const expired = await issuer.credentials(iad, { node: ALICE, forMs: -HOUR_MS });
    const [a, b] = [await End.open(alice), await End.open(bob)];
    a.dial(b, BOB);
    await told(a, "frame hello");
    a.replace(expired);
    a.dial(b, BOB);
    await told(b, "refused: expired");
    a.replace(await issuer.credentials(iad, { node: ALICE }));
    a.dial(b, BOB);
    await vi.waitFor(() => expect(b.told.filter((line) => line === "in opened by 1")).toHaveLength(2), 20_000);
    expect(b.told).not.toContain("closed");
  });

  test("removing an authority closes the streams it authorized, whichever end dialed", async () => {
    const next = await issuer.authority("iad");
    const renewed = (node: string, trusted: string): Promise<Credentials> =>
      issuer.pair(next, { node }).then((pair) => parseCredentials({ ca: trusted, ...pair }));
    const both = next.certificate + iad.certificate;
    const carol = await issuer.credentials(iad, { node: CAROL });
    const [a, b, c] = [
      await End.open({ ...alice, ca: both }),
      await End.open(await renewed(BOB, both)),
      await End.open({ ...carol, ca: both }),
    ];
    a.dial(b, BOB);
    a.dial(c, CAROL);
    c.dial(a, ALICE);
    await vi.waitFor(() => expect(a.told.filter((line) => line.includes("opened"))).toHaveLength(3), 20_000);
    a.replace(await renewed(ALICE, next.certificate));
    await vi.waitFor(() => expect(a.told.filter((line) => line === "closed")).toHaveLength(2), 20_000); // Both streams led to carol.
    await vi.waitFor(() => expect(c.told.filter((line) => line === "closed")).toHaveLength(2), 20_000);
    expect(b.told).not.toContain("closed");
  });

  test("a new authority replaces the old one member by member, without a closed stream in between", async () => {
    const next = await issuer.authority("iad");
    const ca = next.certificate + iad.certificate;
    const renewed = (node: string, trusted: string): Promise<Credentials> =>
      issuer.pair(next, { node }).then((pair) => parseCredentials({ ca: trusted, ...pair }));
    const [a, b] = [await End.open(alice), await End.open(bob)];
    const steps: (() => Promise<unknown>)[] = [
      async () => a.replace({ ...alice, ca }),
      async () => b.replace({ ...bob, ca }),
      async () => a.replace(await renewed(ALICE, ca)),
      async () => b.replace(await renewed(BOB, ca)),
      async () => a.replace(await renewed(ALICE, next.certificate)),
      async () => b.replace(await renewed(BOB, next.certificate)),
    ];
    let opened = 0;
    for (const step of steps) {
      await step();
      a.dial(b, BOB);
      b.dial(a, ALICE);
      opened += 2;
      const isIn = (line: string): boolean => line.startsWith("in opened");
      await vi.waitFor(() => expect([...a.told, ...b.told].filter(isIn)).toHaveLength(opened), 20_000);
    }
    // Streams opened with certificates of the old authority stay until the last step, which closes them.
    await vi.waitFor(
      () => expect([...a.told, ...b.told].filter((line) => line === "closed").length).toBeGreaterThan(0),
      20_000,
    );
    b.replace(bob); // Now no member accepts the old authority.
    b.dial(a, ALICE);
    await told(b, "refused: untrusted");
    a.dial(b, BOB);
    await told(a, "refused: untrusted");
  });
});
