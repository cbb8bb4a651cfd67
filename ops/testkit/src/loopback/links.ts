/**
 * Makes the sockets of this thread behave as behind a cut cable, or a long one. Across a cut, datagrams vanish, while connections and
 * their data wait without an error until it is healed. Across a delay, all that this host sends leaves later.
 *
 * Benchmarks run through this code, so a host without cuts and delays pays one look at the conditions for each call.
 */
import { Socket as DatagramSocket } from "node:dgram";
import { Socket, type TcpSocketConnectOpts } from "node:net";
import { type Conditions, READ_EVERY_MS } from "./conditions.ts";
import { DelayLine } from "./delay-line.ts";
import { ipOf } from "./names.ts";

/** The ways from this host to the others. */
interface Links {
  areAllPlain(): boolean;
  isCut(host: string | undefined): boolean;
  oneWayMs(host: string | undefined): number;
}

type Method<T> = (this: T, ...args: unknown[]) => unknown;

/** `ip` is the address of this host. */
export function followLinks(conditions: () => Conditions, ip: string): void {
  const links: Links = {
    areAllPlain: () => {
      const { cuts, delays } = conditions();
      return cuts[ip] === undefined && delays[ip] === undefined;
    },
    isCut: (host = "") => conditions().cuts[ip]?.includes(ipOf(host)) === true,
    oneWayMs: (host = "") => conditions().delays[ip]?.[ipOf(host)] ?? 0,
  };
  followInDatagrams(links);
  followInConnections(links, ip);
  followInWrites(links);
}

function followInDatagrams(links: Links): void {
  intercept(DatagramSocket.prototype, "send", (socket, args, send) => {
    if (links.areAllPlain()) return send.apply(socket, args);
    const host = args.findLast((arg) => typeof arg === "string");
    const [isCut, oneWayMs] = [links.isCut(host), links.oneWayMs(host)];
    if (!isCut && oneWayMs === 0) return send.apply(socket, args);
    const onSent = args.at(-1);
    if (typeof onSent === "function") process.nextTick(onSent, null);
    if (isCut) return undefined;
    const sendLate = (): void => {
      try {
        send.apply(socket, typeof onSent === "function" ? args.slice(0, -1) : args);
      } catch {
        // The socket was closed meanwhile, and the datagram is lost.
      }
    };
    return void setTimeout(sendLate, oneWayMs).unref();
  });
}

function followInConnections(links: Links, ip: string): void {
  intercept(Socket.prototype, "connect", (socket, args, connect) => {
    const list: unknown[] = Array.isArray(args[0]) ? args[0] : args; // `net.connect` passes its arguments as one list.
    const options = list[0] as TcpSocketConnectOpts;
    // The kernel would choose 127.0.0.1, and the other end could not tell which host calls. The caller's own options must
    // stay as they are: an HTTP agent finds its pool by them.
    if (ipOf(options.host ?? "").startsWith("127.")) list[0] = { ...options, localAddress: ip };
    const proceed = (): unknown => connect.apply(socket, args);
    const isCut = (): boolean => links.isCut(options.host);
    const roundTripMs = 2 * links.oneWayMs(options.host);
    if (isCut()) afterCut(socket, isCut, proceed);
    else if (roundTripMs > 0) setTimeout(() => socket.destroyed || proceed(), roundTripMs);
    else return proceed();
    return Object.assign(socket, { connecting: true });
  });
}

/** A stream passes on one write at a time, so later writes queue in their order. */
function followInWrites(links: Links): void {
  // A socket keeps its line when the delay ends, so that no write overtakes an earlier one.
  const lines = new WeakMap<Socket, DelayLine>();
  for (const method of ["_write", "_writev", "_final"] as const) {
    intercept(Socket.prototype, method, (socket, args, write) => {
      if (links.areAllPlain() && !lines.has(socket)) return write.apply(socket, args);
      const isCut = (): boolean => links.isCut(socket.remoteAddress);
      const proceed = (): unknown => {
        const oneWayMs = links.oneWayMs(socket.remoteAddress);
        if (oneWayMs > 0 && !lines.has(socket)) lines.set(socket, new DelayLine(socket));
        const line = lines.get(socket);
        if (line === undefined) return write.apply(socket, args);
        return line.add(oneWayMs, method === "_final", args, (late) => write.apply(socket, late));
      };
      return isCut() ? afterCut(socket, isCut, proceed) : proceed();
    });
  }
}

function afterCut(socket: Socket, isCut: () => boolean, proceed: () => void): void {
  const timer = setInterval(() => {
    if (isCut() && !socket.destroyed) return;
    clearInterval(timer);
    if (!socket.destroyed) proceed();
  }, READ_EVERY_MS);
}

function intercept<T extends object>(
  prototype: T,
  method: keyof T,
  instead: (self: T, args: unknown[], real: Method<T>) => unknown,
): void {
  const real = prototype[method] as Method<T>;
  Reflect.set(prototype, method, function (this: T, ...args: unknown[]) {
    return instead(this, args, real);
  });
}
